// The actor and the handler of docs/cpp/tutorial.md. Steps 1, 3 and 4 each append a part.
#pragma once
#include <caf/all.hpp>

#include <iostream>
#include <rollcall/rollcall.hpp>

namespace rc = rollcall;

inline void fail(const caf::error& why) {
  std::cerr << rc::render(why) << '\n';
  std::_Exit(1);
}

inline caf::behavior session(caf::event_based_actor* self, const rc::tracker_actor& lobby,
                             const std::string& user) {
  const rc::own_presence me{self, lobby};
  me.set("room:1", user, {{"status", "here"}});
  rc::follow(self, lobby, rc::on_topic("room:1"));
  return {[user](const rc::diff_msg& diff) {
    for (const auto& room : *diff.changes) {
      for (const auto& p : room.leaves)
        if (p.last) fmt::print("[{}] {} is offline ({})\n", user, p.key, p.reason);
      for (const auto& p : room.joins)
        if (p.first) fmt::print("[{}] {} is online\n", user, p.key);
    }
  }};
}

inline void print_list(const rc::presences_reply& reply) {
  for (const auto& p : reply.presences) fmt::print("{} {}\n", p.key, p.meta);
}

struct logger : rc::tracker_handler {
  rc::init_result init() override {
    fmt::print("{} has started\n", context().shard_name);
    return rc::init_result::ok();
  }
  void handle_diff(const rc::diff& changes) override {
    for (const auto& topic : changes) {
      for (const auto& p : topic.leaves) fmt::print("{} left {}\n", p.key, p.topic);
      for (const auto& p : topic.joins) fmt::print("{} joined {}\n", p.key, p.topic);
    }
  }
};
