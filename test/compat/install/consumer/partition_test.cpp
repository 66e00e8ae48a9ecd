// A test on a virtual cluster, as a user writes it.
#include <iostream>
#include <rollcall/rollcall.hpp>
#include <rollcall/testing.hpp>

using namespace rollcall;
using namespace std::chrono_literals;

namespace {

void node_main(caf::actor_system& sys, const cluster_options& options) {
  auto node = sys.spawn<node_impl>(options);
  sys.spawn<tracker_impl>(tracker_options{.name = "lobby"}, node);
}

bool survives_a_partition(rollcall::testing::cluster& net) {
  auto on_a = *find_tracker(net.system("a"), "lobby");
  auto on_c = *find_tracker(net.system("c"), "lobby");
  if (!on_c.track_lease("room", "ada", {}, 1h)) return false;
  if (!net.run_until([&] { return on_a.count("room") == 1; })) return false;
  net.isolate("c");
  if (!net.run_until([&] { return on_a.count("room") == 0; }, 9s)) return false;
  net.heal();
  return net.run_until([&] { return on_a.count("room") == 1; });
}

} // namespace

int main() {
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    rollcall::testing::cluster net{seed, 3, node_main};
    net.jitter(200ms);
    if (survives_a_partition(net)) continue;
    std::cerr << net.trace();
    return 1;
  }
}
