#include "phoenix/outgoing_list.hpp"

#include "base/presence_rules.hpp"
#include "phoenix/meta_terms.hpp"
#include "phoenix/options.hpp"

namespace rollcall::phoenix {

namespace {

std::string id_of(const presence& p) {
  return to_string(p.who.replica) + "#" + std::to_string(p.who.actor) + '\0' + p.topic + '\0'
         + p.key;
}

} // namespace

outgoing_list::outgoing_list(bridge& to, std::set<std::string> atom_keys, topic_filter filter,
                             std::function<void(const presence&)> on_join)
    : to_(to),
      atom_keys_(std::move(atom_keys)),
      filter_(std::move(filter)),
      on_join_(std::move(on_join)) {}

/// Returns true for presences that are not sent to Phoenix: its own, those of bridges, and those of
/// other topics than it shall get.
bool outgoing_list::stays_here(const presence& p) const {
  return p.topic == bridges_topic || p.meta.view()[origin_member] || !filter_.passes(p.topic);
}

void outgoing_list::take_state(std::uint32_t shard, const std::vector<presence>& all) {
  auto& held = shards_[shard];
  list gone;
  gone.swap(held);
  for (const auto& p : all) {
    if (stays_here(p)) continue;
    auto id = id_of(p);
    const auto before = gone.find(id);
    if (before != gone.end()) held.insert(gone.extract(before));
    put(held, std::move(id), p);
  }
  for (const auto& [id, r] : gone) to_.remove(id);
}

void outgoing_list::take_diff(std::uint32_t shard, const diff& changes) {
  auto& held = shards_[shard];
  for (const auto& t : changes) {
    std::set<std::string> joined;
    for (const auto& p : t.joins)
      if (!stays_here(p)) joined.insert(id_of(p));
    for (const auto& p : t.leaves) { // for an update only the join counts
      const auto entry = held.find(id_of(p));
      if (entry == held.end() || entry->second != p.ref || joined.contains(entry->first)) continue;
      to_.remove(entry->first);
      held.erase(entry);
    }
    for (const auto& p : t.joins)
      if (!stays_here(p)) put(held, id_of(p), p);
  }
}

void outgoing_list::put(list& held, std::string id, const presence& p) {
  const auto [entry, is_new] = held.try_emplace(id, p.ref);
  const auto before = std::exchange(entry->second, p.ref);
  if (is_new)
    on_join_(p);
  else if (before == p.ref)
    return; // A client would get a join and a leave of the same ref, and drop the presence.
  const bool is_update = !is_new && p.prev_ref; // `prev_ref` may be one that we never got.
  to_.put({std::move(id), p.topic, p.key, write_meta(p.meta.view(), atom_keys_, printed_),
           to_string(p.ref), is_update ? to_string(before) : std::string{}});
}

} // namespace rollcall::phoenix
