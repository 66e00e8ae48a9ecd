// Tracks two actors in one process and lists them. This is the first step of docs/cpp/tutorial.md.
#include <caf/all.hpp>
#include <fmt/format.h>

#include <rollcall/rollcall.hpp>
#include <string>

caf::behavior user() {
  return {[](const std::string& text) { fmt::print("{}\n", text); }};
}

int fail(const caf::error& why) {
  fmt::print(stderr, "{}\n", rollcall::render(why));
  return 1;
}

int main() {
  rollcall::config cfg;
  caf::actor_system system{cfg};
  auto actor = system.spawn<rollcall::tracker_impl>(rollcall::tracker_options{.name = "lobby"});
  auto lobby = rollcall::find_tracker(actor); // a handle for code outside actors
  if (!lobby) return fail(lobby.error());

  auto ada = system.spawn(user);
  auto bob = system.spawn(user);
  if (auto r = lobby->track(ada, "room:1", "ada", {{"status", "online"}}); !r)
    return fail(r.error());
  if (auto r = lobby->track(bob, "room:1", "bob", {{"status", "away"}}); !r) return fail(r.error());

  for (auto p : lobby->list("room:1")) fmt::print("{} {}\n", p.key(), p.meta().to_json());
  return 0;
}
