// Reports when a user comes online and goes offline, however many browser tabs the user has open.
#include <caf/all.hpp>
#include <fmt/format.h>

#include <rollcall/rollcall.hpp>

namespace {

class online_status : public rollcall::tracker_handler {
  // Set up your state here. It runs in each shard, and again after each restart.
  rollcall::init_result init() override { return rollcall::init_result::ok(); }
  bool wants_first_and_last() const override { return true; }

  void handle_diff(const rollcall::diff& changes) override {
    for (const auto& room : changes) {
      for (const auto& p : room.leaves)
        if (p.last) fmt::print("{} is offline\n", p.key);
      for (const auto& p : room.joins)
        if (p.first) fmt::print("{} is online\n", p.key);
    }
  }
};

} // namespace

int main() {
  rollcall::config cfg;
  caf::actor_system system{cfg};
  auto actor = system.spawn<rollcall::tracker_impl>(rollcall::make_handler<online_status>(),
                                                    rollcall::tracker_options{.name = "lobby"});
  auto lobby = rollcall::find_tracker(actor);
  if (!lobby) return 1;

  const caf::scoped_actor tabs[] = {{system}, {system}, {system}};
  for (const auto& tab : tabs)
    if (!lobby->track(tab->address(), "room:1", "ada")) return 1;
  if (!lobby->update(tabs[0]->address(), "room:1", "ada", {{"status", "away"}})) return 1;
  for (const auto& tab : tabs) {
    fmt::print("closing a tab\n");
    if (!lobby->untrack(tab->address())) return 1;
  }
  return 0;
}
