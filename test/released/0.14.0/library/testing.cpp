// A test of three nodes on virtual time, with each kind of fault.
#include "../../0.1.0/library/check.hpp"

#include <caf/all.hpp>

#include <rollcall/rollcall.hpp>
#include <rollcall/testing.hpp>
#include <stdexcept>

using namespace rollcall;
using namespace std::chrono_literals;

namespace {

tracker lobby_on(testing::cluster& net, std::string_view node) {
  return must(find_tracker(net.system(node), "lobby"));
}

bool a_lists(testing::cluster& net, std::size_t count, millis limit = 1min) {
  return net.run_until([&] { return lobby_on(net, "a").count("room") == count; }, limit);
}

void disturb_the_network(testing::cluster& net) {
  net.isolate("c");
  CHECK(!a_lists(net, 2, 1s) && a_lists(net, 2));
  net.heal();
  CHECK(a_lists(net, 3));
  net.cut("b", "c");
  net.cut_one_way("c", "a");
  CHECK(a_lists(net, 2));
  net.heal("a", "c");
  CHECK(a_lists(net, 3));
  net.heal();
  net.advance(1min);
  net.delay("a", "b", 200ms);
  const auto before = net.now();
  CHECK(must(lobby_on(net, "a").sync()).synced.size() == 2 && net.now() - before >= 400ms);
  net.heal();
}

void disturb_the_nodes(testing::cluster& net) {
  net.pause("c");
  CHECK(a_lists(net, 2));
  net.resume("c");
  CHECK(a_lists(net, 3));
  net.crash("c");
  CHECK(!a_lists(net, 2, 1s) && a_lists(net, 2));
  net.start("c");
  CHECK(a_lists(net, 3));
  net.stop("c");
  CHECK(a_lists(net, 2, 1s));
  net.skew("c", 48h); // Its peers reject a node that is more than a day ahead.
  net.start("c");
  CHECK(!a_lists(net, 3, 10s));
}

std::string trace_of(std::uint64_t seed) {
  int starts = 0;
  const testing::cluster::node_config configure = [&](caf::actor_system_config& /*cfg*/) {
    ++starts;
  };
  const testing::cluster::node_main run = [](caf::actor_system& sys,
                                             const cluster_options& options) {
    const auto lobby =
        sys.spawn<tracker_impl>(tracker_options{.name = "lobby"}, sys.spawn<node_impl>(options));
    must(must(find_tracker(lobby)).track_lease("room", options.node_name, {}, 1h));
  };
  testing::cluster net{seed, 3, run, configure};
  CHECK(net.run_until([&] { return lobby_on(net, "a").count("room") == 3; }));
  net.advance(5s);
  disturb_the_network(net);
  disturb_the_nodes(net);
  CHECK(starts == 5);
  bool has_thrown = false;
  try {
    net.crash("z");
  } catch (const std::logic_error&) {
    has_thrown = true;
  }
  CHECK(has_thrown);
  return net.trace();
}

} // namespace

int main() {
  const auto trace = trace_of(7);
  CHECK(trace.find("seed 7") != std::string::npos && trace.find("crash c") != std::string::npos);
  CHECK(trace == trace_of(7));
  return failures;
}
