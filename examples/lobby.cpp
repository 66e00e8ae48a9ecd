// Spawns a tracker with a handler, and queries it by messages.
#include <caf/all.hpp>
#include <fmt/format.h>

#include <cstdlib>
#include <rollcall/service.hpp>

using namespace rollcall;

class online_status : public tracker_handler {
  // Set up your state here. It runs in each shard, and again after each restart.
  init_result init() override { return init_result::ok(); }
  bool wants_first_and_last() const override { return true; }

  void handle_diff(const diff& changes) override {
    for (const auto& room : changes) {
      for (const auto& p : room.leaves)
        if (p.last) fmt::print("{} is offline\n", p.key);
      for (const auto& p : room.joins)
        if (p.first) fmt::print("{} is online\n", p.key);
    }
  }
};

/// It exits after the reply, and its presence leaves with it.
void visitor(caf::event_based_actor* self, const tracker_actor& lobby) {
  const own_presence me{self, lobby};
  me.set("room:1", "ada", {{"status", "here"}});

  const auto failed = [](const caf::error& why) {
    fmt::print(stderr, "{}\n", render(why));
    std::_Exit(1);
  };
  const auto print = [](const presences_reply& reply) {
    for (const auto& p : reply.presences) fmt::print("{} {}\n", p.key, p.meta);
  };
  send_request(self, lobby, list_msg{"room:1"}).then(print, failed);
}

int main() {
  config cfg;
  caf::actor_system system{cfg};
  // Another process would use another name, and this node's address as a seed.
  auto node = system.spawn<node_impl>(cluster_options{.node_name = "a"});
  auto lobby = system.spawn<tracker_impl>(make_handler<online_status>(),
                                          tracker_options{.name = "lobby"}, node);
  if (const auto started = find_tracker(lobby); !started) {
    fmt::print(stderr, "{}\n", render(started.error()));
    return 1;
  }
  system.spawn(visitor, lobby);
  return 0; // The actor system waits for the visitor, and then stops the tracker.
}
