// When `ask_any` begins, and which worker it chooses.
#include "test/actors/virtual_nodes.hpp"

namespace virtual_ask_any {
namespace {

using namespace fixture;
using namespace rollcall;

struct workers {
  explicit workers(std::uint64_t seed = 1) : net(seed) {}

  void start(const std::string& nodes) {
    for (const char name : nodes) net.node(std::string{name});
    for (const char name : nodes) on[name] = net.started(std::string{name}, {});
  }
  /// The worker replies with its key.
  caf::actor hire(char node, const std::string& key) {
    const auto worker = net.system(std::string{node}).spawn([key](caf::event_based_actor* self) {
      return caf::behavior{[key, alive = caf::actor{self}](bool) { return key; }};
    });
    REQUIRE(on[node].track(worker, "pool", key));
    net.advance(50ms);
    return caf::actor_cast<caf::actor>(worker);
  }
  std::string ask() {
    const auto key = on['a'].with_timeout(3s).ask_any<std::string>("pool", caf::make_message(true));
    return key ? *key : render(key.error());
  }

  virtual_nodes net;
  std::map<char, tracker> on;
};

TEST_CASE_METHOD(workers, "the first ask_any does not wait for a peer that has just crashed") {
  const bool was_alone = GENERATE(false, true);
  start(was_alone ? "a" : "abc");
  net.advance(20s);
  if (was_alone) start("bc");
  hire('b', "worker");
  net.advance(10s);
  net.crash("c");
  net.advance(6s);
  const auto before = net.now();
  CHECK(ask() == "worker");
  CHECK(net.now() - before < 100ms);
  CHECK_FALSE(ready_check{on['a'], net.node("a")}.missing().empty());
}

TEST_CASE_METHOD(workers, "the first ask_any of a node that was only ever alone waits for peers") {
  start("a");
  net.advance(20s);
  net.isolate("a");
  start("b");
  hire('b', "worker");
  net.heal();
  net.delay("a", "b", 100ms);
  REQUIRE(
      net.run_until([&] { return !ready_check{on['a'], net.node("a"), 0s}.missing().empty(); }));
  CHECK(ask() == "worker");
}

TEST_CASE_METHOD(workers, "watching for completeness does not cancel the timeout of init") {
  struct sleeper : tracker_handler {
    explicit sleeper(bool& flag) : has_woken(flag) {}
    init_result init() override { return init_result::ok_with_timeout(3s); }
    void handle_info(const info& /*timeout*/) override { has_woken = true; }
    bool& has_woken;
  };
  bool has_woken = false;
  net.started("a", {}, [&](std::size_t /*shard*/) { return std::make_unique<sleeper>(has_woken); });
  net.advance(4s);
  CHECK(has_woken);
}

TEST_CASE("ask_any starves neither a steady worker nor those that come and go") {
  workers pool{GENERATE(1U, 2U)};
  const char other_node = GENERATE('a', 'b');
  pool.start("ab");
  pool.hire('a', "w100");
  int steady_jobs = 0;
  for (int i = 101; i <= 160; ++i) {
    const auto passing = pool.hire(other_node, "w" + std::to_string(i));
    if (pool.ask() == "w100") ++steady_jobs;
    REQUIRE(pool.on[other_node].untrack(passing));
  }
  CHECK(steady_jobs >= 12);
  CHECK(steady_jobs <= 48);
}

TEST_CASE("at rest, ask_any gives each key on each node one turn in a round") {
  workers pool{GENERATE(1U, 2U, 3U)};
  pool.start("abc");
  for (const auto& [node, count] : {std::pair{'a', 4}, {'b', 8}, {'c', 8}})
    for (int i = 0; i < count; ++i) pool.hire(node, node + std::to_string(i));
  std::set<std::string> keys;
  for (int i = 0; i < 20; ++i) keys.insert(pool.ask());
  CHECK(keys.size() == 20);

  for (const char node : {'a', 'b', 'c'}) pool.hire(node, "everywhere");
  std::map<std::string, int> jobs;
  for (int i = 0; i < 2 * 23; ++i) ++jobs[pool.ask()];
  for (const auto& [key, count] : jobs) CHECK(count == (key == "everywhere" ? 6 : 2));
}

} // namespace
} // namespace virtual_ask_any
