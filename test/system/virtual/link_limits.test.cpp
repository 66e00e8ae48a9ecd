// Messages to actors of other nodes that a link does not carry. Each one fails alone.
#include "cluster/runtime/caf_actors.hpp"
#include "rollcall/rollcall.hpp"
#include "rollcall/testing.hpp"
#include "test/actors/virtual_nodes.hpp"
#include "test/system/virtual/notice_log.hpp"

#include <map>
#include <memory>
#include <string>
#include <vector>

namespace virtual_link_limits {
namespace {

using namespace rollcall;
using namespace std::chrono_literals;

constexpr std::size_t mib = std::size_t{1} << 20;
using outcomes = std::vector<caf::error>;

caf::message bytes(std::size_t size) { return caf::make_message(std::string(size, 'x')); }

/// Each node tracks an actor under its name. That actor counts strings, and answers a number with
/// a string of that size.
class workers : public testing::cluster {
public:
  explicit workers(const std::function<void(cluster_options&)>& change = {})
      : cluster(1, 3, [](auto& /*system*/, const auto& /*options*/) {}) {
    for (const std::string name : {"a", "b", "c"}) {
      auto options = *read_cluster_options(system(name).config());
      options.limits.max_message_bytes = mib;
      options.limits.max_write_queue = 2 * mib;
      if (change) change(options);
      nodes[name] = *start_cluster(system(name), options);
      lobbies[name] = *start_tracker(system(name), {}, {.name = "lobby"}, nodes[name]);
      track(name, name, system(name).spawn([count = received] {
        return caf::behavior{[count](const std::string&) { ++*count; },
                             [](std::uint32_t size) { return std::string(size, 'x'); }};
      }));
    }
    advance(5s);
  }

  void track(const std::string& node, const std::string& key, const caf::actor& actor) {
    REQUIRE(lobbies[node].track(actors.emplace_back(actor), "workers", key));
    advance(1s);
  }

  caf::actor resolve(const std::string& key, const std::string& on = "a") {
    const auto who = lobbies[on].get_by_key("workers", key).to_vector().at(0).who;
    return caf::actor_cast<caf::actor>(*lobbies[on].resolve(who));
  }

  /// Returns an actor of "b" that passes each request on to "c", which responds directly.
  caf::actor delegator() {
    track("b", "delegator",
          system("b").spawn([to = resolve("c", "b")](caf::event_based_actor* self) {
            return caf::behavior{[self, to](const std::string& text) {
              self->make_response_promise().delegate(to, text);
              return caf::delegated<void>{};
            }};
          }));
    return resolve("delegator");
  }

  /// A new actor of "a" sends the requests at once. The result fills as they end.
  std::shared_ptr<outcomes> request(const caf::actor& to, const caf::message& content,
                                    std::size_t times = 1) {
    auto result = std::make_shared<outcomes>();
    system("a").spawn([=](caf::event_based_actor* self) {
      for (std::size_t i = 0; i < times; ++i) {
        const auto send = [&] { return compat::request(self, to, 1min, caf::message{content}); };
        const auto failed = [result](const caf::error& why) { result->push_back(why); };
        if (content.match_elements<std::uint32_t>())
          send().then([result](const std::string&) { result->emplace_back(); }, failed);
        else
          send().then([result] { result->emplace_back(); }, failed);
      }
    });
    advance(200ms);
    return result;
  }

  errc result_of(const caf::actor& to, const caf::message& content) {
    const auto result = request(to, content);
    REQUIRE(result->size() == 1);
    return code_of(result->front());
  }

  std::uint64_t refused(const std::string& node) { return nodes[node].stats()->messages_refused; }
  bool has_kept_links() {
    advance(10s);
    return std::ranges::all_of(nodes, [](auto& x) { return x.second.stats()->links_lost == 0; });
  }

