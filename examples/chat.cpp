// A chat room across processes. docs/cpp/tutorial.md shows how to run it.
#include <caf/all.hpp>
#include <fmt/format.h>

#include <cstdlib>
#include <iostream>
#include <rollcall/service.hpp>
#include <string>

using namespace rollcall;

caf::behavior user(caf::event_based_actor* self, const tracker_actor& lobby,
                   const std::string& name) {
  const own_presence me{self, lobby};
  me.set("room:1", name);
  follow(self, lobby, on_topic("room:1"));
  return {
      [](const diff_msg& diff) {
        for (const auto& room : *diff.changes) {
          for (const auto& p : room.leaves)
            if (p.last) fmt::print("* {} left ({})\n", p.key, p.reason);
          for (const auto& p : room.joins)
            if (p.first) fmt::print("* {} is here\n", p.key);
        }
      },
      [](const std::string& from, const std::string& text) { fmt::print("{}: {}\n", from, text); },
  };
}

template <class T>
T or_exit(caf::expected<T> result) {
  if (result) return *result;
  fmt::print(stderr, "{}\n", render(result.error()));
  std::exit(1);
}

void caf_main(caf::actor_system& system, const config& cfg) {
  const auto options = or_exit(read_cluster_options(cfg));
  const auto tracking = or_exit(read_tracker_options(cfg, {.name = "lobby"}));
  auto node = system.spawn<node_impl>(options);
  auto lobby = system.spawn<tracker_impl>(tracking, node);
  const auto name = or_exit(find_node(node)).name(); // waits until the node listens
  auto me = system.spawn(user, lobby, name);

  const auto room = or_exit(find_tracker(lobby));
  for (std::string line; std::getline(std::cin, line);)
    or_exit(room.dispatch("room:1", caf::make_message(name, line)));
  caf::anon_send_exit(me, caf::exit_reason::user_shutdown);
}

CAF_MAIN()
