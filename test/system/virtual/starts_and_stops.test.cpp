// What "ready" and "stopped" promise, with real nodes on virtual time.
#include "rollcall/testing.hpp"
#include "test/actors/fixture.hpp"

#include <sstream>

namespace starts_and_stops {

using namespace fixture;
using namespace rollcall;

struct node_addresses {
  std::map<std::string, caf::actor_id, std::less<>> ids;
};

struct nodes : node_addresses, testing::cluster {
  explicit nodes(std::size_t count, const limits& chosen = {})
      : cluster{1, count, [this, chosen](caf::actor_system& sys, const cluster_options& options) {
                  const auto actor = sys.spawn<node_impl>(options);
                  sys.registry().put(ids[options.node_name] = actor.id(), actor);
                  sys.spawn<tracker_impl>(tracker_options{.name = "lobby", .limits = chosen},
                                          actor);
                }} {}
  tracker on(std::string_view name) { return *find_tracker(system(name), "lobby"); }
  cluster_node node(std::string_view name) {
    return *find_node(system(name).registry().get<node_actor>(ids.find(name)->second));
  }
  std::string missing(std::string_view name, millis limit) {
    const auto ready = wait_until_ready(on(name), node(name), limit);
    return ready ? "" : text_of(ready.error());
  }
};

TEST_CASE("a node that all peers keep out is not ready until one has room, and says so once") {
  nodes net{3, {.max_replicas = 1}};
  net.crash("c");
  net.advance(10s);
  net.start("c");
  net.advance(0s);
  CHECK(net.missing("c", 30s).find("max_replicas") != std::string::npos);
  CHECK_FALSE(net.missing("c", 30s).empty());
  std::size_t warnings = 0;
  std::istringstream trace{net.trace()};
  for (std::string line; std::getline(trace, line);)
    if (line.find("cluster_event") != std::string::npos
        && line.find("ignore the tracker") != std::string::npos)
      ++warnings;
  CHECK(warnings == 1);
  net.stop("b");
  CHECK(net.missing("c", 30s).empty());
}

TEST_CASE("a node whose clock was set back by over a day blames the clock") {
  nodes net{2};
  net.advance(10s);
  net.stop("b");
  const auto behind = GENERATE(23h, 25h);
  net.skew("b", -behind);
  net.start("b");
  net.advance(0s);
  if (behind > 24h) {
    CHECK(net.missing("b", 30s).find("correct the clocks") != std::string::npos);
    CHECK(net.trace().find("its previous run") != std::string::npos);
    net.skew("b", 0s);
  }
  CHECK(net.missing("b", behind > 24h ? 15s : 2s).empty());
  CHECK(net.trace().find("rename") == std::string::npos);
}

TEST_CASE("a node's stop returns when its peers have read its last bytes, or after a second") {
  nodes net{2};
  net.delay("a", "b", 100ms);
  net.advance(10s);
  REQUIRE(net.on("b").track_lease("room", "ada", {}, 1h));
  REQUIRE(net.on("b").sync());
  const bool hangs = GENERATE(false, true);
  const auto observer = net.on("a");
  if (hangs) net.pause("a");
  const auto began = net.now();
  REQUIRE(net.node("b").stop());
  CHECK(observer.count("room") == (hangs ? 1 : 0));
  CHECK(net.now() - began <= (hangs ? 1010ms : 250ms));
}

} // namespace starts_and_stops
