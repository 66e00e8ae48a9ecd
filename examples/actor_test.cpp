// Unit tests of an actor that uses a tracker, in the deterministic fixture of CAF 1.x.
#include <caf/all.hpp>
#include <caf/test/caf_test_main.hpp>
#include <caf/test/fixture/deterministic.hpp>
#include <caf/test/test.hpp>

#include <chrono>
#include <rollcall/rollcall.hpp>
#include <string>

using namespace std::chrono_literals;

namespace {

/// The actor under test. It joins a room, and leaves by exiting when it receives a string.
caf::behavior user(caf::event_based_actor* self, const rollcall::tracker_actor& lobby) {
  rollcall::send_request(self, lobby, rollcall::track_msg{self->address(), "room:1", "ada"})
      .then([](const rollcall::track_reply&) {});
  return {[self](const std::string&) { self->quit(); }};
}

} // namespace

WITH_FIXTURE(caf::test::fixture::deterministic) {

  TEST("a user is listed until its actor exits") {
    auto lobby = sys.spawn<rollcall::tracker_impl>(rollcall::tracker_options{.name = "lobby"});
    dispatch_messages();
    auto tracker = rollcall::find_tracker(lobby);
    require(tracker.has_value());

    auto ada = sys.spawn(user, lobby);
    expect<rollcall::track_msg>().from(ada).to(lobby);
    dispatch_messages();
    check_eq(tracker->count("room:1"), 1U);

    caf::anon_mail(std::string{"goodbye"}).send(ada);
    dispatch_messages();
    check_eq(tracker->count("room:1"), 0U);
  }

  TEST("a lease expires on the fixture's clock") {
    auto tracker = rollcall::start_tracker(sys, {}, {.name = "fleet"});
    require(tracker.has_value());
    require(tracker->track_lease("sensors", "sensor-1", {}, 30s).has_value());

    advance_time(29s);
    dispatch_messages();
    check_eq(tracker->count("sensors"), 1U);
    advance_time(2s);
    dispatch_messages();
    check_eq(tracker->count("sensors"), 0U);
  }

} // WITH_FIXTURE

CAF_TEST_MAIN(caf::id_block::rollcall)
