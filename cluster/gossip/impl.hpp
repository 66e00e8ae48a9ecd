// The implementation of the machine:
//
//   gossip.cpp   one step: dispatch, remaining work, publishing; the tick; the lag of changes
//   local.cpp    local operations, the flush, lives of our own, the orderly stop
//   frames.cpp   frames: lives and clocks, deltas, pulls
//   peers.cpp    links; up, down, permdown; drains and leases; eviction when a limit is reached
//   sync.cpp     what is visible of each peer; syncs; the wait for drained presences
//
// Beside it, and without it: flow.hpp (frames, windows and answers under way), lives.hpp (when a
// peer is down, and which lives are over).
#pragma once

#include "base/indexed_map.hpp"
#include "cluster/gossip/flow.hpp"
#include "cluster/gossip/flush_pacer.hpp"
#include "cluster/gossip/gossip.hpp"
#include "cluster/gossip/lives.hpp"
#include "cluster/gossip/pace.hpp"
#include "cluster/gossip/sync_state.hpp"
#include "cluster/gossip/sync_table.hpp"
#include "crdt/slice.hpp"

#include <array>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>

namespace rollcall::cluster {

/// How far a frame's deltas have been merged.
struct merge_position {
  std::size_t next = 0;       ///< delta
  crdt::clock_value done = 0; ///< of it
  bool moved = false;         ///< a prefix
  bool seen = false;          ///< by readers: a presence joined or left
};

/// A frame that ends very many presences, and is merged in pieces.
struct pending_merge {
  std::string bytes; ///< the memory that `what` views
  frame what;
  merge_position at;
};

/// The state that the machine keeps about one other node, as long as the node's link is up or a
/// life of it is held. A node that is permdown and not linked takes no memory.
struct peer {
  // First what each frame needs: with a thousand peers, most frames find it in no cache.
  link_state link;
  std::optional<peer_life> life;
  bool gap = false;                       ///< counted in impl::gaps
  bool drain_heard = false;               ///< it knows that we drain
  bool greeted = false;                   ///< it got the presences of our restored life
  std::unique_ptr<pending_merge> pending; ///< its frame that is being merged
  send_window flow;
  pull_state pull;
  answer_window answered;
  transfer_pace pace;                 ///< It outlives a link, since it learns from the loss.
  std::optional<answer> reply;        ///< our answer that is under way
  std::optional<instant> corrected;   ///< when it was last sent a higher life of its name
  std::optional<incarnation> refused; ///< the life too far ahead that was reported last
  std::optional<bool> hears_us;       ///< as in replica_info
  crdt::clock_value pushed = 0;       ///< Our clock when it was last sent changes before a flush.
  ack_timer acks;
  peer_sync sync;

  bool up() const noexcept { return life && life->up; }

  /// Everything but the link.
  void forget_life() {
    life.reset();
    flow = {};
    answered = {};
    pace = {};
    pull = {};
    reply.reset();
    pending.reset();
    drain_heard = false;
    hears_us.reset();
    sync = {};
    forget_requests();
  }

  /// Call it when our frames in flight are lost, or will be ignored.
  void forget_requests() {
    pushed = 0;
    acks = {};
    sync.round.reset();
  }
};

/// Ordered by name, so that the same events give the same actions.
using peer_map = crdt::indexed_map<std::string, peer>;

/// Returns the clock of the replica, or null if it is not in the list.
const crdt::clock_value* find_clock(const clock_list&, const replica_id&);

/// Empty buffers of earlier steps. A shard hands back those of a whole batch of tracks at once.
template <class Buffer>
struct spare_buffers {
  std::array<Buffer, 32> all{};
  std::size_t count = 0;

  Buffer take() noexcept { return count == 0 ? Buffer{} : std::move(all[--count]); }
  /// Most steps report one or two changes, so a large buffer is not kept.
  void keep(Buffer& used) noexcept {
    if (count == all.size() || used.capacity() == 0 || used.capacity() > 64) return;
    used.clear();
    all[count++] = std::move(used);
  }
};

struct gossip::impl { // NOLINT(clang-analyzer-optin.performance.Padding): ordered by subject
  impl(replica_id self, const tracker_options&, instant first_tick);

