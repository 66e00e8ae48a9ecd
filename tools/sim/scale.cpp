#include "tools/sim/scale.hpp"

#include "cluster/gossip/gossip.hpp"
#include "rollcall/meta.hpp"
#include "sim/random.hpp"
#include "tools/sim/crew.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::sim {

namespace {

using namespace cluster;
using namespace std::chrono_literals;

// The schedule of the ten minutes.
constexpr instant start_over = 10s, idle_from = 30s, busy_from = 90s, stall_from = 150s,
                  split_from = 240s, link_loss = 5s, heal_at = 300s, busy_to = 540s, end_at = 600s;
constexpr instant period = 1500ms;
constexpr std::size_t stalled = 10;
constexpr instant stall_for = 12s; // shorter than down_period
constexpr double changes_per_ms = 0.1, loss = 0.01;
/// Time goes in rounds. A frame takes one or two, so what happens in a round on one node has no
/// effect on another one in the same round, and threads meet only between rounds. With many nodes
/// the frames are slower, as between distant data centres: a node then reads several of them in a
/// round, while its memory is in the cache.
constexpr instant round_of(std::size_t nodes) { return nodes > 200 ? 25ms : 5ms; }
constexpr std::size_t most_delay = 2, slots = most_delay + 1;

struct letter {
  std::uint32_t from, to;
  std::shared_ptr<const std::string> bytes;
};

/// In rounds. Constant per link, since a link keeps the order.
std::size_t delay(const letter& l) { return 1 + (l.from * 31 + l.to * 17) % most_delay; }

std::string name_of(std::size_t i) { return "n" + std::to_string(i); }
std::uint32_t place_of(std::string_view name) {
  std::uint32_t i = 0;
  std::from_chars(name.data() + 1, name.data() + name.size(), i);
  return i;
}

struct node {
  explicit node(std::uint64_t seed) : r(seed) {}
  std::string name;
  std::unique_ptr<gossip> machine;
  random r;
  std::vector<std::vector<letter>> inbox = std::vector<std::vector<letter>>(slots);
  instant next_tick{0};
  std::optional<instant> wake_at;
  bool more = false, running = false;
  std::uint64_t keys = 0, live_from = 0; ///< keys [live_from, keys) are tracked
  std::uint64_t bytes = 0, frames = 0, false_downs = 0;
  std::vector<float> latencies;
};

class cluster_of {
public:
  cluster_of(std::size_t n, std::uint64_t seed, unsigned threads, instant one_round, double lost)
      : threads_(threads), one_round_(one_round), loss_(lost), r_(seed) {
    options_.limits.max_replicas = std::max<std::size_t>(options_.limits.max_replicas, n + 1);
    for (std::size_t i = 0; i < n; ++i) {
      nodes_.emplace_back(std::make_unique<node>(seed * 1'000'003 + i));
      nodes_.back()->name = name_of(i);
    }
    due_.assign(n, instant::max());
    out_.resize(n);
    for (auto& x : mail_) x.assign(n, 0);
  }

  scale_result run();
  std::optional<quiet_costs> run_quiet();

private:
  bool stands(std::size_t i) const {
    return i < stalled && nodes_.size() > 2 * stalled && now_ >= stall_from
           && now_ < stall_from + stall_for;
  }
  bool split() const { return now_ >= split_from && now_ < heal_at; }
  bool same_side(std::size_t a, std::size_t b) const {
    return (a < nodes_.size() / 2) == (b < nodes_.size() / 2);
  }
  /// Called down although it was never silent.
  bool may_be_down(std::size_t a, std::size_t b) const {
    return !same_side(a, b) && now_ >= split_from && now_ < heal_at + 60s;
  }

  std::uint64_t wall_us() const;
  /// Where the mail is that arrives after so many rounds.
  std::size_t slot_in(std::size_t rounds) const {
    return (static_cast<std::size_t>(now_ / one_round_) + rounds) % slots;
  }
  void find_busy();
  void turn(std::size_t i);
  void start(std::size_t i);
  void start_due();
  /// Runs rounds in this thread. Returns the milliseconds until `done`, or nothing after `limit`.
  std::optional<double> run_for(instant limit, const std::function<bool()>& done = {});
  void change();
  /// There are as many rooms as nodes, each with some presences of several nodes.
  std::string room_of(std::size_t owner, std::uint64_t key) const {
    return "room " + std::to_string((owner + key) % nodes_.size());
  }
  void links();
  void step(std::size_t i, const event& e);
  void pass_on();
  std::uint64_t sum(std::uint64_t node::*what) const {
    std::uint64_t all = 0;
    for (auto& n : nodes_) all += (*n).*what;
    return all;
  }
  bool all_know(const std::vector<crdt::clock_value>& clocks);
  bool all_equal() const;

