// Our own drain, drains of peers, and lives that ended while their presences may still come back
// (crdt/view.hpp).
#pragma once

#include "cluster/gossip/sender.hpp"

#include <optional>
#include <vector>

namespace rollcall::cluster {

class drains {
public:
  drains(shard_context& ctx, sender& sending, drain_table& known)
      : ctx_(ctx), sender_(sending), known_drains_(known) {}

  void on(const op_drain&);
  bool is_draining() const noexcept { return drain_.has_value(); }
  bool is_drained() const noexcept { return drained_; }
  bool drain_waits() const;
  void only_seen(crdt::changes&);

  /// Call it for each frame of a peer that is up.
  void hear_drain_fields(peer&, const frame&);
  void hear_of_drain(peer&, const frame&);
  /// Ends our copy of the peer's slice. It stays visible if it has a lease.
  void linger_or_drop(const peer&, bool final, leave_reason);
  bool evict_lingering();
  void check_leases();
  /// Call it before each step. It shortens the drains that have gone on during a freeze.
  void notice_freezes();

  /// Returns when the drain of a visible copy ends, or nothing if there is no such drain.
  std::optional<instant> end_of_drain(const replica_id&) const;
  /// Returns the real time that is left of that drain, which is what peers are told.
  instant time_left_of(const replica_id&) const;
  /// Opens a lingering copy for presences that a peer passes on. Returns false if there is no room.
  bool adopt(const replica_id&, instant left);
  /// Returns zero if no copy of that node is adopted.
  incarnation latest_adopted(std::string_view name) const;
  /// Returns true if the sender's slice was adopted, and is an ordinary copy from now on.
  bool return_to_owner(const frame&);

private:
  struct ended_life {
    replica_id id;
    instant until;
    instant real_until; ///< Only a drain has it.
    leave_reason why;
    bool is_drain;
    bool is_adopted = false; ///< Its owner may still run.
  };

  std::optional<instant> lease_of_ended(const peer&, leave_reason) const;
  void shorten(instant& until, instant real_until);
  void end_lease(peer_life&);
  bool awaits_successor(const ended_life&) const;
  void forget_lingering_of(std::string_view name);

  shard_context& ctx_;
  sender& sender_;
  drain_table& known_drains_;
  std::optional<instant> drain_;           ///< while we drain: the end of our lease
  std::optional<instant> drain_wait_ends_; ///< with `drain_`: the drain is answered by then
  bool drained_ = false;                   ///< our lease is over
  std::vector<ended_life> lingering_;      ///< over, and still shown
  instant real_drain_ = instant::max();    ///< It is `drain_` in real time.
  instant known_frozen_time_{0};
  instant last_freeze_{0};
  instant backlog_read_at_{0}; ///< Until then, a frame may have waited during a freeze.
};

} // namespace rollcall::cluster
