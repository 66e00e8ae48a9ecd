// The file main.cpp of docs/cpp/tutorial.md, after step 3.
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
    if (command == "list")
      rc::send_request(self, lobby, rc::list_msg{arg}).receive(print_list, print_error);
    if (command == "say")
      rc::send_request(self, lobby, rc::dispatch_msg{"room:1", caf::make_message(arg)})
          .receive([](const rc::dispatch_reply&) {}, print_error);
  }
  or_exit(lobby.stop());
}

CAF_MAIN()
