// The warning of a node that its peers ignore.
#include "rollcall/testing.hpp"
#include "test/support/fixture.hpp"

TEST_CASE("a node warns of each tracker that its peers keep out") {
  using namespace rollcall;
  using namespace std::chrono_literals;
  const std::vector<std::string> names{"lobby", "games"};
  const auto set_up = [&](caf::actor_system& sys, const cluster_options& options) {
    const auto node = sys.spawn<node_impl>(options);
    for (const auto& name : names)
      sys.spawn<tracker_impl>(tracker_options{.name = name, .limits = {.max_replicas = 1}}, node);
  };
  testing::cluster net{1, 3, set_up};
  net.crash("c");
  net.advance(10s);
  net.start("c");
  net.advance(0s);
  for (const auto& name : names) {
    const auto ready = find_tracker(net.system("c"), name)->async(ready_msg{30'000});
    net.advance(30s);
    CHECK(net.trace().contains("warning node=c: the other nodes ignore the tracker " + name));
  }
}
