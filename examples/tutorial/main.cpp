// The file main.cpp of docs/cpp/tutorial.md, after step 5.
#include "rooms.hpp"

void caf_main(caf::actor_system& system, const rc::config& cfg) {
  const auto cluster = or_exit(rc::read_cluster_options(cfg, {.cluster_name = "rooms"}));
  const auto node = or_exit(rc::find_node(system.spawn<rc::node_impl>(cluster)));
  const rc::tracker_options options{.name = "lobby"};
  const auto lobby = or_exit(rc::find_tracker(system.spawn<rc::tracker_impl>(options, node)));
  const auto local_worker = system.spawn(worker, lobby);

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
    if (command == "backup")
      rc::send_request(self, workers.by_key(lobby, arg), std::string{"backup"})
          .receive(print_result, print_error);
  }
  rc::send_request(self, local_worker, caf::close_atom_v).receive([] {}, print_error);
  self->wait_for(local_worker);
  or_exit(lobby.drain(std::chrono::minutes{5}));
  or_exit(lobby.stop());
}

CAF_MAIN()
