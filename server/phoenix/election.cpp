#include "phoenix/election.hpp"

#include "phoenix/limits.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::phoenix {

namespace {

constexpr std::size_t max_predecessors = 64;
/// By default, Phoenix itself removes a silent replica after this time.
constexpr instant predecessor_retention = std::chrono::minutes{20};
/// The lowest term. A bridge that returns from isolation must not displace the one that has served
/// the cluster meanwhile.
constexpr std::int64_t isolated_term = 1;
/// Steps are normally 100 ms apart. In a longer pause the bridge was busy, for example with a large
/// state, and could not try to reach a node.
constexpr instant longest_step{250};
/// How long the name of a lost Erlang node is kept. A takeover needs less time, and each dial of an
/// obsolete name can delay it.
constexpr instant node_retention = std::chrono::minutes{1};

/// Removes the element with the lowest value if `table` has more than `capacity` elements.
template <class Map>
void evict_oldest(Map& table, std::size_t capacity) {
  if (table.size() <= capacity) return;
  table.erase(std::min_element(table.begin(), table.end(),
                               [](const auto& a, const auto& b) { return a.second < b.second; }));
}

std::vector<std::string> names_in(const std::map<std::string, instant>& table) {
  std::vector<std::string> all;
  all.reserve(table.size());
  for (const auto& [name, seen] : table) all.push_back(name);
  return all;
}

bool stays(const bridge_entry& x) { return x.phase != bridge_phase::leaving; }

/// Two bridges that work for different Erlang clusters are not compared.
bool outreaches(const bridge_entry& a, const bridge_entry& b) {
  if (a.reached <= b.reached) return false;
  return b.reached == 0
         || std::any_of(a.erlang_nodes.begin(), a.erlang_nodes.end(),
                        [&](const auto& x) { return b.erlang_nodes.contains(x); });
}

const bridge_entry* find_leader(const std::vector<bridge_entry>& bridges) {
  const bridge_entry* leader = nullptr;
  for (const auto& x : bridges)
    if (stays(x) && x.term > (leader == nullptr ? 0 : leader->term)) leader = &x;
  return leader;
}

/// Returns the oldest of the bridges that could replace `leader` and reach the most Erlang nodes.
const bridge_entry* find_candidate(const std::vector<bridge_entry>& bridges,
                                   const bridge_entry* leader) {
  const bridge_entry* best = nullptr;
  for (const auto& x : bridges)
    if (stays(x) && (leader == nullptr || outreaches(x, *leader))
        && (best == nullptr || outreaches(x, *best)))
      best = &x;
  return best;
}

} // namespace

election::election(std::int64_t id, std::string erlang_name, timeouts times)
    : timeouts_(times), own_{id, {std::move(erlang_name), 0}}, highest_term_(isolated_term) {}

bool election::step(entries bridges, const bridge_status& status, instant now) {
  for (const auto& entry : bridges) remember(entry, now);
  std::erase_if(predecessors_,
                [&](const auto& x) { return now - x.second > predecessor_retention; });
  update_own_entry(bridges, status, now);
  // The published entry lags behind, and is missing while its lease is being replaced.
  const auto published =
      std::find_if(bridges.begin(), bridges.end(), [&](const auto& x) { return x.id == own_.id; });
  if (published != bridges.end())
    *published = own_;
  else if (own_.term != 0)
    bridges.push_back(own_);
  compare_reach(bridges, now);

  if (status.caught_up && !status.stopping)
    own_.term = next_term(bridges, now);
  else if (!awaits_successor(bridges, status, now))
    own_.term = 0;
  limit_term(status, now);
  if (own_.term != 0) return true;
  handover_.reset();
  if (stays(own_)) own_.phase = bridge_phase::waiting;
  return false;
}

void election::remember(const bridge_entry& entry, instant now) {
  if (entry.term == 0) return;
  highest_term_ = std::max(highest_term_, entry.term);
  for (const auto& node : entry.erlang_nodes) {
    erlang_nodes_[node] = now;
    evict_oldest(erlang_nodes_, limit::nodes);
  }
  // Old names are better than none, so they expire only while a bridge is working.
  if (entry.phase == bridge_phase::in_sync)
    std::erase_if(erlang_nodes_, [&](const auto& x) { return now - x.second > node_retention; });
  if (entry.in_phoenix.vsn == 0 || entry.in_phoenix.name == own_.in_phoenix.name) return;
  predecessors_[entry.in_phoenix.name] = now;
  evict_oldest(predecessors_, max_predecessors);
}

/// When an Erlang node starts or fails, one bridge always notices that before the other.
void election::compare_reach(const entries& bridges, instant now) {
  const auto is_better = [&](const bridge_entry& x) { return outreaches(x, own_); };
  outreached_ = std::any_of(bridges.begin(), bridges.end(),
                            [&](const auto& x) { return stays(x) && is_better(x); });
  outreached_for_ += std::min(now - std::exchange(last_step_, now), longest_step);
  if (std::none_of(bridges.begin(), bridges.end(), is_better)) outreached_for_ = {};
  own_.failing = outreached_for_ >= timeouts_.detection;
}

