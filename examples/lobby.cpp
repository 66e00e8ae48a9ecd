// The basics of docs/cpp/guide.md: a handler that passes its diffs to an actor, and the messages
// that change and query presences.
#include <caf/all.hpp>
#include <fmt/format.h>

#include <cstdlib>
#include <rollcall/rollcall.hpp>

namespace rc = rollcall;

void fail(const caf::error& why) {
  fmt::print(stderr, "{}\n", rc::render(why));
  std::_Exit(1);
}

struct forwarder : rc::tracker_handler {
  explicit forwarder(caf::actor to) : receiver(std::move(to)) {}
  void handle_diff(const rc::diff& changes) override {
    const rc::diff_msg copy{.changes = std::make_shared<rc::diff>(changes)};
#if CAF_MAJOR_VERSION >= 1
    caf::anon_mail(copy).send(receiver);
#else
    caf::anon_send(receiver, copy);
#endif
  }
  caf::actor receiver;
};

caf::behavior announcer(caf::event_based_actor*) {
  return {[](const rc::diff_msg& diff) {
    for (const auto& room : *diff.changes) {
      for (const auto& p : room.leaves)
        if (p.last) fmt::print("{} is offline\n", p.key);
      for (const auto& p : room.joins)
        if (p.first) fmt::print("{} is online\n", p.key);
    }
  }};
}

/// It exits after the last reply.
void visitor(caf::event_based_actor* self, const rc::tracker_actor& lobby) {
  const auto me = self->address();
  const auto print = [](const rc::presences_reply& reply) {
    for (const auto& p : reply.presences) fmt::print("{} {}\n", p.key, p.meta);
  };
  rc::send_request(self, lobby, rc::track_msg{me, "room:1", "ada", {{"status", "here"}}})
      .then([](const rc::track_reply&) {}, fail);
  rc::send_request(self, lobby, rc::list_msg{"room:1"}).then(print, fail);
  rc::send_request(self, lobby, rc::update_msg{me, "room:1", "ada", {{"status", "away"}}})
      .then([](const rc::update_reply&) {}, fail);
  rc::send_request(self, lobby, rc::get_by_key_msg{"room:1", "ada"}).then(print, fail);
  rc::send_request(self, lobby, rc::untrack_msg{me, "room:1", "ada"}).then([] {}, fail);
}

int main() {
  rc::config cfg;
  caf::actor_system system{cfg};
  const auto receiver = system.spawn(announcer);
  // Another process would use another name, and this node's address as a seed.
  const auto node = system.spawn<rc::node_impl>(rc::cluster_options{.node_name = "a"});
  const auto lobby = system.spawn<rc::tracker_impl>(rc::make_handler<forwarder>(receiver),
                                                    rc::tracker_options{.name = "lobby"}, node);
  const auto tracker = rc::find_tracker(lobby);
  if (!tracker) fail(tracker.error());
  if (const auto ready = rc::wait_until_ready(*tracker); !ready) fail(ready.error());

  const caf::scoped_actor self{system};
  self->wait_for(system.spawn(visitor, lobby));
  // The handler holds a handle of the receiver, which would therefore never exit by itself.
  self->send_exit(receiver, caf::exit_reason::user_shutdown);
  return 0;
}
