// An actor that subscribes, tracks, updates, lists and untracks without blocking. It compiles on
// CAF 0.17 and on CAF 1.x.
#include <caf/all.hpp>
#include <fmt/format.h>

#include <rollcall/rollcall.hpp>

using namespace rollcall;

namespace {

void print(const diff& changes) {
  for (const auto& room : changes) {
    for (const auto& p : room.joins)
      fmt::print("{} {}\n", p.key, p.prev_ref ? "changed her status" : "joined");
    for (const auto& p : room.leaves)
      if (p.reason != leave_reason::updated) fmt::print("{} left ({})\n", p.key, p.reason);
  }
}

caf::behavior user(caf::event_based_actor* self, const tracker_actor& lobby) {
  const auto me = self->address();
  const auto failed = [self](const caf::error& why) { self->quit(why); };

  send_request(self, lobby, subscribe_msg{.what = selection::topic, .text = "room:1"})
      .then([](const subscribe_reply&) {}, failed);

  send_request(self, lobby, track_msg{me, "room:1", "ada", {{"status", "online"}}})
      .then([](const track_reply&) {}, failed);
  send_request(self, lobby, update_msg{me, "room:1", "ada", {{"status", "away"}}})
      .then([](const update_reply&) {}, failed);
  send_request(self, lobby, list_msg{"room:1"})
      .then([](const presences_reply& r) { fmt::print("{} present\n", r.presences.size()); },
            failed);
  send_request(self, lobby, untrack_msg{me, "room:1", "ada"}).then([] {}, failed);

  return {
      [](const state_msg& state) { fmt::print("{} at first\n", state.presences.size()); },
      [](const diff_msg& diff) { print(*diff.changes); },
  };
}

} // namespace

void caf_main(caf::actor_system& system) {
  auto lobby = system.spawn<tracker_impl>(tracker_options{.name = "lobby"});
  system.spawn(user, lobby);
}

CAF_MAIN(caf::id_block::rollcall)
