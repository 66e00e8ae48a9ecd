#include "actors/subscriptions/restart_diff.hpp"

#include "actors/subscriptions/combined_diff.hpp"

#include <algorithm>
#include <tuple>

namespace rollcall::actors {

restart_diff::restart_diff(const subscription_table& subscriptions,
                           const crdt::presence_table* published)
    : subscriptions_(subscriptions),
      is_needed_(published != nullptr && subscriptions.has_followers()) {
  if (is_needed_) before_ = state_of(*published);
}

std::vector<presence> restart_diff::state_of(const crdt::presence_table& table) const {
  std::vector<presence> state;
  table.each_topic({}, [&](std::string_view topic, std::size_t /*count*/) {
    if (subscriptions_.wanted(topic))
      for (const auto one : table.list(topic)) state.push_back(one.to_presence());
    return true;
  });
  const auto listed = std::ssize(state);
  for (const auto one : table.unlisted("")) state.push_back(one.to_presence());
  std::ranges::inplace_merge(state, state.begin() + listed, {},
                             [](const presence& x) { return std::tie(x.topic, x.key, x.ref); });
  return state;
}

void restart_diff::note_reasons(const crdt::presence_table& table, const cluster::actions& step) {
  if (!is_needed_) return;
  for (const auto& report : step.reports)
    for (const auto& change : report.changes)
      if (!change.join) reasons_.emplace(table.view(change.what).ref(), change.why);
}

diff restart_diff::finish(const crdt::presence_table& table, const replica_id& self) const {
  if (!is_needed_) return {};
  return diff_between(before_, state_of(table), [&](const presence& gone, bool has_successor) {
    if (const auto known = reasons_.find(gone.ref); known != reasons_.end()) return known->second;
    if (has_successor) return leave_reason::moved;
    // A shard that has lost its state restores the actors that still run, and has no peers yet.
    return gone.who.replica.name == self.name ? leave_reason::ended : leave_reason::node_down;
  });
}

} // namespace rollcall::actors
