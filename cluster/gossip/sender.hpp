// Sends the changes of the own slice, and the heartbeats that announce its clock.
//
// No other part decides when changes leave. They leave at once while all peers have credit, and
// otherwise once per flush window. A dispatch or a sync *pushes* them before the window ends.
//
// A window that has opened for lack of credit is *spaced*: peers that have credit, or get it back,
// are sent the changes at the rate of `max_frames_per_second`. A frame for each change would only
// use up their credit again.
#pragma once

#include "cluster/gossip/drain_table.hpp"

#include <cstdint>
#include <optional>
#include <vector>

namespace rollcall::cluster {

class sender {
public:
  sender(shard_context& ctx, const drain_table& known) : ctx_(ctx), known_drains_(known) {}

  /// Call it for the changes of each operation.
  void note_changes();
  /// Call it after `note_changes` if the presence is one of the previous incarnation.
  void note_restored();
  void on(const op_push&);
  void on(const timer_due&);
  void flush_unsent();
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
  /// A peer that has not confirmed our drain gets the `bye` in any case, also without a link. The
  /// endpoint repeats it on the next one.
  void send_bye(bool to_all_linked);

  frame heartbeat() const;               ///< the own clock and sum
  frame heartbeat_to(const peer&) const; ///< and what is acknowledged to it
  /// Each frame that names the peer must have these offers, since it may make the peer ready.
  clock_list drained_offers(const peer& p) const { return known_drains_.offers(p); }
  clock_list::value_type own_clock() const;
  crdt::clock_value flushed() const noexcept { return flushed_; }
  bool has_unsent() const noexcept { return ctx_.st.clock() != flushed_; }

private:
  struct cut_frames {
    std::vector<outbox::bytes> frames;
    std::size_t bytes = 0;
  };

  struct spaced_window {
    instant spacing;
    instant next_at;
    crdt::clock_value pushed = 0;       ///< The clock of the last spaced push since the flush.
    std::uint64_t oldest_change_ms = 0; ///< Of the changes after `pushed`.
    std::size_t operations = 0;         ///< Since the last frame.
  };

  cut_frames cut_open_delta(crdt::clock_value a, std::uint64_t oldest_ms, bool wants_ack);
  bool needs_ack(const peer&) const;
  void open_window();
  void serve_spaced();
  void push_spaced(spaced_window&);
  bool push_early(peer&, crdt::clock_value flushed, std::uint64_t oldest_ms = 0);
  bool flush(bool tick); ///< pushes the open delta; returns false if it is empty
  void announce();       ///< a heartbeat to every link
  bool bring_all(frame&);
  std::optional<instant> drain_left() const;

  shard_context& ctx_;
  const drain_table& known_drains_;
  crdt::clock_value flushed_ = 0; ///< the open delta is (flushed_, st.clock()]
  std::uint64_t flushed_sum_ = 0; ///< of the own slice at that clock
  /// The wall clock when the first change of the open delta was made; 0: unknown.
  std::uint64_t oldest_change_ms_ = 0;

  /// Changes before it are gathered; the first one after it goes out at once.
  std::optional<instant> window_ends_;
  std::optional<spaced_window> spaced_;
  bool flush_now_ = false;  ///< flush at the end of this step
  bool uses_credit_ = true; ///< Otherwise the window has its full length anyway.

  bool changed_ = false;  ///< something was flushed since the last tick
  bool restored_ = false; ///< this life has presences of the one before
  const std::size_t silent_ticks_ = liveness{ctx_.opt, {}}.silent_ticks();
  /// Ticks since a heartbeat went to all. The first tick sends one.
  std::size_t silent_ = silent_ticks_;
  std::optional<instant> drain_ends_; ///< The announced end of the lease, in real time.
};

} // namespace rollcall::cluster
