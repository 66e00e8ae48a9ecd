// Nodes whose options differ. runs/edges.cpp checks the limits on single presences.
#include "actors/messages/access.hpp"
#include "actors/state/node_state.hpp"
#include "actors/subscriptions/observers.hpp"
#include "cluster/runtime/caf_system.hpp"
#include "cluster/wire/frame.hpp"
#include "test/actors/virtual_nodes.hpp"
#include "test/system/virtual/notice_log.hpp"

namespace rollouts {
namespace {

using namespace fixture;
using namespace rollcall;

/// A node gets the options that are set when it starts.
struct fleet {
  void node_main(caf::actor_system& system, cluster_options given) {
    given.timeouts = timeouts;
    given.limits = links;
    const auto& node = nodes[given.node_name] = *start_cluster(system, given);
    on[given.node_name] = *start_tracker(system, {}, options, node);
  }
  void configure(caf::actor_system_config& config) const {
    compat::set_config(config, compat::config_key("middleman.connection-timeout"), caf_timeout);
  }
  void restart(const std::string& name) {
    net.stop(name);
    net.start(name);
    net.advance(40s);
  }
  /// Restarts one node after the other, and checks that no link fails meanwhile.
  void roll_out(const std::function<void()>& in_between = [] {}) {
    for (const auto* const name : {"a", "b"}) {
      restart(name);
      in_between();
      CHECK(links_lost() == 0);
    }
  }
  std::uint64_t links_lost() {
    return nodes["a"].stats()->links_lost + nodes["b"].stats()->links_lost;
  }

  link_timeouts timeouts;
  link_limits links;
  tracker_options options;
  caf::timespan caf_timeout = 30s;
  notice_log log;
  std::map<std::string, cluster_node> nodes;
  std::map<std::string, tracker> on;
  testing::cluster net{1, 2, [this](auto& system, const auto& given) { node_main(system, given); },
                       [this](auto& config) { configure(config); }};
};

TEST_CASE_METHOD(fleet, "CAF's connection-timeout closes no link") {
  caf_timeout = GENERATE(0ms, 1ms, 30'000ms);
  timeouts.silence = 60s;
  options.down_period = 120s;
  roll_out();
  REQUIRE(on["b"].track_lease("room", "bob", {}, 1h));
  net.advance(1s);
  const bool both = GENERATE(false, true);
  net.pause("b");
  if (both) net.pause("a");
  net.advance(50s);
  CHECK(on["a"].count("room") == 1);
  if (both) net.resume("a");
  net.resume("b");
  net.advance(20s);
  CHECK(links_lost() == 0);
}

TEST_CASE_METHOD(fleet, "a shorter link-timeout closes no link if the keepalive goes first") {
  net.jitter(50ms);
  timeouts.keepalive = 1s;
  roll_out();
  timeouts.silence = 2s;
  roll_out();
  timeouts.silence = link_timeouts{}.silence; // The way back has the opposite order.
  roll_out();
  timeouts = {};
  roll_out();
}

TEST_CASE_METHOD(fleet, "the warning names the keepalive if the link-timeout goes first") {
  net.jitter(50ms);
  timeouts.silence = GENERATE(1s, 2s);
  timeouts.keepalive = timeouts.silence / 2;
  restart("b");
  CHECK(net.run_until([&] { return log.count("keeps failing") != 0; }, 30min));
  CHECK(log.count("keeps failing") == log.count("lower link-keepalive")); // Either node may warn.
  if (timeouts.silence == 1s) CHECK(log.count("node=b", "link-timeout of 1000 ms") != 0);
}

TEST_CASE_METHOD(fleet, "a lower max_message_bytes closes no link if the dispatches shrink first") {
  const auto send_largest = [&] {
    for (const auto& [name, lobby] : on) REQUIRE(lobby.track(lobby.shard(0), "room", name));
    net.advance(1s);
    for (const auto& [name, lobby] : on) {
      const std::string text(lobby.options().limits.max_dispatch_bytes - 64, 'x');
      REQUIRE(lobby.dispatch("room", caf::make_message(text)));
    }
    net.advance(1s);
    for (const auto& [name, lobby] : on) REQUIRE(lobby.untrack(lobby.shard(0)));
  };
  constexpr std::size_t kib = 1024;
  options.limits.max_dispatch_bytes = (1024 - 8) * kib;
  roll_out();
  links.max_message_bytes = 1024 * kib;
  roll_out(send_largest);
}

TEST_CASE_METHOD(fleet, "a node without room logs the limit and the peer") {
  options.limits.max_bytes_per_replica = 20'000;
  restart("b");
  REQUIRE(on["a"].track_lease("room", "ada", {{"bio", std::string(30'000, 'x')}}, 1h));
  net.advance(1s);
  CHECK(on["b"].count("room") == 0);
  CHECK(log.count("no_room node=b", "replica a: limits.max_bytes_per_replica") == 1);
}

TEST_CASE_METHOD(fleet, "a rejected frame is logged with its sender and its cause") {
  net.advance(5s);
  const auto send = [&](const std::string& bytes) {
    compat::anon_send(actors::access::state_of(nodes["a"])->endpoint,
                      rollcall::cluster::send_frame{
                          {"b"}, options.name, 0, std::make_shared<std::string>(bytes)});
    net.advance(1s);
  };
  rollcall::cluster::frame forged;
  forged.from = {"c", {1, 1}};
  send(encode(forged));
  CHECK(log.count("frame_rejected node=b", "of a was rejected, because it names another") == 1);
  send(encode(forged) + "x");
  CHECK(log.count("frame_rejected node=b", "it is damaged") == 1);
}

TEST_CASE_METHOD(fleet, "the presence of a bridge passes any max_meta_depth") {
  options.limits.max_meta_depth = 1;
  restart("a");
  const meta nested{{"nodes", meta_value::array{"a@host", "b@host"}}};
  CHECK_FALSE(on["a"].track_lease("room", "ada", nested, 1h));
  const auto bridge = on["a"].track_lease("rollcall:phoenix", "bridge", nested, 1h);
  REQUIRE(bridge);
  CHECK(on["a"].update(bridge->lease, nested));
}

TEST_CASE("readers and observers keep their limit, unless the program sets max_subscriptions") {
  CHECK(limits{}.max_subscriptions == 1'000'001);
  CHECK(actors::max_listeners({.max_subscriptions = 1'000'000}) == 1'000'000);
  CHECK(actors::max_listeners({}) == 65'536);
  CHECK(actors::max_listeners({.max_subscriptions = 2}) == 2);
  CHECK(actors::max_listeners({.max_subscriptions = 200'000}) == 200'000);
}

} // namespace
} // namespace rollouts
