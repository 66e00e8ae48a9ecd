// A gateway without seeds admits its users at once, but the application's queries still wait.
#include "rollcall/gateway.hpp"
#include "test/support/fixture.hpp"

namespace gateway_fixed_port {

using namespace std::chrono_literals;

TEST_CASE("a gateway does not end the wait of its node's fixed port for the application") {
  fixture::test_system system;
  // Outgoing connections use 127.0.0.1, so none of them takes this port in between.
  rollcall::cluster_options settings{.node_name = "a", .listen = "127.0.0.55:0"};
  const auto first = rollcall::start_cluster(system.get(), settings);
  REQUIRE(first);
  settings.listen = first->listen();
  REQUIRE(first->stop());
  const auto began = std::chrono::steady_clock::now();
  const auto node = rollcall::start_cluster(system.get(), settings);
  REQUIRE(node);
  const auto guests = system.started({}, {}, *node);

  const auto server = rollcall::gateway::server::start(system.get(), guests, *node, {});
  REQUIRE(server);
  CHECK(fixture::eventually([&] { return (*server)->missing_presences().empty(); }));
  static_cast<void>(guests.async(rollcall::count_msg{"room"}).get());
  // A busy machine only makes this longer.
  CHECK(std::chrono::steady_clock::now() - began >= 3900ms);
  (*server)->stop();
  CHECK(guests.stop());
  CHECK(node->stop());
}

} // namespace gateway_fixed_port
