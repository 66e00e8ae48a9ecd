#include "test/sim/scenarios/line_runs.hpp"

#include "sim/bottleneck.hpp"
#include "sim/world.hpp"

#include <algorithm>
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

/// Returns what plain TCP connections need for that many bytes from each peer. Losses are random,
/// so this is the mean of several runs.
instant needed_time(const line_size& size, const slow_line& line, std::size_t bytes_each) {
  constexpr int runs = 8;
  random seeds{line.seed, "plain"};
  instant sum{0};
  for (int i = 0; i < runs; ++i)
    sum += plain_transfer_time(size, line.peers, bytes_each, seeds.next());
  return sum / runs;
}

/// n0 changes a presence of 4,000 bytes at that interval, and `check` is called after each change.
template <class Check>
void keep_changing(world& w, instant interval, instant duration, Check check) {
  random source{1};
  for (const auto end = w.now() + duration; w.now() < end;) {
    const auto data = random_meta(source, 4000);
    w.update(0, "t", "busy", 1, &data);
    w.run_until(w.now() + interval);
    check();
  }
}

/// Changes come at twice the rate of the line, so the backlog grows by half a second each second.
void expect_backlog(world& w) {
  keep_changing(w, 250ms, 10s, [&] {
    if (says_behind(w, 1)) throw violation("L4: a short queue counts as being behind");
  });
  keep_changing(w, 250ms, 50s, [] {});
  if (!says_behind(w, 1))
    throw violation("L4: a node shows a copy that is 30 s old, and does not say so");
  expect_recovery(w, 70s);
}

void start_behind_slow_line(world& w) {
  w.limit_bandwidth(1, 8000);
  w.start_all();
  w.track(0, "t", "busy");
  w.run_until(20s);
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
  line.buffer_time = instant{source.pick({100, 400, 2000})};
  line.loss_percent = source.pick({0, 0, 1, 5});
  line.links_time_out = source.below(2) == 0;
  return line;
}

transfer_cost join_over_slow_line(const slow_line& line, std::ostream* story) {
  constexpr std::size_t meta_size = 4000;
  auto cluster = settings::calm(line.peers + 1);
  cluster.shards = line.shards;
  cluster.weather.delay = line.round_trip / 2;
  cluster.weather.exact = true;
  cluster.no_false_downs = !line.starves_connections() && !line.links_time_out;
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
  const auto buffer = bytes_per_second * static_cast<std::size_t>(line.buffer_time.count()) / 1000;
  const line_size size{bytes_per_second, std::max(buffer, line_size{}.buffer_bytes),
                       line.round_trip, line.loss_percent / 100.0};
  const auto needed = needed_time(size, line, presences * meta_size);
  const auto start = w.now();
  w.limit_line(newcomer, size);
  w.start(newcomer);
  if (line.links_time_out) w.time_out_links(newcomer);
  // The greeting, the pull and the first response are three trips that no bandwidth can shorten.
  const auto handshake = 3 * line.round_trip;
  const transfer_cost limit{1.5, line.starves_connections() && line.shards > 1 ? 1.4 : 1.2};
  const auto deadline =
      start + handshake + std::chrono::duration_cast<instant>(needed * limit.time);
  if (!w.run_until(deadline, [&] { return w.is_ready(newcomer) && w.agreed(); }))
    throw violation("L5: the transfer takes much longer than the line needs");
  if (w.peers_skipped(newcomer) != 0)
    throw violation("S16: a node stopped waiting for presences that were still arriving");
  const auto took = w.now() - start - handshake;
  w.run_until(w.now() + needed); // Duplicate responses would still be queued.
  const transfer_cost cost{static_cast<double>(took.count()) / static_cast<double>(needed.count()),
                           static_cast<double>(w.bytes_carried_to(newcomer))
                               / static_cast<double>(bytes)};
  if (cost.bytes > limit.bytes)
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
  start_behind_slow_line(w);
  expect_backlog(w);
}

void set_clocks_on_slow_line(std::ostream* story) {
  world w{1, settings::calm(2), story};
  start_behind_slow_line(w);
  const auto expect_current = [&] {
    if (says_behind(w, 1)) throw violation("L4: a step of a wall clock counts as being behind");
  };
  // With a change each second the link is always receiving. With one each minute it is mostly idle.
  for (const instant interval : {1s, 60s})
    for (const int node : {0, 1})
      for (const std::chrono::microseconds step : {30s, -30s, 3600s, -3600s}) {
        keep_changing(w, interval, 3 * interval, expect_current);
        w.step_wall_clock(node, step.count());
        keep_changing(w, 1s, 5s, expect_current);
      }
  expect_backlog(w);
}

} // namespace rollcall::sim