  std::map<std::string, cluster_node> nodes;
  std::map<std::string, tracker> lobbies;
  std::vector<caf::actor> actors;
  std::shared_ptr<std::size_t> received = std::make_shared<std::size_t>();
};

std::size_t count_of(const outcomes& all, errc code) {
  return static_cast<std::size_t>(std::ranges::count(all, code, code_of));
}

void reach_all(cluster_options& options) { options.reachable = remote_actors::all; }

TEST_CASE("a message above max_message_bytes fails alone, and is counted") {
  const fixture::notice_log log;
  workers net;
  const auto worker = net.resolve("b");
  CHECK(net.result_of(worker, bytes(mib)) == errc::too_large);
  CHECK(net.result_of(worker, caf::make_message(std::uint32_t{mib})) == errc::too_large);
  compat::anon_send(worker, bytes(mib));
  CHECK(net.result_of(worker, bytes(mib - 100)) == errc::none);
  CHECK(*net.received == 1);
  CHECK(log.count("message_lost", "max_message_bytes") == 1);
  CHECK(net.refused("a") == 2);
  CHECK(net.refused("b") == 1);
  const auto metrics = metrics_of(net.nodes["a"]);
  const auto counter = std::ranges::find(metrics, "rollcall_messages_refused_total", &metric::name);
  REQUIRE(counter != metrics.end());
  CHECK(counter->value == 2);
  CHECK(net.has_kept_links());
}

TEST_CASE("a burst above max_write_queue fails for its sender only") {
  const fixture::notice_log log; // The lost message is not printed.
  workers net;
  const auto worker = net.resolve("b");
  net.pause("b");
  const auto burst = net.request(worker, bytes(50'000), 300);
  const auto refused = burst->size();
  CHECK(refused > 150);
  CHECK(count_of(*burst, errc::link_full) == refused);
  CHECK(net.refused("a") == refused);
  const auto of_bystander = net.request(worker, bytes(500'000));
  compat::anon_send(worker, bytes(900'000)); // All senders together have a limit, too.
  REQUIRE(net.lobbies["a"].track_lease("room", "ada", {}, 1h));
  net.resume("b");
  CHECK(net.has_kept_links());
  CHECK(count_of(*burst, errc::none) == 300 - refused);
  CHECK(count_of(*of_bystander, errc::none) == 1);
  CHECK(*net.received == 301 - refused);
  CHECK(net.lobbies["b"].count("room") == 1);
  CHECK(net.result_of(worker, bytes(900'000)) == errc::none);
}

TEST_CASE("a message that finds its link full is logged if nobody waits for it") {
  const fixture::notice_log log;
  workers net;
  const auto worker = net.resolve("b");
  net.pause("b");
  for (int i = 0; i < 30; ++i) compat::anon_send(worker, bytes(500'000));
  net.advance(100ms);
  net.resume("b");
  CHECK(net.has_kept_links());
  CHECK(log.count("message_lost", "max_write_queue") == 1);
  CHECK(*net.received + net.refused("a") == 30);
}

TEST_CASE("each response that finds its link full is replaced by an error") {
  workers net;
  const auto burst = net.request(net.resolve("b"), caf::make_message(std::uint32_t{100'000}), 200);
  CHECK(net.has_kept_links());
  CHECK(net.refused("b") > 0);
  CHECK(count_of(*burst, errc::link_full) == net.refused("b"));
  CHECK(count_of(*burst, errc::none) == 200 - net.refused("b"));
}

TEST_CASE("the diffs of a reader are never refused, even if the link is full") {
  workers net;
  std::size_t joins = 0;
  const auto reader = *net.nodes["b"].find_reader("a", "lobby");
  net.actors.push_back(net.system("b").spawn([&](caf::event_based_actor* self) {
    send_request(self, reader, subscribe_msg{.what = selection::topic, .text = "room"})
        .then([](const subscribe_reply&) {});
    return caf::behavior{[](const state_msg&) {}, [&](const diff_msg&) { ++joins; }};
  }));
  const auto worker = net.resolve("b");
  net.pause("b");
  for (const auto size : {900'000U, 900'000U, 100'000U, 1000U})
    net.request(worker, bytes(size), 120);
  REQUIRE(net.lobbies["a"].track_lease("room", "bob", {{"x", std::string(5000, 'x')}}, 1h));
  net.advance(200ms);
  net.resume("b");
  CHECK(net.has_kept_links());
  CHECK(joins == 1);
}

TEST_CASE("the limits of a link also apply to delegated messages") {
  workers net{[](cluster_options& options) {
    reach_all(options);
    if (options.node_name == "a") options.limits.max_write_queue = 100 * mib;
  }};
  const auto delegator = net.delegator();
  CHECK(net.result_of(delegator, bytes(100)) == errc::none);
  // The IDs of two nodes make it too large for the second link.
  CHECK(net.result_of(delegator, bytes(mib - 30)) == errc::too_large);
  CHECK(net.refused("b") == 1);
  net.pause("c");
  const auto burst = net.request(delegator, bytes(500'000), 30);
  net.advance(1s);
  net.resume("c");
  CHECK(net.has_kept_links());
  CHECK(count_of(*burst, errc::link_full) > 0);
  CHECK(count_of(*burst, errc::link_full) + count_of(*burst, errc::none) == 30);
}

TEST_CASE("a request that the other node drops fails at once") {
  SECTION("because of its types") {
    workers net;
    const auto nested = caf::make_message(1, caf::make_message(2));
    const auto result = net.request(net.resolve("b"), nested);
    REQUIRE(count_of(*result, errc::cannot_travel) == 1);
    CHECK(text_of(result->front()).starts_with("the other node has dropped the request"));
    CHECK(net.result_of(net.resolve("b"), bytes(1)) == errc::none);
  }
  SECTION("because it was delegated") {
    workers net;
    CHECK(net.result_of(net.delegator(), bytes(1)) == errc::cannot_travel);
    CHECK(net.has_kept_links());
  }
  SECTION("because no actor is reachable") {
    workers net{[](cluster_options& options) {
      if (options.node_name == "b") options.reachable = remote_actors::none;
    }};
    CHECK(net.result_of(net.resolve("b"), bytes(1)) == errc::cannot_travel);
  }
}

TEST_CASE("find_reader does not deny a tracker whose shard restarts") {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    CAPTURE(seed);
    fixture::virtual_nodes net{seed};
    const auto a = net.started("a", {.name = "lobby"});
    const auto b = net.started("b", {.name = "lobby"});
    const auto node = net.node("a");
    net.jitter(millis{seed % 4 * 20});
    caf::anon_send_exit(caf::actor_cast<caf::actor>(b.shard(0)), caf::exit_reason::kill);
    for (int i = 0; i < 4; ++i)
      if (const auto reader = node.find_reader("b", "lobby"); !reader)
        CHECK(code_of(reader.error()) == errc::unreachable);
    net.advance(1s);
    CHECK(node.find_reader("b", "lobby"));
    CHECK(code_of(node.find_reader("b", "other").error()) == errc::no_such_tracker);
  }
}

} // namespace
} // namespace virtual_link_limits
