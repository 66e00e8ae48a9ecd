#include "test/sim/mesh/wide_area.hpp"

#include "test/sim/mesh/world.hpp"

#include <chrono>
#include <vector>

namespace rollcall::cluster::mesh::test {

namespace {

/// Starts the nodes at different times, so that their keepalives are not in step.
std::vector<life*> start_wide_area_nodes(world& w, std::size_t count, const link_timeouts& set) {
  std::vector<life*> nodes;
  for (std::size_t i = 0; i < count; ++i) {
    const auto name = std::string{static_cast<char>('a' + w.pick(26))} + std::to_string(i);
    nodes.push_back(&w.start(name, i, {0}, [&](options& config) {
      config.passages = true;
      config.times = failure_times{set};
    }));
    w.run(millis{w.pick(3000)});
  }
  w.run(millis{60'000 + w.pick(10'000)});
  for (auto* node : nodes) node->gaps.clear();
  return nodes;
}

/// Runs the world after a fault, and returns the first violation.
std::string check_links_return(world& w, millis grace) {
  w.run(millis{60'000});
  for (const auto* node : w.living())
    for (const auto& [peer, gap] : node->gaps)
      if (gap >= grace)
        return "absent: " + node->config.node + " had no link to " + peer + " for "
               + std::to_string(gap.count()) + " ms";
  if (!w.run_until([&] { return w.full_mesh(); }, grace))
    return "around: a link is missing\n" + w.broken + w.describe();
  return {};
}

} // namespace

std::string address_change_run(std::uint64_t seed) {
  constexpr std::size_t new_place = 100;
  const site_settings defaults;
  world w{seed};
  const auto nodes = start_wide_area_nodes(w, 2 + w.pick(4), defaults.timeouts);
  if (w.pick(2) == 0) {
    // Right after one end has sent a keepalive, the two ends notice the silence furthest apart.
    const auto& sender = *nodes[w.pick(nodes.size())];
    for (const auto ticks = sender.ticks; sender.ticks == ticks;) w.run(millis{1});
  }
  w.change_address(*nodes[w.pick(nodes.size())], new_place);
  return check_links_return(w, defaults.link_grace);
}

site_settings settings_for_distant_sites() {
  using namespace std::chrono_literals;
  site_settings result;
  result.timeouts.silence = 10s;
  result.timeouts.connect = 6s;
  result.timeouts.handshake = 15s;
  result.link_grace = 20s;
  return result;
}

std::string distant_sites_run(std::uint64_t seed, const site_settings& set) {
  world w{seed};
  w.sites = distance{{2, 3}, millis{300}, 5, seed};
  start_wide_area_nodes(w, 4, set.timeouts);
  const auto near = w.pick(2);
  const auto far = 2 + w.pick(2);
  w.cut(near, far);
  w.cut(far, near);
  return check_links_return(w, set.link_grace);
}

} // namespace rollcall::cluster::mesh::test
