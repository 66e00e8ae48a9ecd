// The file main.cpp of docs/cpp/tutorial.md, after step 4.
#include "rooms.hpp"

void caf_main(caf::actor_system& system, const rc::config& cfg) {
  const auto cluster = rc::read_cluster_options(cfg, {.node_name = "a"});
  if (!cluster) fail(cluster.error());
  const auto node = system.spawn<rc::node_impl>(*cluster);
  const auto lobby = system.spawn<rc::tracker_impl>(rc::make_handler<logger>(),
                                                    rc::tracker_options{.name = "lobby"}, node);
  const auto my_server = system.spawn(server, lobby, cluster->node_name);
  const caf::scoped_actor self{system};
  const auto print = [](const std::string& lines) { std::cout << lines; };
  std::multimap<std::string, caf::actor> sessions;
  for (std::string command, name; std::cin >> command >> name;) {
    if (command == "list") rc::send_request(self, my_server, name).receive(print, fail);
    if (command == "login") sessions.emplace(name, system.spawn(session, lobby, name));
    if (command == "logout") sessions.erase(name);
  }
}

CAF_MAIN()
