// A unit test of an actor that uses a tracker, in the deterministic fixture of CAF 1.x.
#include <caf/actor_from_state.hpp>
#include <caf/all.hpp>
#include <caf/test/caf_test_main.hpp>
#include <caf/test/fixture/deterministic.hpp>
#include <caf/test/test.hpp>

#include <rollcall/service.hpp>
#include <string>

namespace {

/// The actor under test. It joins a room, and leaves by exiting when it receives a string.
struct user {
  user(caf::event_based_actor* actor, const rollcall::tracker& lobby)
      : self(actor), me(actor, lobby) {}

  caf::behavior make_behavior() {
    me.set("room:1", "ada");
    return {[this](const std::string&) { self->quit(); }};
  }

  caf::event_based_actor* self;
  rollcall::own_presence me;
};

} // namespace

WITH_FIXTURE(caf::test::fixture::deterministic) {

  TEST("a user is listed until its actor exits") {
    auto lobby = sys.spawn<rollcall::tracker_impl>(rollcall::tracker_options{.name = "lobby"});
    dispatch_messages();
    auto tracker = rollcall::find_tracker(lobby);
    require(tracker.has_value());

    auto ada = sys.spawn(caf::actor_from_state<user>, *tracker);
    dispatch_messages();
    check_eq(tracker->count("room:1"), 1U);

    caf::anon_mail(std::string{"goodbye"}).send(ada);
    dispatch_messages();
    check_eq(tracker->count("room:1"), 0U);
  }

} // WITH_FIXTURE

CAF_TEST_MAIN(caf::id_block::rollcall)
