#include "actors/shard/key_rotation.hpp"

#include "base/presence_rules.hpp"

namespace rollcall::actors {

std::optional<std::string> key_rotation::next(const crdt::store& state, const std::string& topic,
                                              const node_filter& is_usable, const key_set& tried) {
  auto* const index = index_of(state.table(), topic);
  if (index == nullptr) return std::nullopt;
  // Each kind has its own turns: a key that always fails would otherwise favor its successor.
  for (const bool is_draining : {false, true}) {
    const node_filter is_wanted = [&](const replica_id& owner) {
      return state.leaving(owner) == is_draining && is_usable(owner);
    };
    auto& last = index->last_key[is_draining ? 1 : 0];
    const auto untried_after = [&](const std::string& start) {
      const auto* next = index->first_after(start, is_wanted);
      while (next != nullptr && tried.contains(*next)) next = index->first_after(*next, is_wanted);
      return next;
    };
    const auto* key = untried_after(last);
    if (key == nullptr) key = untried_after({});
    if (key != nullptr) return last = *key;
  }
  return std::nullopt;
}

/// Returns null for an empty topic.
key_rotation::topic_index* key_rotation::index_of(const crdt::presence_table& table,
                                                  const std::string& topic) {
  if (const auto found = topics_.find(topic); found != topics_.end()) return &found->second;
  const auto all = table.list(topic);
  if (all.empty()) return nullptr;
  auto& index = topics_[topic];
  for (const auto one : all) {
    if (index.presences == offset_ % all.size()) index.last_key.fill(std::string{one.key()});
    index.add(one);
  }
  for (const auto one : table.unlisted(topic)) // Their leaves are still to come.
    if (one.topic() == topic) index.add(one);
  presences_ += index.presences;
  return &index;
}

void key_rotation::update(const crdt::presence_table& table, const crdt::changes& changes) {
  if (topics_.empty()) return;
  for (const auto& change : changes) {
    const auto one = table.view(change.what);
    const auto found = topics_.find(one.topic());
    if (found == topics_.end()) continue;
    change.join ? found->second.add(one) : found->second.remove(one);
    change.join ? ++presences_ : --presences_;
    if (found->second.presences == 0 && table.count(one.topic()) == 0) topics_.erase(found);
  }
}

void key_rotation::topic_index::add(const presence_view& one) {
  ++presences;
  if (takes_messages(one.actor())) keys[one.replica()].emplace(one.key());
}

void key_rotation::topic_index::remove(const presence_view& one) {
  --presences;
  if (!takes_messages(one.actor())) return;
  auto& of_node = keys[one.replica()];
  if (const auto found = of_node.find(one.key()); found != of_node.end()) of_node.erase(found);
  if (of_node.empty()) keys.erase(one.replica());
}

const std::string* key_rotation::topic_index::first_after(const std::string& key,
                                                          const node_filter& is_wanted) const {
  const std::string* first = nullptr;
  for (const auto& [owner, of_node] : keys) {
    if (!is_wanted(owner)) continue;
    const auto at = of_node.upper_bound(key);
    if (at != of_node.end() && (first == nullptr || *at < *first)) first = &*at;
  }
  return first;
}

} // namespace rollcall::actors
