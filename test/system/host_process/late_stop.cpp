// A destructor in another library can stop a tracker after `exit()` has finalized rollcall.
#include "registry.hpp"

#include <cstdlib>
#include <rollcall/rollcall.hpp>

namespace {

struct presence_service {
  ~presence_service() {
    const auto patient = lobby.with_timeout(rollcall::millis::max());
    if (!patient.stop() || !node.stop()) std::_Exit(EXIT_FAILURE);
  }

  // CAF 0.17 frees its logger twice if an actor system is destroyed during exit().
  caf::actor_system& system = *new caf::actor_system{*new rollcall::config};
  rollcall::cluster_node node = rollcall::start_cluster(system, {.node_name = "a"}).value();
  rollcall::tracker lobby = rollcall::start_tracker(system, {}, {}, node).value();
};

} // namespace

int main() { register_service(std::make_shared<presence_service>()); }
