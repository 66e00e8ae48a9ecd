// Devices log in on virtual nodes that are late, skewed and cut off. The latest login must win.
#include "../../0.1.0/library/check.hpp"

#include <caf/all.hpp>

#include <rollcall/service.hpp>
#include <rollcall/testing.hpp>
#include <stdexcept>

using namespace rollcall;
using namespace std::chrono_literals;

namespace {

tracker hub_on(testing::cluster& net, std::string_view node) {
  return must(find_tracker(net.system(node), "hub"));
}

void log_in(testing::cluster& net, const std::string& node, std::string& losers) {
  const auto session = [hub = hub_on(net, node), node, &losers](caf::event_based_actor* self) {
    const own_presence me{self, hub};
    me.claim("devices", "pump");
    return caf::behavior{[me, node, &losers](const replaced_msg& /*lost*/) { losers += node; }};
  };
  const auto actor = net.system(node).spawn(session);
  net.system(node).registry().put(actor.id(), actor);
  net.advance(20s);
}

std::string trace_of(std::uint64_t seed, millis jitter) {
  std::string losers;
  testing::cluster net{seed, 3, [](caf::actor_system& sys, const cluster_options& options) {
                         sys.spawn<tracker_impl>(tracker_options{.name = "hub"},
                                                 sys.spawn<node_impl>(options));
                       }};
  const auto hub = hub_on(net, "a");
  const auto start = hub.now();
  net.jitter(jitter);
  net.advance(10s);
  CHECK(hub.now() - start == 10s);
  net.skew("b", 2s);
  CHECK(hub_on(net, "b").now() - hub.now() == 2s);

  log_in(net, "a", losers);
  log_in(net, "b", losers);
  net.isolate("c");
  log_in(net, "c", losers);
  CHECK(losers == "a");
  net.heal();
  CHECK(net.run_until([&] { return losers == "ab" && hub.count("devices") == 1; }));
  net.crash("c");
  CHECK(net.run_until([&] { return hub.count("devices") == 0; }));

  bool has_thrown = false;
  try {
    net.jitter(2s);
  } catch (const std::logic_error&) {
    has_thrown = true;
  }
  CHECK(has_thrown);
  return net.trace();
}

} // namespace

int main() {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    const auto trace = trace_of(seed, 200ms);
    CHECK(trace == trace_of(seed, 200ms) && trace != trace_of(seed, 0ms));
  }
  return failures;
}
