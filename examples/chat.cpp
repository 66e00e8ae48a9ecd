// A chat room across processes. docs/tutorial.md shows how to run it.
#include <caf/all.hpp>
#include <fmt/format.h>

#include <iostream>
#include <rollcall/rollcall.hpp>
#include <string>

using namespace rollcall;

caf::behavior user(caf::event_based_actor* self, const tracker_actor& lobby,
                   const std::string& name) {
  send_request(self, lobby, subscribe_msg{.what = selection::topic, .text = "room:1"})
      .then([](const subscribe_reply&) {});
  send_request(self, lobby, track_msg{self->address(), "room:1", name})
      .then([](const track_reply&) {});
  return {
      [](const state_msg& state) {
        for (const auto& p : state.presences) fmt::print("* {} is here\n", p.key);
      },
      [](const diff_msg& diff) {
        for (const auto& room : *diff.changes) {
          for (const auto& p : room.leaves) fmt::print("* {} left ({})\n", p.key, p.reason);
          for (const auto& p : room.joins) fmt::print("* {} is here\n", p.key);
        }
      },
      [](const std::string& from, const std::string& text) { fmt::print("{}: {}\n", from, text); },
  };
}

void caf_main(caf::actor_system& system, const config& cfg) {
  const auto options = read_cluster_options(cfg);
  if (!options) return fmt::print(stderr, "{}\n", render(options.error()));
  const auto tracking = read_tracker_options(cfg, {.name = "lobby"});
  if (!tracking) return fmt::print(stderr, "{}\n", render(tracking.error()));
  auto node = system.spawn<node_impl>(*options);
  auto lobby = system.spawn<tracker_impl>(*tracking, node);
  auto me = system.spawn(user, lobby, options->node_name);

  caf::scoped_actor self{system};
  for (std::string line; std::getline(std::cin, line);)
    send_request(self, lobby, dispatch_msg{"room:1", caf::make_message(options->node_name, line)})
        .receive([](const dispatch_reply&) {},
                 [](const caf::error& why) { fmt::print(stderr, "{}\n", render(why)); });
  self->send_exit(me, caf::exit_reason::user_shutdown);
}

CAF_MAIN()
