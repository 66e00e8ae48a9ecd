// The broker of the links must not stay in memory after its exit.
#include "actors/messages/access.hpp"
#include "actors/state/node_state.hpp"
#include "rollcall/testing.hpp"
#include "test/support/fixture.hpp"

namespace virtual_broker_exit {
namespace {

using namespace fixture;
using namespace rollcall;

TEST_CASE("a heartbeat that arrives after the broker's exit does not keep the broker alive") {
  testing::cluster net{1, 1, [](auto&, const auto&) {}};
  auto& sys = net.system("a");
  const auto node = *start_cluster(sys, *read_cluster_options(sys.config()));
  net.advance(1s);
  const auto broker = actors::access::state_of(node)->broker;
  const auto exists = [&] { return caf::actor_cast<caf::strong_actor_ptr>(broker) != nullptr; };
  REQUIRE(exists());
  caf::anon_send_exit(actors::access::state_of(node)->endpoint, caf::exit_reason::kill);
  CHECK(net.run_until([&] { return !exists(); }));
}

} // namespace
} // namespace virtual_broker_exit
