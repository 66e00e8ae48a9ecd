// Finds what the restart of a shard changes for its followers.
//
// Followers have been told all that readers see. So the last published table is what they know,
// whatever state the shard has died in, and no copy is needed before the restart.
//
// Thread-safety: none.
#pragma once

#include "actors/subscriptions/subscription_table.hpp"

#include <map>
#include <vector>

namespace rollcall::actors {

class restart_diff {
public:
  /// `published` is null at the first start. Requires that the new shard has not changed it yet.
  restart_diff(const subscription_table&, const crdt::presence_table* published);

  /// Keeps the reasons of the leaves in a step that is not reported.
  void note_reasons(const crdt::presence_table&, const cluster::actions&);
  diff finish(const crdt::presence_table&, const replica_id& self) const;

private:
  std::vector<presence> state_of(const crdt::presence_table&) const;

  const subscription_table& subscriptions_;
  bool is_needed_;
  std::vector<presence> before_;
  std::map<ref, leave_reason> reasons_;
};

} // namespace rollcall::actors
