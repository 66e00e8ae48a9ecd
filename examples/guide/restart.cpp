// Starts a node and its tracker again within the process, each time that the tracker has exited.
#include <caf/all.hpp>
#include <fmt/format.h>

#include <rollcall/service.hpp>

using namespace rollcall;

/// Returns the tracker that runs at the shutdown signal, or the error of the last attempt.
expected<tracker> serve(caf::actor_system& system, const cluster_options& of_node,
                        const tracker_options& options, int attempts, const auto& spawn_actors) {
  for (const caf::scoped_actor self{system};;) {
    const auto node = system.spawn<node_impl>(of_node);
    const auto lobby = system.spawn<tracker_impl>(options, node);
    spawn_actors(node, lobby);
    const auto signal = wait_for_shutdown_signal(lobby);
    if (signal) return find_tracker(lobby);
    if (--attempts == 0 || code_of(signal.error()) == errc::name_in_use) return signal.error();
    self->send_exit(node, caf::exit_reason::user_shutdown);
    self->wait_for(node);
  }
}

int main() {
  config cfg;
  caf::actor_system system{cfg};
  const auto crash = [](const node_actor& node, const tracker_actor& lobby) {
    if (find_node(node)) fmt::print("started\n");
    caf::anon_send_exit(lobby, caf::exit_reason::kill);
  };
  const auto lobby = serve(system, {.node_name = "a"}, {.name = "lobby"}, 2, crash);
  if (!lobby) fmt::print("given up: {}\n", render(lobby.error()));
  return 0;
}
