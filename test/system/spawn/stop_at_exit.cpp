// A program stops its tracker and node in an atexit handler, which runs after the destructors of
// all static objects that were made later. With an argument, an actor calls `exit`, after its
// worker has borrowed the shard. The test lets glibc overwrite freed memory.
#include <cstdlib>
#include <rollcall/rollcall.hpp>
#include <thread>

namespace {

rollcall::cluster_node node;
rollcall::tracker lobby;
caf::actor_system* running_system = nullptr;

void stop_both() {
  const bool found = static_cast<bool>(rollcall::find_tracker(*running_system, "lobby"));
  const bool stopped = lobby.with_timeout(rollcall::millis::max()).stop() && node.stop();
  std::_Exit(found && stopped ? EXIT_SUCCESS : EXIT_FAILURE);
}

void exit_after_calls(caf::event_based_actor* self, int calls) {
  if (calls == 0) std::exit(EXIT_FAILURE);
  rollcall::send_request(self, lobby, rollcall::untrack_msg{self->address(), "room", "ada"})
      .then([=] { exit_after_calls(self, calls - 1); });
}

} // namespace

int main(int argc, char** /*argv*/) {
  rollcall::config config;
  caf::actor_system system{config};
  running_system = &system;
  if (std::atexit(stop_both) != 0) return EXIT_FAILURE;
  node = rollcall::start_cluster(system, {.node_name = "a"}).value();
  lobby = rollcall::start_tracker(system, {}, {.name = "lobby"}, node).value();
  if (argc > 1) {
    system.spawn(exit_after_calls, 1000);
    std::this_thread::sleep_for(std::chrono::minutes{1});
    std::_Exit(EXIT_FAILURE);
  }
  std::exit(EXIT_FAILURE);
}
