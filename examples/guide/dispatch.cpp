// Sends a message to everybody in a room: from the program, and from inside a handler.
#include <caf/all.hpp>
#include <fmt/format.h>

#include <atomic>
#include <chrono>
#include <rollcall/rollcall.hpp>
#include <string>
#include <thread>

using namespace std::chrono_literals;

struct chat_line {
  std::string from;
  std::string text;
};

template <class Inspector>
auto inspect(Inspector& f, chat_line& x) {
#if CAF_MAJOR_VERSION >= 1
  return f.object(x).fields(f.field("from", x.from), f.field("text", x.text));
#else
  return f(x.from, x.text);
#endif
}

CAF_BEGIN_TYPE_ID_BLOCK(chat, caf::first_custom_type_id)
CAF_ADD_TYPE_ID(chat, (chat_line))
CAF_END_TYPE_ID_BLOCK(chat)

namespace {

/// Greets each newcomer in front of the whole room. Each node does so for its own actors.
class host : public rollcall::tracker_handler {
  void handle_diff(const rollcall::diff& changes) override {
    for (const auto& room : changes)
      for (const auto& p : room.joins) {
        if (!p.first) continue;
        // A handler must not block, so `dispatch` would return would_deadlock here.
        const chat_line line{"host", "welcome, " + p.key};
        const rollcall::dispatch_msg greeting{room.topic, caf::make_message(line), true};
        if (auto sent = context().tracker->async(greeting, [](const auto&) {}); !sent)
          fmt::print("{}\n", rollcall::render(sent.error()));
      }
  }
};

} // namespace

int caf_main(caf::actor_system& system) {
  auto actor = system.spawn<rollcall::tracker_impl>(rollcall::make_handler<host>(),
                                                    rollcall::tracker_options{.name = "chat"});
  auto chat = rollcall::find_tracker(actor);
  if (!chat) return fmt::print("{}\n", rollcall::render(chat.error())), 1;

  std::atomic<int> heard{0};
  auto guest = system.spawn([&heard]() -> caf::behavior {
    return {[&heard](const chat_line& line) {
      fmt::print("ada hears: {}\n", line.text);
      ++heard;
    }};
  });
  bool ok = static_cast<bool>(chat->track(guest, "room:1", "ada"));
  // Every actor in the room receives the message once, on all nodes.
  auto sent = chat->dispatch("room:1", caf::make_message(chat_line{"bob", "tea is ready"}));
  if (sent) fmt::print("sent to {} actors on {} nodes\n", sent->actors, sent->nodes);
  for (int i = 0; i < 6000 && heard < 2; ++i) std::this_thread::sleep_for(10ms);

  caf::anon_send_exit(guest, caf::exit_reason::user_shutdown);
  ok = ok && sent && heard == 2;
  return chat->stop() && ok ? 0 : 1;
}

CAF_MAIN(caf::id_block::chat, caf::id_block::rollcall)
