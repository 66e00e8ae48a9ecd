// Measures how much virtual time a second of CPU time buys in rollcall::testing::cluster. Starting
// and destroying the clusters counts, too.
#include "rollcall/rollcall.hpp"
#include "rollcall/testing.hpp"

#include <ctime>
#include <random>

namespace {

using namespace rollcall;
using namespace std::chrono_literals;

void node_main(caf::actor_system& system, const cluster_options& options) {
  system.spawn<tracker_impl>(tracker_options{.name = "lobby", .pool_size = 2},
                             system.spawn<node_impl>(options));
}

/// One user joins for ten seconds each second, and a fault begins or ends every ten seconds.
void run_with_faults(testing::cluster& net, std::mt19937& random) {
  const auto serve = [&](const std::string& node) {
    const auto lobby = *find_tracker(net.system(node), "lobby");
    for (int user = 0; user < 10; ++user) {
      if (!lobby.track_lease("room", std::to_string(user), {}, 10s)) std::abort();
      net.advance(1s);
    }
  };
  const auto first = random() % 3;
  const std::string victim{"abc"[first]};
  const std::string other{"bca"[first]};
  const auto fault = random() % 6;
  if (fault == 0) net.cut(victim, other);
  if (fault == 1) net.cut_one_way(victim, other);
  if (fault == 2) net.isolate(victim);
  if (fault == 3) net.pause(victim);
  if (fault == 4) net.crash(victim);
  if (fault == 5) net.stop(victim);
  serve(other);
  net.heal();
  fault >= 4 ? net.start(victim) : net.resume(victim);
  serve(victim);
}

void measure(const char* name, std::size_t nodes, bool has_faults) {
  const auto start = std::clock();
  std::chrono::duration<double, std::ratio<60>> total{0};
  for (unsigned seed = 1; seed <= 10; ++seed) {
    testing::cluster net{seed, nodes, node_main};
    std::mt19937 random{seed};
    while (net.now() < 5min) has_faults ? run_with_faults(net, random) : net.advance(1min);
    total += net.now();
  }
  const auto seconds = static_cast<double>(std::clock() - start) / CLOCKS_PER_SEC;
  fmt::print("{}: {:.0f} virtual minutes per CPU second\n", name, total.count() / seconds);
}

} // namespace

int main() {
  measure("3 idle nodes", 3, false);
  measure("3 nodes with users and random faults", 3, true);
  measure("10 idle nodes", 10, false);
}
