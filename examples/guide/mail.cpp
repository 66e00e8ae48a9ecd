// Spawns a tracker and uses it from a state-based actor, in the style of CAF 1.x.
#include <caf/actor_from_state.hpp>
#include <caf/all.hpp>
#include <fmt/format.h>

#include <rollcall/rollcall.hpp>
#include <string>
#include <utility>

struct session_state {
  session_state(caf::event_based_actor* actor, rollcall::tracker_actor tracker, std::string user)
      : self(actor), lobby(std::move(tracker)), name(std::move(user)) {}

  caf::behavior make_behavior() {
    rollcall::send_request(
        self, lobby, rollcall::track_msg{self->address(), "room:1", name, {{"status", "online"}}})
        .then([this](const rollcall::track_reply&) { self->println("{} is tracked", name); },
              [this](const caf::error& why) { self->quit(why); });
    return {[this](const std::string& text) { self->println("{} reads {}", name, text); }};
  }

  caf::event_based_actor* self;
  rollcall::tracker_actor lobby;
  std::string name;
};

void caf_main(caf::actor_system& system) {
  auto lobby = system.spawn<rollcall::tracker_impl>(rollcall::tracker_options{.name = "lobby"});
  system.spawn(caf::actor_from_state<session_state>, lobby, "ada");
}

CAF_MAIN(caf::id_block::rollcall)