  unsigned threads_;
  instant one_round_;
  double loss_;
  random r_;
  tracker_options options_;
  std::vector<std::unique_ptr<node>> nodes_;
  // Stored outside of the nodes: most nodes are idle in most rounds, and finding that out
  // must not cost a cache miss per node.
  std::vector<instant> due_; ///< the next tick or timer
  std::array<std::vector<std::uint8_t>, slots> mail_;
  std::vector<std::vector<letter>> out_; ///< sent in this round, by sender
  std::vector<std::uint32_t> busy_;      ///< nodes that are not idle in it
  instant now_{0};
  std::size_t started_ = 0;
  double changes_due_ = 0;
  std::size_t known_to_ = 0; ///< the first node that all_know has not checked
};

std::uint64_t cluster_of::wall_us() const {
  constexpr std::uint64_t at_start = 1'700'000'000'000'000;
  return at_start + static_cast<std::uint64_t>(now_.count()) * 1000;
}

void cluster_of::start(std::size_t i) {
  auto& n = *nodes_[i];
  n.next_tick = now_ + instant{static_cast<std::int64_t>(n.r.below(1500))};
  n.machine = std::make_unique<gossip>(replica_id{n.name, {1'000 + i, i}}, options_, now_,
                                       n.next_tick, wall_us());
  n.running = true;
  for (std::size_t k = 0; k < i; ++k) {
    step(i, link_up{nodes_[k]->name});
    step(k, link_up{n.name});
  }
}

void cluster_of::start_due() {
  while (started_ < nodes_.size()
         && now_ >= instant{static_cast<std::int64_t>(started_) * start_over.count()
                            / static_cast<std::int64_t>(nodes_.size())})
    start(started_++);
}

void cluster_of::step(std::size_t i, const event& e) {
  auto& n = *nodes_[i];
  auto did = n.machine->step(e, now_);
  n.more = did.more;
  n.wake_at = did.wake_at;
  for (auto& f : did.frames)
    for (auto& to : f.to) {
      n.bytes += f.bytes->size();
      ++n.frames;
      if (n.r.chance(loss_)) continue;
      out_[i].push_back({static_cast<std::uint32_t>(i), place_of(to), f.bytes});
    }
  for (auto& x : did.events)
    if (x.what == tracker_event_kind::replica_down && !may_be_down(i, place_of(x.whose.name)))
      ++n.false_downs;
  // The key of a sampled join contains its time.
  for (auto& r : did.reports)
    for (auto& c : r.changes) {
      if (!c.join || r.whose.name == n.name || now_ >= split_from) continue;
      const auto p = n.machine->state().table().view(c.what);
      if (p.topic() == "sample")
        n.latencies.push_back(static_cast<float>(now_.count())
                              - std::strtof(std::string{p.key()}.c_str(), nullptr));
    }
  n.machine->take_back(std::move(did));
  due_[i] = n.more ? now_ : std::min(n.next_tick, n.wake_at.value_or(instant::max()));
}

void cluster_of::find_busy() {
  busy_.clear();
  const auto& mail = mail_[slot_in(0)];
  for (std::size_t i = 0; i < nodes_.size(); ++i)
    if (mail[i] != 0 || due_[i] <= now_) busy_.push_back(static_cast<std::uint32_t>(i));
}

void cluster_of::turn(std::size_t i) {
  auto& n = *nodes_[i];
  if (!n.running || stands(i)) return; // frames wait in its inbox
  const auto slot = slot_in(0);
  auto& inbox = n.inbox[slot];
  for (std::size_t k = 0; k < inbox.size(); ++k) {
    // Frames come from the memory of other nodes, so their bytes are in no cache.
    if (k + 8 < inbox.size()) __builtin_prefetch(inbox[k + 8].bytes.get());
    if (k + 4 < inbox.size()) __builtin_prefetch(inbox[k + 4].bytes->data());
    const auto& l = inbox[k];
    if (!split() || same_side(l.from, l.to)) step(i, frame_in{*l.bytes});
  }
  inbox.clear();
  mail_[slot][i] = 0;
  while (n.more) step(i, proceed{});
  if (now_ >= n.next_tick) {
    n.next_tick = std::max(n.next_tick + period, now_);
    step(i, tick{wall_us()});
  }
  if (n.wake_at && *n.wake_at <= now_) step(i, timer_due{});
}

/// A random node tracks a key, or untracks its oldest one.
void cluster_of::change() {
  const auto at = static_cast<std::size_t>(r_.below(nodes_.size()));
  auto& n = *nodes_[at];
  if (!n.running || stands(at)) return;
  static const rollcall::meta meta{{"name", "somebody"}, {"status", "online"}};
  if (n.keys - n.live_from < 10 || r_.chance(.5)) {
    const bool sampled = !split() && now_ < split_from && r_.chance(.02);
    const auto key = std::to_string(sampled ? static_cast<std::uint64_t>(now_.count()) : n.keys);
    step(at, op_track{sampled ? "sample" : room_of(at, n.keys), key, 1, meta.bytes()});
    if (!sampled) ++n.keys;
  } else {
    const auto key = n.live_from++;
    step(at, op_untrack{room_of(at, key), std::to_string(key), 1});
  }
}

void cluster_of::links() {
  const bool lost = now_ == split_from + link_loss;
  if (!lost && now_ != heal_at) return;
  for (std::size_t a = 0; a < nodes_.size(); ++a)
    for (std::size_t b = 0; b < nodes_.size(); ++b)
      if (!same_side(a, b))
        lost ? step(a, link_down{nodes_[b]->name}) : step(a, link_up{nodes_[b]->name});
}

/// Moves frames of this round to the inboxes, in order of the sender, so that the result
/// does not depend on threads.
void cluster_of::pass_on() {
  for (auto& out : out_) {
    for (auto& l : out) {
      const auto slot = slot_in(delay(l));
      mail_[slot][l.to] = 1;
      nodes_[l.to]->inbox[slot].push_back(std::move(l));
    }
    out.clear();
  }
}

bool cluster_of::all_know(const std::vector<crdt::clock_value>& clocks) {
  for (; known_to_ < nodes_.size(); ++known_to_) {
    const auto& st = nodes_[known_to_]->machine->state();
    for (std::size_t k = 0; k < nodes_.size(); ++k)
      if (k != known_to_ && st.prefix(nodes_[k]->machine->self()) < clocks[k]) return false;
  }
  return true;
}

bool cluster_of::all_equal() const {
  for (auto& n : nodes_)
    for (auto& m : nodes_) {
      if (n == m) continue;
      const auto& mine = n->machine->state();
      const auto& its = m->machine->state();
      if (mine.prefix(its.self()) != its.clock()
          || mine.audit_sum(its.self()) != its.audit_sum(its.self()))
        return false;
    }
  return true;
}

scale_result cluster_of::run() {
  const auto began = std::chrono::steady_clock::now();
  scale_result result;
  result.nodes = nodes_.size();
  crew threads{threads_ - 1, [this](std::size_t i) { turn(busy_[i]); }};
  const double n = static_cast<double>(nodes_.size());
  const double changes_a_round = changes_per_ms * static_cast<double>(one_round_.count());
  std::uint64_t bytes_before = 0, frames_before = 0;
  std::vector<crdt::clock_value> at_healing;
  bool healed = false;
  for (; now_ < end_at; now_ += one_round_) {
    start_due();
    links();
    if (now_ >= busy_from && now_ < busy_to)
      for (changes_due_ += changes_a_round; changes_due_ >= 1; changes_due_ -= 1) change();
    find_busy();
    threads.run(busy_.size());
    pass_on();

    const auto per_node_s = [&](std::uint64_t all, std::uint64_t before, instant from) {
      return static_cast<double>(all - before) / n
             / std::chrono::duration<double>(now_ - from).count();
    };
    if (now_ == idle_from || now_ == busy_from) {
      if (now_ == busy_from) {
        result.idle_bytes_per_node_s = per_node_s(sum(&node::bytes), bytes_before, idle_from);
        result.idle_frames_per_node_s = per_node_s(sum(&node::frames), frames_before, idle_from);
      }
      bytes_before = sum(&node::bytes);
      frames_before = sum(&node::frames);
    }
    if (now_ == stall_from)
      result.busy_bytes_per_node_s = per_node_s(sum(&node::bytes), bytes_before, busy_from);
    if (now_ == heal_at)
      for (auto& x : nodes_) at_healing.push_back(x->machine->state().clock());
    if (now_ >= heal_at && !healed && now_.count() % 50 == 0 && all_know(at_healing)) {
      healed = true;
      result.agreed_after_periods =
          static_cast<double>((now_ - heal_at).count()) / static_cast<double>(period.count());
    }
    if (now_.count() % 30'000 == 0)
      std::fprintf(stderr, "%lld of %lld virtual seconds\n",
                   static_cast<long long>(now_.count() / 1000),
                   static_cast<long long>(end_at.count() / 1000));
  }
  result.agreed = healed && all_equal();
  result.false_downs = sum(&node::false_downs);
  std::vector<float> all;
  for (auto& x : nodes_) all.insert(all.end(), x->latencies.begin(), x->latencies.end());
  std::sort(all.begin(), all.end());
  if (!all.empty()) {
    result.join_p50_ms = all[all.size() / 2];
    result.join_p99_ms = all[all.size() * 99 / 100];
  }
  result.wall_s = std::chrono::duration<double>(std::chrono::steady_clock::now() - began).count();
  return result;
}

std::optional<double> cluster_of::run_for(instant limit, const std::function<bool()>& done) {
  for (const auto from = now_; now_ < from + limit; now_ += one_round_) {
    start_due();
    find_busy();
    for (const auto i : busy_) turn(i);
    pass_on();
    if (done && done()) return static_cast<double>((now_ - from).count());
  }
  return std::nullopt;
}

std::optional<quiet_costs> cluster_of::run_quiet() {
  constexpr auto heartbeat = 9s; // of an idle shard
  const auto peers = nodes_.size() - 1;
  quiet_costs costs;
  run_for(start_over + heartbeat);
  const auto before = sum(&node::bytes);
  run_for(heartbeat);
  costs.idle_bytes_per_node_s = static_cast<double>(sum(&node::bytes) - before)
                                / static_cast<double>(nodes_.size() * heartbeat.count());

  const rollcall::meta meta{{"name", "somebody"}, {"status", "online"}};
  std::array<double, 21> joins{};
  for (auto& took : joins) {
    for (auto& x : nodes_) x->latencies.clear();
    step(r_.below(nodes_.size()),
         op_track{"sample", std::to_string(now_.count()), 1, meta.bytes()});
    const auto seen = run_for(period, [&] {
      return std::ranges::count_if(nodes_, [](auto& x) { return x->latencies.empty(); }) == 1;
    });
    if (!seen) return std::nullopt;
    took = *seen;
    run_for(100ms);
  }
  std::ranges::sort(joins);
  costs.join_ms = joins[joins.size() / 2];

  if (sum(&node::false_downs) != 0) return std::nullopt;
  nodes_.back()->running = false;
  run_for(slots * one_round_); // Its last frames arrive before its links close.
  for (std::size_t i = 0; i < peers; ++i) step(i, link_down{nodes_.back()->name});
  // This counter takes every report outside of the partition, so also those of the crash.
  const auto noticed = run_for(60s, [&] { return sum(&node::false_downs) == peers; });
  if (!noticed) return std::nullopt;
  costs.crash_ms = *noticed;
  return costs;
}

} // namespace

scale_result run_scale(std::size_t nodes, std::uint64_t seed, unsigned threads) {
  return cluster_of{nodes, seed, threads, round_of(nodes), loss}.run();
}

std::optional<quiet_costs> measure_quiet_cluster(std::size_t nodes) {
  return cluster_of{nodes, 1, 1, 1ms, 0}.run_quiet();
}

std::string to_json(const scale_result& x) {
  char text[640];
  std::snprintf(text, sizeof text,
                "{\"nodes\":%zu,\"idle_bytes_per_node_s\":%.1f,\"idle_frames_per_node_s\":%.2f,"
                "\"busy_bytes_per_node_s\":%.1f,\"join_p50_ms\":%.1f,\"join_p99_ms\":%.1f,"
                "\"false_downs\":%llu,\"agreed\":%s,\"agreed_after_periods\":%.2f,\"wall_s\":%.1f}",
                x.nodes, x.idle_bytes_per_node_s, x.idle_frames_per_node_s, x.busy_bytes_per_node_s,
                x.join_p50_ms, x.join_p99_ms, static_cast<unsigned long long>(x.false_downs),
                x.agreed ? "true" : "false", x.agreed_after_periods, x.wall_s);
  return text;
}

} // namespace rollcall::sim
