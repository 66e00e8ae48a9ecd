// Long polls whose session was on a gateway that has crashed.
#include "gateway/transport/long_poll.hpp"
#include "test/gateway/engine_rig.hpp"
#include "test/support/catch.hpp"

namespace rig {

TEST_CASE(
    "poll relay: the client of a crashed gateway is told a second before its presence leaves") {
  host a;
  const peer_gateway crashed{.name = std::string(16, 'b'), .node = "b", .incarnation = {1}};
  a.list_peers({crashed});
  bool gone = false;
  a.logic->polls->poll(crashed.name + "-" + crashed.name + "-" + std::string(32, '0'),
                       [&](const std::optional<std::string>& json) { gone = !json; });
  a.advance(100ms);
  a.logic->on_link_lost("b");
  const bool restarts = GENERATE(false, true);
  for (auto time = 0ms; time < *tracker_options{}.link_grace - 1s; time += 100ms) {
    if (time == 1s) CHECK_FALSE(gone);
    if (time == 1s && restarts) {
      a.logic->on_link_restored("b");
      a.list_peers({crashed, {.name = "successor", .node = "b", .incarnation = {2}}});
    }
    a.advance(100ms);
  }
  CHECK(gone);
}

TEST_CASE("poll relay: a sole gateway soon ends the polls of its predecessor") {
  host a;
  const std::string former(16, 'b');
  bool gone = false;
  a.logic->polls->poll(former + "-" + former + "-" + std::string(32, '0'),
                       [&](const std::optional<std::string>& json) { gone = !json; });
  for (int i = 0; i < 30; ++i) a.advance(100ms);
  CHECK(gone);
}

} // namespace rig
