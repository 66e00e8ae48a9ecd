#include "test/sim/mesh/slow_nodes.hpp"

#include "test/sim/mesh/wide_area.hpp"
#include "test/sim/mesh/world.hpp"

#include <numeric>

namespace rollcall::cluster::mesh::test {

namespace {

bool has_direct_mesh(world& w) {
  const auto nodes = w.living();
  const auto is_complete = [&](const life* node) {
    return node->via.empty() && node->links.size() + 1 == nodes.size();
  };
  return std::ranges::all_of(nodes, is_complete) && w.full_mesh();
}

void split_into_halves_and_heal(world& w, std::size_t nodes) {
  w.run(millis{5000});
  for (std::size_t a = 0; a < nodes; ++a)
    for (std::size_t b = 0; b < nodes; ++b)
      if ((a < nodes / 2) != (b < nodes / 2)) w.cut(a, b);
  w.run(millis{10'000 + w.pick(15'000)});
  w.close_cut_connections();
  w.heal();
  for (auto* node : w.living()) node->lost_at.clear();
}

} // namespace

std::string run_slow_cluster(std::uint64_t seed, const slow_cluster& cluster) {
  world w{seed};
  std::vector<std::size_t> seeds(cluster.seeds);
  std::iota(seeds.begin(), seeds.end(), 0);
  for (std::size_t i = 0; i < cluster.nodes; ++i) {
    const auto name = std::string{static_cast<char>('a' + w.pick(26))} + std::to_string(i);
    w.start(name, i, seeds, [](options& config) { config.passages = true; });
  }
  if (cluster.what == slow_cluster::event::heal) split_into_halves_and_heal(w, cluster.nodes);
  for (auto* node : w.living()) w.slow_down(*node, cluster.link_cost);

  // Two seeds dial each other, so a link takes up to two handshakes without any timeout.
  const auto nodes = static_cast<millis::rep>(cluster.nodes);
  const auto budget = 3 * (nodes - 1) * cluster.link_cost;
  const bool has_formed = w.run_until([&] { return has_direct_mesh(w); }, budget + millis{60'000});
  millis used{0};
  std::size_t links = 0;
  for (const auto* node : w.living()) {
    used += node->cpu->time_used();
    links += node->links.size();
  }
  if (!has_formed) return "forms: there are " + std::to_string(links / 2) + " links " + w.broken;
  for (const auto* node : w.living())
    for (const auto& [peer, gap] : node->gaps)
      if (gap >= site_settings{}.link_grace)
        return "absent: " + node->config.node + " had no link to " + peer + " for "
               + std::to_string(gap.count()) + " ms";
  if (used / nodes > budget)
    return "work: a node has used " + std::to_string((used / nodes).count()) + " ms on average";
  return {};
}

std::string slow_nodes_run(std::uint64_t seed) {
  random_stream random{seed};
  slow_cluster cluster;
  if (random.up_to(2) == 0) cluster.what = slow_cluster::event::heal;
  cluster.nodes = 6 + random.up_to(10);
  cluster.seeds = random.up_to(1) == 0 ? cluster.nodes : 1 + random.up_to(2);
  cluster.link_cost = millis{100 + random.up_to(250)};
  return run_slow_cluster(seed, cluster);
}

} // namespace rollcall::cluster::mesh::test