  // -- gossip.cpp
  void finish();
  bool has_drained_presences() const;
  void take_back(actions&) noexcept;
  void on(const proceed&);
  void sweep_piece();
  crdt::changes& report_of(const replica_id&);
  crdt::changes reuse_changes_buffer() noexcept; ///< empty, with the room of earlier ones
  void note(tracker_event_kind what, const replica_id& whose, std::string_view limit = {}) {
    out.events.push_back({what, whose, limit});
  }
  void on(const tick&);
  void announce(); ///< a heartbeat to every link
  void judge_all();
  void give_up_answers();
  void check_freshness();
  bool is_behind(const peer&) const;
  void hear_wall_clock(std::uint64_t us); ///< at `now`; 0: unknown
  std::uint64_t wall_ms() const;          ///< at `now`; 0: unknown
  void measure_lag(peer&, const frame&);

  // -- local.cpp
  void on(const op_track&);
  void on(const op_track_many&);
  void on(const op_update&);
  void on(const op_restore&);
  void on(const op_untrack&);
  void on(const op_untrack_all&);
  void on(const op_actors_gone&);
  void on(const timer_due&);
  void on(const flip_a_bit&);
  void on(const say_bye&);
  bool free_room(int& pieces);
  void only_seen(crdt::changes&);
  void report_changes(crdt::changes); ///< of an operation; opens the flush window
  void untrack_batch(std::span<const std::uint64_t> actors, leave_reason);
  void untrack_piece(); ///< of `untracks`
  void finish_untracks(std::uint64_t actor);
  bool flush(bool tick);        ///< pushes the open delta; returns false if it is empty
  bool open_window();           ///< returns true if this flush must be acknowledged
  void on(const op_push&);
  bool push_early(peer&);
  struct cut_frames {
    std::vector<outbox::bytes> frames;
    std::size_t bytes = 0;
    bool has_parts = false;
  };
  cut_frames cut_open_delta(crdt::clock_value a, std::uint64_t oldest_ms, bool wants_ack);
  void check_name_conflict(const frame&, std::uint64_t wall_us);
  void be_reborn(const incarnation& above, std::uint64_t most_start_us);

  // -- frames.cpp
  void on(const frame_in&);
  peer* admit(const frame&, bool by_link); ///< the rules of lives; null: ignore the frame
  bool from_the_future(const frame&, std::uint64_t wall_us); ///< informs the sender
  void hear_of_our_clock(const frame&);
  void correct(peer&, const frame&, const incarnation& known);
  bool lacks(const peer&) const; ///< we lack something that the peer announced
  std::size_t count_gaps() const;
  void count_gap(peer&);                     ///< what `lacks` returns may have changed
  void hear_clock(peer&, crdt::clock_value); ///< of its own slice, from itself
  clock_list::value_type own_clock() const;
  std::optional<instant> drain_left() const;
  frame heartbeat() const;               ///< the own clock and sum
  frame heartbeat_to(const peer&) const; ///< and what is acknowledged to it
  void on_heartbeat(peer&, const frame&, std::string_view bytes);
  void on_state(peer&, const frame&, std::string_view bytes);
  bool merge_some(peer&, const frame&, std::size_t bytes, merge_position&);
  void keep_pending(peer&, std::string_view bytes, const merge_position&);
  void merge_piece();                                      ///< of a frame that was set aside
  void merged(peer&, const frame&, const merge_position&); ///< the whole frame
  void audit(peer&, const frame&);                         ///< its sum with that of our copy
  void on_pull(peer&, const frame&);
  bool may_pull(const peer&) const;
  void pull(peer&);
  void ask(peer&, std::optional<answer_position>);

  // -- peers.cpp
  void on(const link_up&);
  void on(const link_down&);
  void on(const link_receiving&);
  void check_graces();
  bool come_up(peer&, const frame&); ///< a new life, or one that is back; false: no room
  void begin_catch_up(peer&, const frame&);
  void check_catch_up(peer&);
  void hide(peer&);
  void drop(peer_map::iterator, bool final, leave_reason);
  void forget_if_empty(std::string_view name);
  void greet(peer_map::value_type&);
  bool bring_all(frame&);
  bool make_room(); ///< for one more life
  peer_map::iterator longest_down();
  bool evict_longest_down();
  bool evict_presences();
  bool evict_lingering();
  void forget_lingering_of(std::string_view name);
  bool place_for_link();
  void keep_out(const replica_id&, std::string_view limit);

