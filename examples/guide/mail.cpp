// Spawns a tracker and uses it from a state-based actor, in the style of CAF 1.x.
#include <caf/actor_from_state.hpp>
#include <caf/all.hpp>
#include <fmt/format.h>

#include <rollcall/service.hpp>
#include <string>
#include <utility>

struct session_state {
  session_state(caf::event_based_actor* actor, const rollcall::tracker_actor& lobby,
                std::string user)
      : self(actor), me(actor, lobby), name(std::move(user)) {}

  caf::behavior make_behavior() {
    me.set("room:1", name, {{"status", "online"}});
    self->println("{} joins", name);
    return {[this](const std::string& room) { me.set(room, name, {{"status", "online"}}); }};
  }

  caf::event_based_actor* self;
  rollcall::own_presence me;
  std::string name;
};

void caf_main(caf::actor_system& system) {
  auto lobby = system.spawn<rollcall::tracker_impl>(rollcall::tracker_options{.name = "lobby"});
  system.spawn(caf::actor_from_state<session_state>, lobby, "ada");
}

CAF_MAIN(caf::id_block::rollcall)
