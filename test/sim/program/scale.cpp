#include "test/sim/program/scale.hpp"

#include "cluster/gossip/gossip.hpp"
#include "rollcall/meta.hpp"
#include "sim/random.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <cstdio>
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
constexpr instant start_over = 10s, busy_from = 90s, stall_from = 150s, split_from = 240s,
                  link_loss = 5s, heal_at = 300s, busy_to = 540s, end_at = 600s;
constexpr instant period = 1500ms;
constexpr std::size_t stalled = 10;
constexpr instant stall_for = 12s; // shorter than down_period
constexpr double changes_per_ms = 0.1, loss = 0.01;
/// Time goes in rounds, and a frame takes one or two. With many nodes the frames are slower, as
/// between distant data centres: a node then reads several of them in a round, while its memory is
/// in the cache.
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
  std::uint64_t bytes = 0, false_downs = 0, remote_joins = 0;
};

class cluster_of {
public:
  cluster_of(std::size_t n, std::uint64_t seed, instant one_round, double lost)
      : one_round_(one_round), loss_(lost), r_(seed) {
    options_.limits.max_replicas = std::max<std::size_t>(options_.limits.max_replicas, n + 1);
    for (std::size_t i = 0; i < n; ++i) {
      nodes_.emplace_back(std::make_unique<node>(seed * 1'000'003 + i));
      nodes_.back()->name = name_of(i);
    }
    due_.assign(n, instant::max());
    for (auto& x : mail_) x.assign(n, 0);
  }

  std::string run();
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
  void run_round();
  void turn(std::size_t i);
  void start(std::size_t i);
  void start_due();
  /// Runs rounds. Returns the milliseconds until `done`, or nothing after `limit`.
  std::optional<double> run_for(instant limit, const std::function<bool()>& done = {});
  void change();
  /// There are as many rooms as nodes, each with some presences of several nodes.
  std::string room_of(std::size_t owner, std::uint64_t key) const {
    return "room " + std::to_string((owner + key) % nodes_.size());
  }
  void links();
  void step(std::size_t i, const event& e);
  std::uint64_t sum(std::uint64_t node::*what) const {
    std::uint64_t all = 0;
    for (auto& n : nodes_) all += (*n).*what;
    return all;
  }
  bool all_equal() const;

  instant one_round_;
  double loss_;
  random r_;
  tracker_options options_;
  std::vector<std::unique_ptr<node>> nodes_;
  // Stored outside of the nodes: most nodes are idle in most rounds, and finding that out
  // must not cost a cache miss per node.
  std::vector<instant> due_; ///< the next tick or timer
  std::array<std::vector<std::uint8_t>, slots> mail_;
  instant now_{0};
  std::size_t started_ = 0;
  double changes_due_ = 0;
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
      if (n.r.chance(loss_)) continue;
      letter l{static_cast<std::uint32_t>(i), place_of(to), f.bytes};
      const auto slot = slot_in(delay(l));
      mail_[slot][l.to] = 1;
      nodes_[l.to]->inbox[slot].push_back(std::move(l));
    }
  for (auto& x : did.events)
    if (x.what == tracker_event_kind::replica_down && !may_be_down(i, place_of(x.whose.name)))
      ++n.false_downs;
  for (auto& r : did.reports)
    for (auto& c : r.changes) n.remote_joins += c.join && r.whose.name != n.name;
  n.machine->take_back(std::move(did));
  due_[i] = n.more ? now_ : std::min(n.next_tick, n.wake_at.value_or(instant::max()));
}

void cluster_of::run_round() {
  const auto& mail = mail_[slot_in(0)];
  for (std::size_t i = 0; i < nodes_.size(); ++i)
    if (mail[i] != 0 || due_[i] <= now_) turn(i);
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
    const auto key = n.keys++;
    step(at, op_track{room_of(at, key), std::to_string(key), 1, meta.bytes()});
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

std::string cluster_of::run() {
  const double changes_a_round = changes_per_ms * static_cast<double>(one_round_.count());
  for (; now_ < end_at; now_ += one_round_) {
    start_due();
    links();
    if (now_ >= busy_from && now_ < busy_to)
      for (changes_due_ += changes_a_round; changes_due_ >= 1; changes_due_ -= 1) change();
    run_round();
    if (now_.count() % 30'000 == 0)
      std::fprintf(stderr, "%lld of %lld virtual seconds\n",
                   static_cast<long long>(now_.count() / 1000),
                   static_cast<long long>(end_at.count() / 1000));
  }
  if (sum(&node::false_downs) != 0) return "a node has reported a live peer as down";
  return all_equal() ? "" : "the nodes do not agree";
}

std::optional<double> cluster_of::run_for(instant limit, const std::function<bool()>& done) {
  for (const auto from = now_; now_ < from + limit; now_ += one_round_) {
    start_due();
    run_round();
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
    const auto wanted = sum(&node::remote_joins) + peers;
    step(r_.below(nodes_.size()),
         op_track{"sample", std::to_string(now_.count()), 1, meta.bytes()});
    const auto seen = run_for(period, [&] { return sum(&node::remote_joins) == wanted; });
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

std::string run_scale(std::size_t nodes, std::uint64_t seed) {
  return cluster_of{nodes, seed, round_of(nodes), loss}.run();
}

std::optional<quiet_costs> measure_quiet_cluster(std::size_t nodes) {
  return cluster_of{nodes, 1, 1ms, 0}.run_quiet();
}

} // namespace rollcall::sim
