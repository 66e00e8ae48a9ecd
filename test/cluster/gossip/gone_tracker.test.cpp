// A linked node says that it does not run the tracker. test/system/virtual/tenants.test.cpp has the
// cases that real actors can stage.
#include "cluster/gossip/gossip.hpp"
#include "test/support/catch.hpp"

#include <algorithm>

namespace rollcall::cluster::gone_tracker_test {
namespace {

using namespace std::chrono_literals;

TEST_CASE("the grace runs while a new link has carried no frame, and its node lacks the tracker") {
  const tracker_options options{.name = "lobby"};
  gossip here{{"a", {1, 1}}, options, 0s, 1h};
  gossip there{{"b", {2, 2}}, options, 0s, 1h};
  here.step(link_up{"b"}, 0s);
  for (const auto& one : there.step(link_up{"a"}, 0s).frames) here.step(frame_in{*one.bytes}, 0s);
  here.step(link_down{"b"}, 1s);
  const auto is_down_at = [&](instant now) {
    const auto events = here.step(timer_due{}, now).events;
    return std::ranges::count(events, tracker_event_kind::replica_down, &replica_event::what) != 0;
  };
  SECTION("it has stopped between its hello and our welcome") {
    here.step(link_up{"b"}, 2s);
    CHECK(here.step(link_update{"b", true}, 3s).wake_at <= 6s);
    CHECK_FALSE(is_down_at(5999ms));
    CHECK(is_down_at(6s));
  }
  SECTION("its endpoint has restarted, and lists it a moment later") {
    here.step(link_up{.node = "b", .lacks_tracker = true}, 2s);
    here.step(link_update{"b", false}, 3s);
    CHECK_FALSE(is_down_at(4s));
  }
}

} // namespace
} // namespace rollcall::cluster::gone_tracker_test
