// The handler and the actors of docs/cpp/tutorial.md. Steps 1, 2 and 4 each append a part.
#pragma once
#include <caf/all.hpp>

#include <iostream>
#include <rollcall/service.hpp>

namespace rc = rollcall;

inline void fail(const caf::error& why) {
  std::cerr << rc::render(why) << '\n';
  std::_Exit(1);
}

struct logger : rc::tracker_handler {
  rc::init_result init() override {
    fmt::print("{} has started\n", context().shard_name);
    return rc::init_result::ok();
  }
  void handle_diff(const rc::diff& changes) override {
    for (const auto& topic : changes) {
      for (const auto& p : topic.leaves) fmt::print("{} left {} ({})\n", p.key, p.topic, p.reason);
      for (const auto& p : topic.joins) fmt::print("{} joined {}\n", p.key, p.topic);
    }
  }
};

#if CAF_MAJOR_VERSION >= 1
using server_actor = caf::typed_actor<caf::result<std::string>(std::string)>;
#else
using server_actor = caf::typed_actor<caf::replies_to<std::string>::with<std::string>>;
#endif

inline server_actor::behavior_type server(server_actor::pointer self,
                                          const rc::tracker_actor& lobby, const std::string& name) {
  rc::send_request(self, lobby, rc::track_msg{self->address(), "servers", name, {{"version", 1}}})
      .then([](const rc::track_reply&) {}, fail);
  return {[=](const std::string& topic) -> caf::result<std::string> {
    auto promise = self->make_response_promise<std::string>();
    auto respond = [promise](const rc::presences_reply& reply) mutable {
      std::string lines;
      for (const auto& p : reply.presences) lines += fmt::format("{} {}\n", p.key, p.meta);
      promise.deliver(lines);
    };
    rc::send_request(self, lobby, rc::list_msg{topic}).then(respond, fail);
    return promise;
  }};
}

inline caf::behavior session(caf::event_based_actor* self, const rc::tracker_actor& lobby,
                             const std::string& user) {
  const rc::own_presence me{self, lobby};
  me.set("room:1", user);
  rc::follow(self, lobby, rc::on_topic("room:1"));
  return {[user](const rc::diff_msg& diff) {
    for (const auto& room : *diff.changes) {
      for (const auto& p : room.leaves)
        if (p.last) fmt::print("[{}] {} is offline\n", user, p.key);
      for (const auto& p : room.joins)
        if (p.first && p.key != user) fmt::print("[{}] {} is online\n", user, p.key);
    }
  }};
}
