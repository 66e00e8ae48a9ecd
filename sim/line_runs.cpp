#include "sim/line_runs.hpp"

#include "sim/world.hpp"

#include <chrono>
#include <string>

namespace rollcall::sim {

namespace {

using namespace std::chrono_literals;

/// Returns metadata of about that size, which packing cannot shrink.
meta random_meta(random& source, std::size_t size) {
  std::string text(size, ' ');
  for (auto& c : text) c = static_cast<char>('!' + source.below(90));
  return meta{{"text", text}};
}

bool says_behind(const world& w, int n) { return !w.machine(n).peers_behind().empty(); }

void expect_recovery(world& w, instant within) {
  if (!w.run_until(w.now() + within, [&] { return w.agreed(); }))
    throw violation("L1: the nodes do not agree after the line has recovered");
  w.run_until(w.now() + 10s);
  if (says_behind(w, 1)) throw violation("L4: a node that has caught up says that it is behind");
}

} // namespace

slow_line slow_line::drawn(std::uint64_t seed) {
  random source{seed, "line"};
  slow_line line;
  line.seed = seed;
  line.peers = source.pick({1, 1, 2, 6});
  line.shards = source.pick({1, 1, 4});
  line.kbit_per_second = source.pick<std::size_t>({64, 128, 384, 2000});
  line.round_trip = instant{source.pick({2, 20, 150, 300})};
  line.kilobytes_per_peer = 600 + source.below(400);
  return line;
}

transfer_cost join_over_slow_line(const slow_line& line, std::ostream* story) {
  constexpr std::size_t meta_size = 4000;
  auto cluster = settings::calm(line.peers + 1);
  cluster.shards = line.shards;
  cluster.weather.delay = line.round_trip / 2;
  cluster.weather.exact = true;
  cluster.no_false_downs = true;
  world w{line.seed, cluster, story};
  const int newcomer = line.peers;
  const auto presences = line.kilobytes_per_peer * 1000 / meta_size;
  random source{line.seed, "metas"};
  for (int n = 0; n < newcomer; ++n) {
    w.start(n);
    for (std::size_t i = 0; i < presences; ++i) {
      const auto data = random_meta(source, meta_size);
      w.track(n, "t" + std::to_string(i % 32), "k" + std::to_string(i), 1, &data);
    }
  }
  w.run_until(10s + instant{source.below(10'000)});

  const auto bytes_per_second = line.kbit_per_second * 125;
  const auto bytes = presences * meta_size * static_cast<std::size_t>(line.peers);
  const instant needed{bytes * 1000 / bytes_per_second};
  const auto start = w.now();
  w.limit_bandwidth(newcomer, bytes_per_second);
  w.start(newcomer);
  // The greeting, the pull and the first response are three trips that no bandwidth can shorten.
  const auto handshake = 3 * line.round_trip;
  if (!w.run_until(start + handshake + needed * 3 / 2, [&] { return w.is_ready(newcomer); }))
    throw violation("L5: the transfer takes more than 1.5 times what the line needs");
  if (w.peers_skipped(newcomer) != 0 || !w.agreed())
    throw violation("S16: a node stopped waiting for presences that were still arriving");
  const auto took = w.now() - start;
  w.run_until(w.now() + needed); // Duplicate responses would still be queued.
  const transfer_cost cost{static_cast<double>(took.count()) / static_cast<double>(needed.count()),
                           static_cast<double>(w.bytes_carried_to(newcomer))
                               / static_cast<double>(bytes)};
  if (cost.bytes > 1.2)
    throw violation("L5: the transfer takes " + std::to_string(cost.bytes) + " times its bytes");
  return cost;
}

void change_over_narrow_path(std::ostream* story) {
  world w{1, settings::calm(2), story};
  w.start_all();
  w.track(0, "t", "gone");
  w.run_until(20s);
  w.limit_packets({{0, 1}}, 1450);
  random source{1};
  const auto large = random_meta(source, 2000);
  w.track(0, "t", "large", 1, &large);
  w.untrack(0, "t", "gone");
  for (auto at = 45s; at <= 5min; at += 1s) {
    w.run_until(at);
    if (w.sees(1, "t", "gone") && !says_behind(w, 1))
      throw violation("L4: a node shows a presence that left long ago, and does not say so");
  }
  w.limit_packets({{0, 1}}, 0);
  expect_recovery(w, 15s);
}

void overload_slow_line(std::ostream* story) {
  world w{1, settings::calm(2), story};
  w.limit_bandwidth(1, 8000);
  w.start_all();
  w.track(0, "t", "busy");
  random source{1};
  // Twice the line's rate: the backlog grows by half a second each second.
  for (auto at = 20'000ms; at < 80s; at += 250ms) {
    w.run_until(at);
    const auto data = random_meta(source, 4000);
    w.update(0, "t", "busy", 1, &data);
    if (at < 30s && says_behind(w, 1)) throw violation("L4: a short queue counts as being behind");
  }
  if (!says_behind(w, 1))
    throw violation("L4: a node shows a copy that is 30 s old, and does not say so");
  expect_recovery(w, 70s);
}

} // namespace rollcall::sim
