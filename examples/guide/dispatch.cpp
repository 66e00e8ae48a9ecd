// Sends a message to everybody in a room: from the program, and from inside a handler.
#include <caf/all.hpp>
#include <fmt/format.h>

#include <atomic>
#include <chrono>
#include <rollcall/rollcall.hpp>
#include <string>
#include <thread>

using namespace std::chrono_literals;

namespace {

/// Greets each newcomer in front of the whole room.
class host : public rollcall::tracker_handler {
  void handle_diff(const rollcall::diff& changes) override {
    for (const auto& room : changes)
      for (const auto& p : room.joins) {
        // A handler must not block, so `dispatch` would return would_deadlock here.
        const auto text = fmt::format("welcome, {}", p.key);
        const rollcall::dispatch_msg greeting{room.topic, caf::make_message(text)};
        if (auto sent = context().tracker->async(greeting, [](const auto&) {}); !sent)
          fmt::print("{}\n", rollcall::render(sent.error()));
      }
  }
};

} // namespace

int main() {
  rollcall::config cfg;
  caf::actor_system system(cfg);
  auto actor = system.spawn<rollcall::tracker_impl>(rollcall::make_handler<host>(),
                                                    rollcall::tracker_options{.name = "chat"});
  auto chat = rollcall::find_tracker(actor);
  if (!chat) return fmt::print("{}\n", rollcall::render(chat.error())), 1;

  std::atomic<int> heard{0};
  auto guest = system.spawn([&heard]() -> caf::behavior {
    return {[&heard](const std::string& text) {
      fmt::print("ada hears: {}\n", text);
      ++heard;
    }};
  });
  bool ok = static_cast<bool>(chat->track(guest, "room:1", "ada"));
  // Every actor in the room receives the message once, on all nodes.
  auto sent = chat->dispatch("room:1", caf::make_message(std::string{"tea is ready"}));
  if (sent) fmt::print("sent to {} actors on {} nodes\n", sent->actors, sent->nodes);
  for (int i = 0; i < 6000 && heard < 2; ++i) std::this_thread::sleep_for(10ms);

  caf::anon_send_exit(guest, caf::exit_reason::user_shutdown);
  ok = ok && sent && heard == 2;
  return chat->stop() && ok ? 0 : 1;
}
