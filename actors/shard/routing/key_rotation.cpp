#include "actors/shard/routing/key_rotation.hpp"

#include "actors/shard/routing/sticky_hash.hpp"
#include "base/hash.hpp"
#include "base/presence_rules.hpp"

#include <algorithm>
#include <limits>

namespace rollcall::actors {

namespace {

/// A choice looks at no more busy keys than these.
constexpr std::size_t max_skips = 16;
/// Taking turns leaves a node up to that many requests above its share.
constexpr std::size_t node_slack = 2;

} // namespace

std::optional<key_rotation::choice>
key_rotation::next(const crdt::store& state, const std::string& topic, const node_filter& is_usable,
                   const key_set& tried, const std::optional<std::string>& id) {
  auto* const index = index_of(state.table(), topic);
  if (index == nullptr) return std::nullopt;
  // Each kind has its own turns: a key that always fails would otherwise favor its successor.
  for (const bool is_draining : {false, true}) {
    node_list nodes;
    for (auto& [owner, node] : index->nodes)
      if (state.leaving(owner) == is_draining && is_usable(owner)) nodes.push_back(&node);
    const auto found = id ? heaviest_of(nodes, *id, tried)
                          : next_not_busy(nodes, index->position[is_draining ? 1 : 0], tried,
                                          index->failures.is_probe_due());
    if (found.entry != nullptr) return count(*index, nodes, found);
  }
  return std::nullopt;
}

key_rotation::choice key_rotation::count(topic_index& index, const node_list& nodes,
                                         found_key found) {
  auto& [name, key] = *found.entry;
  if (!key.load) key.load = std::make_shared<key_load>(found.node->load);
  std::uint64_t round = 0;
  for (const auto* const node : nodes) round += node->load->open + node->keys.size();
  index.failures.before_request(round);
  key.load->begin();
  return {name.second, key.load};
}

void key_rotation::finish(const std::string& topic, const choice& chosen, bool has_failed) {
  chosen.load->end(has_failed);
  if (has_failed && chosen.load->is_listed()) topics_.at(topic).failures.add(chosen.load);
}

// -- the choice -----------------------------------------------------------------------

/// Leaves out busy nodes first. Otherwise each key of a node that hangs would get a request.
key_rotation::found_key key_rotation::next_not_busy(const node_list& all, std::uint64_t& position,
                                                    const key_set& tried, bool is_probe) {
  const auto totals_of = [is_probe](const node_list& nodes) {
    std::pair<std::size_t, std::size_t> sum;
    for (const auto* const node : nodes)
      sum = {sum.first + node->load->sum(is_probe), sum.second + node->keys.size()};
    return sum;
  };
  // At rest, no key attracts requests, so earlier failures do not matter.
  if (std::ranges::all_of(all, [](const node_index* node) { return node->load->open == 0; }))
    return next_of(all, position, tried);
  const auto total = totals_of(all);
  auto nodes = all;
  std::erase_if(nodes, [&](const node_index* node) {
    return node->load->sum(is_probe)
           > allowed_load(total.first, node->keys.size(), total.second) + node_slack;
  });
  const auto [requests, keys] = totals_of(nodes);
  const auto load_of = [is_probe](found_key x) {
    return x.entry->second.load ? x.entry->second.load->sum(is_probe) : 0;
  };
  auto best = next_of(nodes, position, tried);
  if (best.entry == nullptr) return next_of(all, position, tried);
  const auto limit = allowed_load(requests, 1, keys);
  for (std::size_t i = 1; i < std::min(keys, max_skips) && load_of(best) > limit; ++i) {
    const auto other = next_of(nodes, position, tried);
    if (other.entry != nullptr && load_of(other) < load_of(best)) best = other;
  }
  return best;
}

key_rotation::found_key key_rotation::heaviest_of(const node_list& nodes, std::string_view id,
                                                  const key_set& tried) {
  const auto point = point_of_id(id);
  found_key best;
  std::uint64_t highest = 0;
  for (auto* const node : nodes)
    for (std::size_t i = 0, count = node->points.size(); i < count; ++i) {
      const auto weight = sticky_weight(point, node->points[i]);
      if (weight < highest || tried.contains(node->entries[i]->first.second)) continue;
      highest = weight;
      best = {node, node->entries[i]};
    }
  return best;
}

/// Goes around the circle at most once.
key_rotation::found_key key_rotation::next_of(const node_list& nodes, std::uint64_t& position,
                                              const key_set& tried) {
  std::size_t slots = 0;
  for (const auto* const node : nodes) slots += node->keys.size();
  for (; slots != 0; --slots) {
    const auto gap_of = [&](const node_index* node) { return node->gap_to_next_slot(position); };
    const auto nearest = std::ranges::min_element(nodes, {}, gap_of);
    position += gap_of(*nearest) + 1;
    auto& entry = (*nearest)->take_turn();
    // A key on several nodes has only the turn that the first of them gives it.
    const auto has_key = [&](const node_index* node) { return node->keys.contains(entry.first); };
    if (!tried.contains(entry.first.second) && std::none_of(nodes.begin(), nearest, has_key))
      return {*nearest, &entry};
  }
  return {};
}

/// Returns the number of positions in between. The circle has 2^64 positions, so sums wrap around.
std::uint64_t key_rotation::node_index::gap_to_next_slot(std::uint64_t position) const {
  const auto spacing = std::numeric_limits<std::uint64_t>::max() / keys.size();
  const auto passed = position - first_slot;
  const auto slot = passed / spacing + 1;
  return (slot < keys.size() ? slot * spacing : 0) - passed - 1;
}

key_rotation::key_map::value_type& key_rotation::node_index::take_turn() {
  auto next = keys.upper_bound(last_key);
  if (next == keys.end()) next = keys.begin();
  last_key = next->first;
  return *next;
}

// -- the index ------------------------------------------------------------------------

/// Returns null for an empty topic.
key_rotation::topic_index* key_rotation::index_of(const crdt::presence_table& table,
                                                  const std::string& topic) {
  if (const auto found = topics_.find(topic); found != topics_.end()) return &found->second;
  const auto all = table.list(topic);
  if (all.empty()) return nullptr;
  auto& index = topics_[topic];
  index.position.fill(stable_hash(topic, seed_ + nodes_added_));
  for (const auto one : all) add(index, one);
  for (const auto one : table.unlisted(topic)) // Their leaves are still to come.
    if (one.topic() == topic) add(index, one);
  presences_ += index.presences;
  return &index;
}

void key_rotation::update(const crdt::presence_table& table, const crdt::changes& changes) {
  if (topics_.empty()) return;
  // An update is a leave and a join. The joins come first, so that the key keeps its load.
  for (const bool joins : {true, false})
    for (const auto& change : changes) {
      if (change.join != joins) continue;
      const auto one = table.view(change.what);
      const auto found = topics_.find(one.topic());
      if (found == topics_.end()) continue;
      change.join ? add(found->second, one) : remove(found->second, one);
      change.join ? ++presences_ : --presences_;
      if (found->second.presences == 0 && table.count(one.topic()) == 0) topics_.erase(found);
    }
}

void key_rotation::add(topic_index& index, const presence_view& one) {
  ++index.presences;
  if (!takes_messages(one.actor())) return;
  auto& node = index.nodes[one.replica()];
  if (node.keys.empty()) {
    // A node whose keys all leave and return keeps its slot, but must not always begin with one
    // key.
    node.first_slot = stable_hash(one.replica().name, seed_ + one.replica().inc.salt);
    node.last_key.first = stable_hash({}, seed_ + ++nodes_added_);
  }
  auto& entry =
      *node.keys.try_emplace({stable_hash(one.key(), seed_), std::string{one.key()}}).first;
  if (++entry.second.presences != 1) return;
  entry.second.place = node.points.size();
  node.points.push_back(point_of_key(one.key()));
  node.entries.push_back(&entry);
}

void key_rotation::remove(topic_index& index, const presence_view& one) const {
  --index.presences;
  if (!takes_messages(one.actor())) return;
  auto& node = index.nodes[one.replica()];
  const auto found = node.keys.find({stable_hash(one.key(), seed_), std::string{one.key()}});
  if (found != node.keys.end() && --found->second.presences == 0) {
    if (const auto& load = found->second.load) load->leave();
    const auto place = found->second.place;
    node.points[place] = node.points.back();
    node.entries[place] = node.entries.back();
    node.entries[place]->second.place = place;
    node.points.pop_back();
    node.entries.pop_back();
    node.keys.erase(found);
  }
  if (node.keys.empty()) index.nodes.erase(one.replica());
}

} // namespace rollcall::actors
