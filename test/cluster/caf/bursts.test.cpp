// A burst on real sockets, whose write buffers CAF swaps. test/system/virtual/link_limits.test.cpp
// has the other cases.
#include "rollcall/rollcall.hpp"
#include "test/support/catch.hpp"
#include "test/support/eventually.hpp"
#include "test/support/relay.hpp"

#include <atomic>
#include <memory>
#include <string>

namespace bursts {
namespace {

using namespace std::chrono_literals;
using polling::eventually;

TEST_CASE("a burst to a resolved actor keeps the link, and each message arrives or is counted") {
  rollcall::config config_a;
  rollcall::config config_b;
  caf::actor_system system_a{config_a};
  caf::actor_system system_b{config_b};
  rollcall::cluster_options options{.node_name = "a", .timeouts = {.silence = 2min}};
  options.limits.max_write_queue = 500'000;
  const auto node_a = *rollcall::start_cluster(system_a, options);
  options.node_name = "b";
  options.seeds = {node_a.listen()};
  const auto node_b = *rollcall::start_cluster(system_b, options);
  const auto a = *rollcall::start_tracker(system_a, {}, {}, node_a);
  const auto b = *rollcall::start_tracker(system_b, {}, {}, node_b);
  const auto received = std::make_shared<std::atomic<std::uint64_t>>();
  const auto sink = system_b.spawn(
      [received] { return caf::behavior{[received](const std::string&) { ++*received; }}; });
  REQUIRE(b.track(sink, "sinks", "one"));
  REQUIRE(eventually([&] { return a.count("sinks") == 1; }));
  const auto handle = caf::actor_cast<caf::actor>(*a.resolve(a.list("sinks").to_vector()[0].who));

  const auto content = caf::make_message(std::string(200'000, 'x'));
  for (int i = 0; i < 200; ++i) rollcall::compat::anon_send(handle, caf::message{content});
  rollcall::compat::anon_send(handle, std::string(5'000'000, 'x'));
  CHECK(eventually([&] { return *received + node_a.stats()->messages_refused == 201; }));
  const auto before = received->load();
  rollcall::compat::anon_send(handle, caf::message{content});
  CHECK(eventually([&] { return *received == before + 1; }));
  CHECK(node_a.stats()->links_lost == 0);

  caf::anon_send_exit(sink, caf::exit_reason::user_shutdown);
  CHECK((a.stop() && b.stop() && node_a.stop() && node_b.stop()));
}

TEST_CASE("a burst of small messages keeps a slow link, although it delays the keepalives") {
  rollcall::config config_a;
  rollcall::config config_b;
  caf::actor_system system_a{config_a};
  caf::actor_system system_b{config_b};
  const rollcall::scoped_node node_a{
      *rollcall::start_cluster(system_a, {.node_name = "a", .timeouts = {.silence = 2min}})};
  const auto port = std::stoi(node_a->listen().substr(node_a->listen().rfind(':') + 1));
  const rollcall::test::relay line{static_cast<std::uint16_t>(port), {.bytes_per_second = 100'000}};
  const rollcall::scoped_node node_b{
      *rollcall::start_cluster(system_b, {.node_name = "b", .seeds = {line.address()}})};
  const auto a = *rollcall::start_tracker(system_a, {}, {}, *node_a);
  const auto b = *rollcall::start_tracker(system_b, {}, {}, *node_b);
  const auto received = std::make_shared<std::atomic<int>>();
  const auto sink = system_b.spawn(
      [received] { return caf::behavior{[received](const std::string&) { ++*received; }}; });
  REQUIRE(b.track(sink, "sinks", "one"));
  REQUIRE(eventually([&] { return a.count("sinks") == 1; }));
  const auto handle = caf::actor_cast<caf::actor>(*a.resolve(a.list("sinks").to_vector()[0].who));

  constexpr int messages = 800; // They take over 7 s, and the timeout of the link is 5 s.
  for (int i = 0; i < messages; ++i) rollcall::compat::anon_send(handle, std::string(900, 'x'));
  CHECK(eventually([&] { return *received == messages || node_b->stats()->links_lost != 0; }));
  CHECK(node_b->stats()->links_lost == 0);
  caf::anon_send_exit(sink, caf::exit_reason::user_shutdown);
}

} // namespace
} // namespace bursts
