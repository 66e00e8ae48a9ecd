// Lets a new actor of a shard take over what the previous one has left. At the first start, that is
// nothing.
//
// Thread-safety: none.
#pragma once

#include "actors/shard/shard_memory.hpp"
#include "actors/shard/shard_reporter.hpp"
#include "actors/subscriptions/restart_diff.hpp"

#include <vector>

namespace rollcall::actors {

struct takeover {
  std::vector<presence_list> lists; ///< These keep the presences of `own` in memory.
  std::vector<presence_view> own;
};

/// Returns the presences of that shard, in the order in which they joined. A published table has
/// all that was acknowledged, and is consistent whatever state the shard has died in.
takeover own_presences(const crdt::presence_table&, const replica_id& owner);

class shard_restart {
public:
  /// Requires that the new actor has not changed the memory yet.
  shard_restart(const tracker_state&, std::uint32_t number, shard_memory&);

  /// Moves the own presences to a new incarnation. Requires that the driver has started.
  void take_over(shard_reporter& reporter) {
    has_kept_machine_ ? continue_machine(reporter) : restore();
  }
  /// Returns what has changed since the previous actor's last diff.
  diff diff_for_followers() const;

private:
  std::shared_ptr<crdt::presence_table> published_table() const;
  void restore();
  void continue_machine(shard_reporter&);

  const tracker_state& tracker_;
  std::uint32_t number_;
  shard_memory& memory_;
  bool has_kept_machine_;
  restart_diff for_followers_;
};

} // namespace rollcall::actors
