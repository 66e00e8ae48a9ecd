#include "phoenix/election.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::phoenix {

namespace {

constexpr std::size_t max_predecessors = 64;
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

} // namespace

election::election(std::int64_t id, std::string erlang_name)
    : own_{id, {std::move(erlang_name), 0}} {}

bool election::step(const std::vector<bridge_entry>& bridges, const bridge_status& status,
                    instant now) {
  for (const auto& entry : bridges) remember(entry, now);
  active_ = must_be_active(bridges, status, now);
  update_own_entry(status, now);
  return active_;
}

void election::remember(const bridge_entry& entry, instant now) {
  for (const auto& node : entry.erlang_nodes) {
    erlang_nodes_[node] = now;
    evict_oldest(erlang_nodes_, limit::nodes);
  }
  // Old names are better than none, so they expire only while a bridge is working.
  if (entry.phase == bridge_phase::in_sync)
    std::erase_if(erlang_nodes_, [&](const auto& x) { return now - x.second > node_retention; });
  if (entry.in_phoenix.vsn == 0 || entry.in_phoenix.name == own_.in_phoenix.name) return;
  predecessors_[entry.in_phoenix.name] = entry.in_phoenix.vsn;
  evict_oldest(predecessors_, max_predecessors);
}

bool election::must_be_active(const std::vector<bridge_entry>& bridges, const bridge_status& status,
                              instant now) {
  const auto leader = std::find_if(bridges.begin(), bridges.end(), [&](const bridge_entry& x) {
    return x.id == own_.id ? !status.stopping : x.phase != bridge_phase::leaving;
  });
  if (leader == bridges.end() || !status.caught_up) return false;
  if (leader->id == own_.id) {
    handover_start_.reset();
    return true;
  }
  if (!active_ || leader->phase != bridge_phase::waiting) return false;
  // Erlang accepts one connection per name, so such a leader cannot start before we stop.
  if (leader->in_phoenix.name == own_.in_phoenix.name) return false;
  if (!handover_start_) handover_start_ = now;
  return now - *handover_start_ < handover_timeout;
}

void election::update_own_entry(const bridge_status& status, instant now) {
  const auto& linked = status.linked_nodes;
  own_.in_phoenix.vsn = status.vsn;
  if (status.stopping)
    own_.phase = bridge_phase::leaving;
  else if (!active_ || linked.empty())
    own_.phase = bridge_phase::waiting;
  else if (status.in_sync)
    own_.phase = bridge_phase::in_sync;
  // If the fault is on our side, the links fail one by one, and the standby needs all the names.
  auto& published = own_.erlang_nodes;
  if (!std::includes(published.begin(), published.end(), linked.begin(), linked.end())
      || (!linked.empty() && now - fully_linked_ > node_retention))
    published = linked;
  if (published == linked) fully_linked_ = now;
}

std::vector<replica> election::predecessors() const {
  std::vector<replica> all;
  all.reserve(predecessors_.size());
  for (const auto& [name, vsn] : predecessors_) all.push_back({name, vsn});
  return all;
}

std::vector<std::string> election::erlang_nodes() const {
  std::vector<std::string> all;
  all.reserve(erlang_nodes_.size());
  for (const auto& [name, published] : erlang_nodes_) all.push_back(name);
  return all;
}

} // namespace rollcall::phoenix
