// A program stops its tracker and node in an atexit handler, which runs after the destructors of
// all static objects that were made later. The test lets glibc overwrite freed memory.
#include <cstdlib>
#include <rollcall/rollcall.hpp>

namespace {

rollcall::cluster_node node;
rollcall::tracker lobby;
caf::actor_system* running_system = nullptr;

void stop_both() {
  const bool found = static_cast<bool>(rollcall::find_tracker(*running_system, "lobby"));
  const bool stopped = lobby.with_timeout(rollcall::millis::max()).stop() && node.stop();
  std::_Exit(found && stopped ? EXIT_SUCCESS : EXIT_FAILURE);
}

} // namespace

int main() {
  rollcall::config config;
  caf::actor_system system{config};
  running_system = &system;
  if (std::atexit(stop_both) != 0) return EXIT_FAILURE;
  node = rollcall::start_cluster(system, {.node_name = "a"}).value();
  lobby = rollcall::start_tracker(system, {}, {.name = "lobby"}, node).value();
  std::exit(EXIT_FAILURE);
}
