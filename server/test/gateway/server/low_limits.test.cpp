#include "rollcall/gateway.hpp"
#include "test/support/fixture.hpp"

TEST_CASE("a tracker's low limits do not reject the gateway's own presences", "[gateway]") {
  fixture::test_system system;
  rollcall::tracker_options tight;
  tight.limits.max_topic_bytes = tight.limits.max_key_bytes = 4;
  tight.limits.max_meta_bytes = 16;
  tight.limits.max_frame_bytes = 1100;
  const auto guests = system.started(tight);
  CHECK(rollcall::gateway::server::start(system.get(), guests, {}, {}));
}
