// Sends a message to a room or to a part of it: from an actor, a thread, and a handler.
#include "or_exit.hpp"

#include <caf/all.hpp>
#include <fmt/format.h>

#include <rollcall/rollcall.hpp>
#include <string>

namespace rc = rollcall;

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
class host : public rc::tracker_handler {
  void handle_diff(const rc::diff& changes) override {
    for (const auto& room : changes)
      for (const auto& p : room.joins)
        if (p.first) greet(room.topic, p.key);
  }

  /// A handler must not block, so `dispatch_local` would return would_deadlock here.
  void greet(const std::string& topic, const std::string& user) const {
    const auto line = caf::make_message(chat_line{"host", "welcome, " + user});
    const rc::dispatch_msg greeting{.topic = topic, .content = line, .local = true};
    or_exit(context().tracker->async(greeting, [](const auto& reply) { or_exit(reply); }));
  }
};

void invite(caf::event_based_actor* self, const rc::tracker& lobby) {
  const auto line = caf::make_message(chat_line{"bob", "tea is ready"});
  const auto sent = [](const rc::dispatch_reply&) {};
  rc::send_request(self, lobby, rc::dispatch_msg{"room:1", line}).then(sent, fail);
  rc::send_request(self, lobby, rc::dispatch_key_msg{"room:1", "ada", line}).then(sent, fail);
}

void print_lines(const caf::scoped_actor& member, const char* name, int count) {
  for (int i = 0; i < count; ++i)
    member->receive([name](const chat_line& x) { fmt::print("{} hears: {}\n", name, x.text); });
}

} // namespace

void caf_main(caf::actor_system& system, const rc::config&) {
  const auto chat = or_exit(rc::find_tracker(system.spawn<rc::tracker_impl>(
      rc::make_handler<host>(), rc::tracker_options{.name = "chat"})));
  const caf::scoped_actor ada{system};
  const caf::scoped_actor bob{system};
  or_exit(chat.track(ada->address(), "room:1", "ada"));
  print_lines(ada, "ada", 1);
  or_exit(chat.track(bob->address(), "room:1", "bob"));
  print_lines(ada, "ada", 1);

  ada->wait_for(system.spawn(invite, chat));
  const auto line = caf::make_message(chat_line{"bob", "tea is ready"});
  or_exit(chat.dispatch_except(bob->address(), "room:1", line));
  const auto sent = or_exit(chat.dispatch_local("room:1", line));
  print_lines(ada, "ada", 3);
  fmt::print("{} actors are on this node\n", sent.actors);
  print_lines(bob, "bob", 3);
}

CAF_MAIN(caf::id_block::chat)
