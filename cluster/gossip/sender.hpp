// Sends the changes of the own slice, and the heartbeats that announce its clock.
//
// No other part decides when changes leave. The others say what they need, and this one asks the
// pacer (flush_pacer.hpp) and each peer's send window (flow.hpp).
#pragma once

#include "cluster/gossip/shard_context.hpp"

#include <cstdint>
#include <optional>
#include <vector>

namespace rollcall::cluster {

class sender {
public:
  explicit sender(shard_context& ctx) : ctx_(ctx) {}

  /// Call it for the changes of each operation.
  void note_changes(const crdt::changes&);
  /// Call it after `note_changes` if the presence is one of the previous incarnation.
  void note_restored();
  void count_other_changes(std::uint64_t count) noexcept {
    unpaced_changes_ += count;
    since_push_.others += count;
  }
  void on(const op_push&);
  /// Call it before an operation that untracks.
  void expect_leaves();
  /// Sends the changes that a sync needs: to that peer, or to all if it is null. Returns false if
  /// they must wait. Then call it again when `defers_syncs` is false.
  bool push_for_sync(peer*);
  bool defers_syncs() const noexcept { return defers_syncs_; }
  void on(const timer_due&) { flush(false); }
  /// Call it before a new incarnation of a peer comes up.
  void expect_newcomer();
  void on_tick(bool draining);
  /// `ours` is the prefix of the peer's copy of our slice, if the frame has it.
  void hear_ack(peer&, const frame&, const crdt::clock_value* ours);
  /// Sends what is due at the end of a step.
  void finish_step();

  void greet(peer_map::value_type&);
  void announce_drain(instant until);
  /// Call it when the own slice has a new incarnation.
  void start_over();
  void on(const say_bye&);

  frame heartbeat() const;               ///< the own clock and sum
  frame heartbeat_to(const peer&) const; ///< and what is acknowledged to it
  clock_list::value_type own_clock() const;
  crdt::clock_value flushed() const noexcept { return flushed_; }
  bool has_unsent() const noexcept { return ctx_.st.clock() != flushed_; }
  std::uint64_t local_changes() const noexcept { return local_changes_; }

private:
  struct cut_frames {
    std::vector<outbox::bytes> frames;
    std::size_t bytes = 0;
    bool has_parts = false;
  };

  cut_frames cut_open_delta(crdt::clock_value a, std::uint64_t oldest_ms, bool wants_ack);
  bool open_window(); ///< returns true if this flush must be acknowledged
  bool is_slow(const peer&) const;
  bool is_minority(std::size_t peers) const noexcept { return 2 * peers < ctx_.peers.size(); }
  std::uint64_t budget_shares() const;
  bool may_push(std::size_t frames, bool to_slow);
  bool push_early(peer&);
  bool flush(bool tick); ///< pushes the open delta; returns false if it is empty
  void announce();       ///< a heartbeat to every link
  bool bring_all(frame&);
  std::optional<instant> drain_left() const;

  shard_context& ctx_;
  crdt::clock_value flushed_ = 0; ///< the open delta is (flushed_, st.clock()]
  std::uint64_t flushed_sum_ = 0; ///< of the own slice at that clock
  /// The wall clock when the first change of the open delta was made; 0: unknown.
  std::uint64_t oldest_change_ms_ = 0;

  flush_pacer pacer_{ctx_.opt};
  std::uint64_t local_changes_ = 0;
  std::uint64_t unpaced_changes_ = 0; ///< of all shards, since the last flush
  /// Changes before it are gathered; the first one after it goes out at once.
  std::optional<instant> window_ends_;
  bool flush_now_ = false;    ///< flush at the end of this step
  bool defers_syncs_ = false; ///< Invariant: if it is set, so is `due::flush`.
  bool defers_push_ = false;  ///< A dispatched message waits at a peer for the open delta.
  struct {
    std::uint64_t own = 0;
    std::uint64_t others = 0;
  } since_push_; ///< The changes of this shard and of the tracker's other shards.

  bool changed_ = false;  ///< something was flushed since the last tick
  bool restored_ = false; ///< this life has presences of the one before
  const std::size_t silent_ticks_ = liveness{ctx_.opt, {}}.silent_ticks();
  /// Ticks since a heartbeat went to all. The first tick sends one.
  std::size_t silent_ = silent_ticks_;
  std::optional<instant> drain_ends_; ///< The end of the lease that heartbeats announce.
};

} // namespace rollcall::cluster
