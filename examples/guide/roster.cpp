// People and not connections: a roster groups presences by key, and adds data of the application.
// Then the journal says why ada is no longer there.
#include <caf/all.hpp>
#include <fmt/format.h>

#include <chrono>
#include <map>
#include <memory>
#include <rollcall/rollcall.hpp>
#include <string>
#include <thread>

using namespace std::chrono_literals;

namespace {

/// Stands for a table of a database.
const std::map<std::string, std::string> names{{"ada", "Ada Lovelace"}, {"bob", "Bob"}};

struct people : rollcall::roster_handler {
  /// Called with all keys at once, so one query is enough.
  rollcall::roster_entries fetch(const std::string&, rollcall::roster_entries all) override {
    for (auto& [key, entry] : all)
      if (const auto known = names.find(key); known != names.end()) // A guest has no name.
        entry.extra = {{"name", known->second}};
    return all;
  }
};

} // namespace

int main() {
  rollcall::config cfg;
  caf::actor_system system(cfg);
  auto actor = system.spawn<rollcall::tracker_impl>(rollcall::tracker_options{.name = "chat"});
  auto chat = rollcall::find_tracker(actor);
  if (!chat) return fmt::print("{}\n", rollcall::render(chat.error())), 1;
  auto roster = rollcall::roster::start(*chat, std::make_shared<people>());
  if (!roster) return fmt::print("{}\n", rollcall::render(roster.error())), 1;

  const auto device = []() -> caf::behavior { return {[](caf::unit_t) {}}; };
  auto phone = system.spawn(device), desk = system.spawn(device);
  bool ok = chat->track(phone, "room:1", "ada", {{"on", "phone"}})
            && chat->track(desk, "room:1", "ada", {{"on", "desk"}})
            && chat->track(desk, "room:1", "guest");
  for (const auto& [key, entry] : roster->list("room:1"))
    fmt::print("{} is {}, on {} devices\n", key, entry.extra, entry.metas.size());

  caf::anon_send_exit(phone, caf::exit_reason::user_shutdown);
  caf::anon_send_exit(desk, caf::exit_reason::user_shutdown);
  while (chat->count("room:1") > 0) std::this_thread::sleep_for(10ms);
  if (const auto story = chat->why("room:1", "ada"))
    for (const auto& x : *story) fmt::print("{}\n", to_text(x));

  roster->stop();
  return chat->stop() && ok ? 0 : 1;
}
