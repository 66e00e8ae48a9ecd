// The file main.cpp of docs/cpp/tutorial.md, after step 3.
#include "rooms.hpp"

void caf_main(caf::actor_system& system, const rc::config& cfg) {
  const auto cluster = rc::read_cluster_options(cfg, {.node_name = "a"});
  if (!cluster) fail(cluster.error());
  const auto node = system.spawn<rc::node_impl>(*cluster);
  const rc::tracker_options options{.name = "lobby"};
  const auto lobby = system.spawn<rc::tracker_impl>(options, node);

  const caf::scoped_actor self{system};
  std::map<std::string, caf::actor> sessions;
  for (std::string command, name; std::cin >> command >> name;) {
    if (command == "login") sessions[name] = system.spawn(session, lobby, name);
    if (command == "logout") self->send_exit(sessions[name], caf::exit_reason::user_shutdown);
    if (command == "list")
      rc::send_request(self, lobby, rc::list_msg{name}).receive(print_list, fail);
  }
}

CAF_MAIN()
