// How connections begin and end. runs/links.cpp and runs/handles.cpp check the same at random.
#include "cluster/runtime/caf_actors.hpp"
#include "rollcall/rollcall.hpp"
#include "rollcall/testing.hpp"
#include "test/actors/virtual_nodes.hpp"
#include "test/system/virtual/notice_log.hpp"

#include <map>
#include <memory>
#include <string>

namespace virtual_connections {
namespace {

using namespace rollcall;
using namespace std::chrono_literals;

using option_change = std::function<void(cluster_options&)>;

/// Each node tracks one actor under the name of its host.
class hosts : public testing::cluster {
public:
  explicit hosts(std::size_t count, std::uint64_t seed = 1)
      : cluster(seed, count, [](auto& /*system*/, const auto& /*options*/) {}) {}

  void join(const std::string& host, const option_change& change = {}) {
    auto& sys = system(host);
    auto options = *read_cluster_options(sys.config());
    if (change) change(options);
    nodes_[host] = *start_cluster(sys, options);
    lobbies_[host] = *start_tracker(sys, {}, {.name = "lobby", .down_period = 2min}, nodes_[host]);
    const auto user = sys.spawn([] { return caf::behavior{[](std::int32_t x) { return x; }}; });
    REQUIRE(lobbies_[host].track(actors_.emplace_back(user), "room", host));
  }

  bool lists(const std::string& key) { return !lobbies_["a"].get_by_key("room", key).empty(); }
  cluster_stats stats(const std::string& host) { return *nodes_[host].stats(); }

  /// The node "a" monitors the user and the reader of "b". The result counts the monitors that
  /// fire.
  std::shared_ptr<int> monitor_b() {
    REQUIRE(run_until([this] { return lists("b"); }));
    const auto user = lobbies_["a"].get_by_key("room", "b").to_vector().at(0).who;
    const std::vector remote{caf::actor_cast<caf::actor>(*lobbies_["a"].resolve(user)),
                             caf::actor_cast<caf::actor>(*nodes_["a"].find_reader("b", "lobby"))};
    auto fired = std::make_shared<int>();
    actors_.push_back(system("a").spawn([remote, fired](caf::event_based_actor* self) {
      const compat::down_handler count = [fired](const auto&, const auto&) { ++*fired; };
      compat::set_down_handler(self, count);
      for (const auto& one : remote) compat::monitor(self, one, count);
      return caf::behavior{[remote](std::int32_t) {}};
    }));
    advance(15s);
    REQUIRE(*fired == 0);
    return fired;
  }

private:
  std::map<std::string, cluster_node> nodes_;
  std::map<std::string, tracker> lobbies_;
  std::vector<caf::actor> actors_;
};

void seed_is_a(cluster_options& options) { options.seeds.resize(1); }

void become_b(cluster_options& options) {
  seed_is_a(options);
  options.node_name = "b";
}

TEST_CASE("a link_grace above the usual down period is kept in full, or gets a warning") {
  const fixture::notice_log log;
  const std::string story = GENERATE("crash", "hang", "down_period");
  CAPTURE(story);
  tracker_options options{.link_grace = 60s};
  if (story == "down_period") options.down_period = 30s;
  fixture::virtual_nodes net;
  const auto a = net.started("a", options);
  REQUIRE(net.started("b", {}).track_lease("room", "ada", {}, 1h));
  net.advance(8s);
  story == "hang" ? net.pause("b") : net.crash("b");
  net.advance(59s);
  CHECK(a.count("room") == (story == "down_period" ? 0 : 1));
  net.advance(7s);
  CHECK(a.count("room") == 0);
  CHECK(log.count("link_grace is 60000 ms") == (story == "down_period" ? 1 : 0));
  CHECK(log.count("other periods") == 0);
}

TEST_CASE("the handles of a peer that hangs end within 30 s") {
  const std::string story = GENERATE("direct", "relayed", "the relay hangs", "replaced");
  CAPTURE(story);
  hosts net{3};
  if (story == "relayed" || story == "the relay hangs") net.cut("a", "b");
  for (const auto* const host : {"a", "b"}) net.join(host);
  if (story != "replaced") net.join("c");
  const auto fired = net.monitor_b();
  net.pause(story == "the relay hangs" ? "c" : "b");
  if (story == "replaced") net.join("c", become_b);
  CHECK(net.run_until([&] { return *fired == 2; }, 30'100ms));
  CHECK(net.lists("c") == (story != "the relay hangs"));
}

TEST_CASE("a handle survives a pause of 20 s") {
  hosts net{2, GENERATE(1U, 2U)};
  for (const auto* const host : {"a", "b"}) net.join(host);
  const auto fired = net.monitor_b();
  net.pause("b");
  net.advance(20s);
  CHECK_FALSE(net.lists("b"));
  net.resume("b");
  net.advance(40s);
  CHECK(net.lists("b"));
  CHECK(*fired == 0);
}

TEST_CASE("a pause below a long link timeout ends no handle and takes nobody offline") {
  hosts net{2};
  for (const auto* const host : {"a", "b"})
    net.join(host, [](cluster_options& options) { options.timeouts.silence = 60s; });
  const auto fired = net.monitor_b();
  const auto has_ended = [&] { return *fired != 0 || !net.lists("b"); };
  net.pause("b");
  CHECK_FALSE(net.run_until(has_ended, 42s));
  net.resume("b");
  CHECK_FALSE(net.run_until(has_ended, 40s));
}

TEST_CASE("a node's own freeze does not count against a connection without a link") {
  hosts net{2};
  for (const auto* const host : {"a", "b"}) net.join(host);
  const auto fired = net.monitor_b();
  net.pause("b");
  net.advance(10s);
  net.pause("a");
  net.advance(2min);
  for (const auto* const host : {"a", "b"}) net.resume(host);
  net.advance(30s);
  CHECK(net.lists("b"));
  CHECK(*fired == 0);
}

TEST_CASE("predecessors that hang do not use up the connections of their name") {
  hosts net{11};
  net.join("a", [](cluster_options& options) { options.seeds.clear(); });
  for (std::string host = "b"; host <= "k"; ++host[0]) {
    net.join(host, become_b);
    REQUIRE(net.run_until([&] { return net.lists(host); }, 10s));
    net.advance(15s); // A link that stalls at once loses its connection anyway.
    net.pause(host);
    net.advance(10s);
  }
}

TEST_CASE("two distant nodes that dial each other link at the first attempt") {
  const auto distance = GENERATE(10ms, 300ms);
  const auto halves = GENERATE(range(0, 8)); // The second dial begins at any step of the first.
  const bool a_is_first = GENERATE(false, true);
  CAPTURE(distance, halves, a_is_first);
  hosts net{2};
  net.delay("a", "b", distance);
  net.join("a");
  net.join("b");
  net.pause(a_is_first ? "b" : "a");
  net.advance(distance * halves / 2);
  net.resume(a_is_first ? "b" : "a");
  net.advance(4s);
  for (const auto* const host : {"a", "b"}) {
    const auto stats = net.stats(host);
    CHECK(stats.links_up == 1);
    CHECK(stats.links_lost == 0);
    CHECK(stats.dials <= 1);
  }
}

TEST_CASE("the check of a newcomer's address does not cost its link") {
  hosts net{2};
  net.join("a", [](cluster_options& options) { options.seeds.clear(); });
  net.join("b", seed_is_a);
  net.advance(5s);
  CHECK(net.stats("a").links_lost + net.stats("b").links_lost == 0);
}

} // namespace
} // namespace virtual_connections
