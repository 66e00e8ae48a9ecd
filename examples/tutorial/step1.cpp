// The file main.cpp of docs/cpp/tutorial.md, after step 1.
#include "rooms.hpp"

void caf_main(caf::actor_system& system, const rc::config& cfg) {
  const auto cluster = rc::read_cluster_options(cfg, {.node_name = "a"});
  if (!cluster) fail(cluster.error());
  const auto node = system.spawn<rc::node_impl>(*cluster);
  const auto lobby = system.spawn<rc::tracker_impl>(rc::make_handler<logger>(),
                                                    rc::tracker_options{.name = "lobby"}, node);
  std::cin.get();
}

CAF_MAIN()
