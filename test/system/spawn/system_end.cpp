// What happens while an actor system ends.
#include "cluster/runtime/caf_actors.hpp"

#include <caf/actor_registry.hpp>

#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <rollcall/rollcall.hpp>
#include <thread>

using namespace rollcall;
using namespace std::chrono_literals;

namespace {

struct leave_counter : tracker_handler {
  explicit leave_counter(std::atomic<int>* counter) : leaves(counter) {}
  void handle_diff(const diff& changes) override {
    *leaves += static_cast<int>(changes.front().leaves.size());
  }
  std::atomic<int>* leaves;
};

bool handler_sees_the_last_leave() {
  std::atomic<int> leaves{0};
  {
    config cfg;
    caf::actor_system system{cfg};
    const auto lobby =
        system.spawn<tracker_impl>(make_handler<leave_counter>(&leaves), tracker_options{});
    system.spawn([lobby](caf::event_based_actor* self) {
      send_request(self, lobby, track_msg{self->address(), "room", "ada"}, caf::infinite)
          .then([self](const track_reply& /*reply*/) {
            // This monitor runs before the tracker's own, and delays it.
            self->attach_functor([] { std::this_thread::sleep_for(500ms); });
          });
    });
  }
  return leaves == 1;
}

/// Spawns its node again as soon as the node is down.
class eager_supervisor : public caf::event_based_actor {
public:
  eager_supervisor(caf::actor_config& cfg, node_actor first)
      : event_based_actor(cfg), node_(std::move(first)) {}

  caf::behavior make_behavior() override {
    compat::set_down_handler(this, on_down_);
    compat::monitor(this, node_, on_down_);
    return {[](std::int32_t /*unused*/) {}};
  }

private:
  node_actor node_;
  compat::down_handler on_down_ = [this](const caf::actor_addr&, const caf::error&) {
    node_ = spawn<node_impl>(cluster_options{.node_name = "a"});
    compat::monitor(this, node_, on_down_);
  };
};

bool system_ends_despite_a_supervisor() {
  for (int round = 0; round < 30; ++round) {
    config cfg;
    caf::actor_system system{cfg};
    system.await_actors_before_shutdown(false);
    const auto node = system.spawn<node_impl>(cluster_options{.node_name = "a"});
    const auto supervisor = system.spawn<eager_supervisor>(node);
    system.registry().put(supervisor.id(), supervisor); // This keeps it alive.
    if (!find_node(node)) return false;
  }
  return true;
}

} // namespace

int main() {
  const bool has_seen_leave = handler_sees_the_last_leave();
  if (!has_seen_leave) (void)std::fputs("the handler has missed the last leave\n", stderr);
  return system_ends_despite_a_supervisor() && has_seen_leave ? EXIT_SUCCESS : EXIT_FAILURE;
}
