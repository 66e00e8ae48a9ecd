#include "actors/shard/routing/receiver_index.hpp"

#include "base/presence_rules.hpp"

#include <algorithm>
#include <array>
#include <span>
#include <unordered_set>
#include <utility>

namespace rollcall::actors {

namespace {

/// Most topics are small. An `entry` for each of their messages would take a third of its time.
/// Requires fewer than `min_presences` presences.
topic_receivers scan_small(const presence_list& all, const replica_id& self) {
  struct remote_actor {
    const replica_id* replica;
    std::uint64_t id;
  };
  std::array<remote_actor, receiver_index::min_presences> seen;
  std::size_t count = 0;
  topic_receivers result;
  for (const auto presence : all) {
    const auto& replica = presence.replica();
    const auto id = presence.actor();
    if (!takes_messages(id)) continue;
    if (replica == self) result.local.push_back(id);
    const auto is_same = [&](const remote_actor& x) { return x.id == id && *x.replica == replica; };
    if (replica.name == self.name || std::ranges::any_of(std::span{seen}.first(count), is_same))
      continue;
    seen[count++] = {&replica, id};
    ++result.remote[replica.name];
  }
  if (result.local.size() > 1) { // The order is that of an `entry`.
    std::unordered_set<std::uint64_t> distinct;
    for (const auto id : result.local) distinct.insert(id);
    result.local.assign(distinct.begin(), distinct.end());
  }
  return result;
}

} // namespace

topic_receivers receiver_index::find(const crdt::store& state, std::string_view topic) {
  if (const auto found = topics_.find(topic); found != topics_.end())
    return found->second.receivers(state.self());
  const auto all = state.table().list(topic);
  if (all.size() < min_presences) return scan_small(all, state.self());
  entry scanned;
  for (const auto presence : all) scanned.add(presence);
  auto result = scanned.receivers(state.self());
  if (scanned.presences > 2 * result.local.size()) {
    for (const auto presence : state.table().unlisted(topic)) // Their leaves are still to come.
      if (presence.topic() == topic) scanned.add(presence);
    indexed_actors_ += scanned.distinct_actors;
    topics_.emplace(topic, std::move(scanned));
  }
  return result;
}

void receiver_index::update(const crdt::presence_table& table, const crdt::changes& changes) {
  if (topics_.empty()) return;
  for (const auto& change : changes) {
    const auto presence = table.view(change.what);
    const auto found = topics_.find(presence.topic());
    if (found == topics_.end()) continue;
    auto& indexed = found->second;
    indexed_actors_ -= indexed.distinct_actors;
    if (change.join)
      indexed.add(presence);
    else
      indexed.remove(presence);
    if (indexed.presences < min_presences / 2)
      topics_.erase(found);
    else
      indexed_actors_ += indexed.distinct_actors;
  }
}

void receiver_index::entry::add(const presence_view& presence) {
  ++presences;
  if (!takes_messages(presence.actor())) return;
  if (++actors[presence.replica()][presence.actor()] == 1) ++distinct_actors;
}

void receiver_index::entry::remove(const presence_view& presence) {
  --presences;
  if (!takes_messages(presence.actor())) return;
  const auto replica = actors.find(presence.replica());
  if (replica == actors.end()) return;
  auto& counts = replica->second;
  const auto actor = counts.find(presence.actor());
  if (actor == counts.end() || --actor->second != 0) return;
  counts.erase(actor);
  --distinct_actors;
  if (counts.empty()) actors.erase(replica);
}

topic_receivers receiver_index::entry::receivers(const replica_id& self) const {
  topic_receivers result;
  for (const auto& [replica, counts] : actors) {
    if (replica.name != self.name) result.remote[replica.name] += counts.size();
    if (replica != self) continue;
    result.local.reserve(counts.size());
    for (const auto& [actor, count] : counts) result.local.push_back(actor);
  }
  return result;
}

} // namespace rollcall::actors