  // drains and leases
  void on(const op_drain&);
  void wake_for_lease(instant until);
  bool drain_waits() const;
  void hear_of_drain(peer_life&, instant left);
  std::optional<instant> lease_of_ended(const peer&, leave_reason) const;
  void check_leases();
  void drop_drained_piece();

  // -- sync.cpp
  crdt::clock_value visible_clock(const peer&) const;
  void touch(std::string_view name);
  void report_progress();
  void on(const op_sync&);
  std::uint64_t open_sync(const std::vector<std::string>& names, instant timeout);
  void advance_sync(peer&);
  void collect_syncs();
  void hear_sync(peer&, const frame&, const crdt::clock_value* ours);
  void answer_sync(peer&);
  void sync_by_pull(peer&);
  void hear_sync_by_pull(peer&, const frame&, const crdt::clock_value* ours);
  void on(const op_await_drained&);
  void begin_drain_round();
  void compare_leaving(const frame&);
  void end_drain_round();

  const tracker_options opt;
  const std::size_t peer_window; ///< bytes under way to a peer: our part of max_outstanding_bytes
  const limits cutting;          ///< limits of our frames
  crdt::store st;
  tracker_stats stats;
  outbox box{stats};
  peer_map peers;
  lives ended;
  liveness alive;

  flush_pacer pacer{opt};
  std::uint64_t local_changes = 0;
  std::uint64_t unpaced_changes = 0; ///< of all shards, since the last flush
  sync_table syncs;
  std::optional<instant> next_sync_check; ///< Is set while a sync is open.
  std::optional<drain_check> drains;
  std::set<std::string> revealing; ///< peers whose hidden presences the sweep is still showing

  crdt::clock_value flushed = 0; ///< the open delta is (flushed, st.clock()]
  std::uint64_t flushed_sum = 0; ///< of the own slice at that clock
  /// The wall clock when the first change of the open delta was made; 0: unknown.
  std::uint64_t oldest_change_ms = 0;
  std::optional<std::int64_t> wall_offset_ms; ///< the wall clock minus `now`, as last heard
  std::size_t gaps = 0;                       ///< peers of whose slice we lack something
  instant next_verdict{0};                    ///< no peer is down or permdown before
  std::optional<instant> next_reply_end;      ///< no answer is given up before
  std::optional<instant> wake_at;
  /// Changes before it are gathered; the first one after it goes out at once.
  std::optional<instant> window_ends;
  bool flush_now = false;                 ///< flush at the end of this step
  std::optional<instant> drain;           ///< while we drain: the end of our lease
  bool drained = false;                   ///< our lease is over
  std::optional<instant> drain_wait_ends; ///< with `drain`: the drain is answered by then
  struct ended_life {
    replica_id id;
    instant until;
    leave_reason why;
  };
  std::vector<ended_life> lingering; ///< over, and still shown
  std::optional<instant> next_lease; ///< the earliest end of a lease
  std::optional<instant> next_grace; ///< the earliest deadline of a lost link
  bool changed = false;              ///< something was flushed since the last tick
  std::size_t silent = 0;            ///< ticks since a heartbeat went to all
  std::uint64_t answer_no = 0;
  std::map<std::uint64_t, leave_reason> untracks; ///< actors with presences left to untrack
  std::deque<std::string> merging;                ///< peers that have a frame set aside
  std::optional<instant> conflict_told, room_told, ahead_told;
  bool was_behind = false;   ///< at the last tick
  bool link_was_slow = false; ///< a link has been receiving since the last tick
  bool links_missed = false; ///< a link_up had no place; the first frame replaces it
  bool closed = false;       ///< said bye
  bool restored = false;     ///< this life has presences of the one before

  // of the step under way
  instant now{0};
  actions out;
  bool sweep_now = false;

  spare_buffers<std::vector<report>> spare_reports;
  spare_buffers<crdt::changes> spare_changes;
};

} // namespace rollcall::cluster