std::int64_t election::next_term(const entries& bridges, instant now) {
  const auto lead_with = [&](std::int64_t next) {
    handover_.reset();
    return next;
  };
  const auto* leader = find_leader(bridges);
  if (leader != nullptr && leader->id == own_.id) {
    const bool has_recovered = own_.term == isolated_term && now - cut_off_at_ > timeouts_.progress;
    return lead_with(has_recovered ? highest_term_ + 1 : own_.term);
  }
  const auto* candidate = find_candidate(bridges, leader);
  if (candidate != nullptr && candidate->id == own_.id && (leader == nullptr || leader->failing))
    return lead_with(highest_term_ + 1);
  if (own_.term == 0 || leader == nullptr || !can_overlap_with(*leader)) return 0;
  const bool stalled = handover_has_stalled(*leader, now);
  // After a partition, the leader's entry is out of date, and its links return one by one.
  if (is_replaced_by(*leader) && handover_ && now - handover_->start >= timeouts_.detection)
    return 0;
  if (!stalled) return own_.term;
  return own_.phase == bridge_phase::in_sync && !outreached_ ? lead_with(highest_term_ + 1) : 0;
}

/// A standby that has lost both the leader and Erlang is probably cut off itself, even if it still
/// reaches the rollcall nodes on its own host.
void election::limit_term(const bridge_status& status, instant now) {
  has_served_ = own_.term != 0 && (has_served_ || own_.phase == bridge_phase::in_sync);
  if (!status.isolated && (has_served_ || status.reached != 0 || predecessors_.empty())) return;
  own_.term = std::min(own_.term, isolated_term);
  cut_off_at_ = now;
}

/// Returns true while a bridge that is stopping has a reason to stay active.
bool election::awaits_successor(const entries& bridges, const bridge_status& status, instant now) {
  const auto* leader = find_leader(bridges);
  const bool is_settled = leader != nullptr && leader->phase == bridge_phase::in_sync;
  entries able;
  for (const auto& x : bridges) {
    const bool reaches_none = x.reached == 0;
    const bool is_at_its_best =
        reaches_none || x.phase == bridge_phase::in_sync || (is_settled && !outreaches(x, *leader));
    if (is_at_its_best && x.failing && outreaches(own_, x)) continue;
    if (!reaches_none || !status.linked_nodes.empty()) able.push_back(x);
  }
  const auto* successor = find_leader(able);
  if (successor == nullptr) successor = find_candidate(able, nullptr);
  return successor != nullptr && can_overlap_with(*successor) && !is_replaced_by(*successor)
         && !handover_has_stalled(*successor, now);
}

/// Erlang accepts one connection per name, so a successor with our name cannot start before we
/// stop.
bool election::can_overlap_with(const bridge_entry& successor) const {
  return successor.in_phoenix.name != own_.in_phoenix.name;
}

bool election::is_replaced_by(const bridge_entry& successor) const {
  return successor.phase == bridge_phase::in_sync && !outreaches(own_, successor);
}

/// The first call starts the handover.
bool election::handover_has_stalled(const bridge_entry& successor, instant now) {
  if (!handover_) handover_ = handover{now, now, successor.progress};
  if (std::exchange(handover_->progress, successor.progress) != successor.progress)
    handover_->last_progress = now;
  if (own_.reached != 0 || successor.reached != 0) handover_->reached_tracker = true;
  return now - handover_->last_progress
         >= (handover_->reached_tracker ? timeouts_.progress : timeouts_.detection);
}

void election::update_own_entry(const entries& bridges, const bridge_status& status, instant now) {
  const auto& linked = status.linked_nodes;
  own_.in_phoenix.vsn = status.vsn;
  const auto before = std::exchange(also_active_, {});
  for (const auto& x : bridges)
    if (x.id != own_.id && x.term != 0) also_active_.insert(x.id);
  // Another bridge stops on our word, so that word must be newer than any change around us.
  const bool changed =
      std::exchange(own_.reached, status.reached) != status.reached
      || !std::includes(before.begin(), before.end(), also_active_.begin(), also_active_.end());
  if (status.stopping)
    own_.phase = bridge_phase::leaving;
  else if (changed || status.reached == 0)
    own_.phase = bridge_phase::waiting;
  else if (status.in_sync)
    own_.phase = bridge_phase::in_sync;
  // Only a new maximum counts, because users who come and go are no progress.
  const bool takes_over =
      own_.term != 0 && own_.phase == bridge_phase::waiting && !also_active_.empty();
  own_.progress = takes_over ? std::max(own_.progress, status.progress) : 0;
  // If the fault is on our side, the links fail one by one, and the standby needs all the names.
  auto& published = own_.erlang_nodes;
  if (!std::includes(published.begin(), published.end(), linked.begin(), linked.end())
      || (!linked.empty() && now - fully_linked_ > node_retention))
    published = linked;
  if (published == linked) fully_linked_ = now;
}

std::vector<std::string> election::predecessors() const {
  return handover_ ? std::vector<std::string>{} : names_in(predecessors_);
}

std::vector<std::string> election::erlang_nodes() const { return names_in(erlang_nodes_); }

} // namespace rollcall::phoenix
