#include "actors/requests/key_rotation.hpp"

#include "base/hash.hpp"
#include "base/presence_rules.hpp"

#include <algorithm>
#include <limits>

namespace rollcall::actors {

std::optional<std::string> key_rotation::next(const crdt::store& state, const std::string& topic,
                                              const node_filter& is_usable, const key_set& tried) {
  auto* const index = index_of(state.table(), topic);
  if (index == nullptr) return std::nullopt;
  // Each kind has its own turns: a key that always fails would otherwise favor its successor.
  for (const bool is_draining : {false, true}) {
    std::vector<node_index*> nodes;
    for (auto& [owner, node] : index->nodes)
      if (state.leaving(owner) == is_draining && is_usable(owner)) nodes.push_back(&node);
    if (const auto* key = next_of(nodes, index->position[is_draining ? 1 : 0], tried)) return *key;
  }
  return std::nullopt;
}

/// Goes around the circle at most once.
const std::string* key_rotation::next_of(const std::vector<node_index*>& nodes,
                                         std::uint64_t& position, const key_set& tried) {
  std::size_t slots = 0;
  for (const auto* const node : nodes) slots += node->keys.size();
  for (; slots != 0; --slots) {
    const auto gap_of = [&](const node_index* node) { return node->gap_to_next_slot(position); };
    const auto nearest = std::ranges::min_element(nodes, {}, gap_of);
    position += gap_of(*nearest) + 1;
    const auto& key = (*nearest)->take_turn();
    // A key on several nodes has only the turn that the first of them gives it.
    const auto has_key = [&](const node_index* node) { return node->keys.contains(key); };
    if (!tried.contains(key.second) && std::none_of(nodes.begin(), nearest, has_key))
      return &key.second;
  }
  return nullptr;
}

/// Returns the number of positions in between. The circle has 2^64 positions, so sums wrap around.
std::uint64_t key_rotation::node_index::gap_to_next_slot(std::uint64_t position) const {
  const auto spacing = std::numeric_limits<std::uint64_t>::max() / keys.size();
  const auto passed = position - first_slot;
  const auto slot = passed / spacing + 1;
  return (slot < keys.size() ? slot * spacing : 0) - passed - 1;
}

const key_rotation::hashed_key& key_rotation::node_index::take_turn() {
  const auto next = keys.upper_bound(last_key);
  return last_key = (next != keys.end() ? next : keys.begin())->first;
}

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
  for (const auto& change : changes) {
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
  ++node.keys[{stable_hash(one.key(), seed_), std::string{one.key()}}];
}

void key_rotation::remove(topic_index& index, const presence_view& one) const {
  --index.presences;
  if (!takes_messages(one.actor())) return;
  auto& keys = index.nodes[one.replica()].keys;
  const auto found = keys.find({stable_hash(one.key(), seed_), std::string{one.key()}});
  if (found != keys.end() && --found->second == 0) keys.erase(found);
  if (keys.empty()) index.nodes.erase(one.replica());
}

} // namespace rollcall::actors
