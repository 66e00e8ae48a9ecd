// The file main.cpp of docs/cpp/tutorial.md, after step 1.
#include "rooms.hpp"

void caf_main(caf::actor_system& system, const rc::config& cfg) {
  const auto cluster = or_exit(rc::read_cluster_options(cfg, {.cluster_name = "rooms"}));
  const auto node = or_exit(rc::find_node(system.spawn<rc::node_impl>(cluster)));
  const rc::tracker_options options{.name = "lobby"};
  const auto lobby = or_exit(rc::find_tracker(system.spawn<rc::tracker_impl>(options, node)));

  const caf::scoped_actor self{system};
  std::map<std::string, caf::actor> sessions;
  for (std::string command, arg; std::cin >> command >> arg;) {
    if (command == "login") sessions[arg] = system.spawn(session, lobby, arg);
    if (command == "logout") self->send_exit(sessions[arg], caf::exit_reason::user_shutdown);
  }
  or_exit(lobby.stop());
}

CAF_MAIN()
