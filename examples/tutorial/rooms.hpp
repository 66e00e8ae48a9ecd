// The actors of docs/cpp/tutorial.md. Steps 1, 3 and 4 each append a part.
#pragma once
#include <caf/all.hpp>

#include <iostream>
#include <rollcall/rollcall.hpp>

namespace rc = rollcall;

inline void print_error(const caf::error& why) { std::cerr << rc::render(why) << '\n'; }

template <class T>
T or_exit(const caf::expected<T>& result) {
  if (!result) {
    print_error(result.error());
    std::_Exit(1);
  }
  if constexpr (!std::is_void_v<T>) return *result;
}

inline caf::behavior session(caf::event_based_actor* self, const rc::tracker& lobby,
                             const std::string& user) {
  const rc::own_presence me{self, lobby};
  me.set("room:1", user, {{"status", "here"}});    // Listed on all nodes, until this actor exits.
  rc::follow(self, lobby, rc::on_topic("room:1")); // Who is here, and then each change.
  const auto on_diff = [user](const rc::diff_msg& diff) {
    for (const auto& room : *diff.changes) {
      for (const auto& p : room.leaves)
        if (p.last) fmt::print("[{}] {} is offline ({})\n", user, p.key, p.reason);
      for (const auto& p : room.joins)
        if (p.first) fmt::print("[{}] {} is online\n", user, p.key);
    }
  };
  return {on_diff, [user](const std::string& line) { fmt::print("[{}] {}\n", user, line); }};
}

inline void print_list(const rc::presences_reply& reply) {
  for (const auto& p : reply.presences) fmt::print("{} {}\n", p.key, p.meta);
}

#if CAF_MAJOR_VERSION >= 1
struct worker_trait {
  using signatures =
      caf::type_list<caf::result<std::string>(std::string), caf::result<void>(caf::close_atom)>;
};
using worker_actor = caf::typed_actor<worker_trait>;
#else
using worker_actor = caf::typed_actor<caf::replies_to<std::string>::with<std::string>,
                                      caf::reacts_to<caf::close_atom>>;
#endif

inline const rc::service<worker_actor> workers{"workers"};

inline worker_actor::behavior_type worker(worker_actor::pointer self, const rc::tracker& lobby) {
  const rc::own_presence me{self, lobby};
  me.set(workers.topic_for(self), lobby.node_name());
  return {[lobby](const std::string& job) { return job + " is done on " + lobby.node_name(); },
          [self, me](caf::close_atom) { me.retire([self] { self->quit(); }); }};
}

inline void print_result(const std::string& result) { fmt::print("{}\n", result); }
