// An actor that tracks, updates, lists and untracks without blocking. It compiles on
// CAF 0.17 and on CAF 1.x.
#include <caf/all.hpp>
#include <fmt/format.h>

#include <rollcall/rollcall.hpp>

using namespace rollcall;

namespace {

void user(caf::event_based_actor* self, const tracker_actor& lobby) {
  const auto me = self->address();
  const auto failed = [self](const caf::error& why) { self->quit(why); };

  send_request(self, lobby, track_msg{me, "room:1", "ada", {{"status", "online"}}})
      .then([](const track_reply&) {}, failed);
  send_request(self, lobby, update_msg{me, "room:1", "ada", {{"status", "away"}}})
      .then([](const update_reply&) {}, failed);
  send_request(self, lobby, list_msg{"room:1"})
      .then([](const presences_reply& r) { fmt::print("{} present\n", r.presences.size()); },
            failed);
  send_request(self, lobby, untrack_msg{me, "room:1", "ada"}).then([] {}, failed);
}

} // namespace

void caf_main(caf::actor_system& system) {
  auto lobby = system.spawn<tracker_impl>(tracker_options{.name = "lobby"});
  system.spawn(user, lobby);
}

CAF_MAIN(caf::id_block::rollcall)
