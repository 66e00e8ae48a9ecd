#include "test/sim/mesh/narrow_paths.hpp"

#include "test/sim/mesh/world.hpp"

#include <algorithm>
#include <chrono>
#include <vector>

namespace rollcall::cluster::mesh::test {

std::string narrow_path_run(std::uint64_t seed) {
  using namespace std::chrono_literals;
  world w{seed};
  std::vector<life*> nodes(3 + w.pick(3));
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    const auto name = std::string{static_cast<char>('a' + w.pick(26))} + std::to_string(i);
    nodes[i] = &w.start(name, i, {0}, [](options& config) { config.passages = true; });
  }
  w.run(10s + millis{w.pick(30'000)});
  auto& one = *nodes[0];
  auto& other = *nodes[1];
  const auto fail = [&](const std::string& what) { return what + "\n" + w.broken + w.describe(); };
  const auto is_relayed = [&] {
    return one.via.contains(other.config.node) && other.via.contains(one.config.node);
  };

  w.drop_large_packets(one.place, other.place);
  if (!w.run_until(is_relayed, 30s)) return fail("relayed: the link stays on a failing path");
  w.run(2 * one.config.times.pause_report);
  const auto names_the_cause = [](const life& node) {
    return std::any_of(node.warnings.begin(), node.warnings.end(),
                       [](const std::string& text) { return text.contains("MTU"); });
  };
  if (!names_the_cause(one) && !names_the_cause(other)) return fail("silent: there is no warning");

  // The retries are 0.5, 1, 2 and 4 minutes apart. Each ends a relayed link and a direct one.
  constexpr std::size_t max_downs = 12;
  const auto downs_before = one.downs.size();
  w.run(10min);
  if (const auto downs = one.downs.size() - downs_before; downs > max_downs)
    return fail("flapping: " + std::to_string(downs) + " links have ended in ten minutes");

  w.carry_large_packets();
  const auto is_direct = [&] { return w.full_mesh() && one.via.empty() && other.via.empty(); };
  w.run(20s);
  if (!w.run_until(is_direct, 17min)) return fail("direct: the link is still relayed");
  return {};
}

} // namespace rollcall::cluster::mesh::test
