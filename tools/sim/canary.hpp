// The switches of the bugs that are built into one copy of the sources.
//
// A test that was never seen to fail proves nothing. bugs.cmake lists the changes that build the bugs
// in; rollcall_sim, test_exhaustive_canaries and test_mesh_canaries link the result (the library
// rollcall_canaries), and enable one bug at a time. The sources of the product have no switches.
//
// docs/internals/seeded-bugs.md describes each bug and the check that catches it.
#pragma once

#include <cstdint>

namespace rollcall {

enum class bug : std::uint8_t {
  none,
  // rules of the protocol, switched off
  two_clocks,
  part_order,
  unique,
  ended,
  flushed,
  recheck,
  greet,
  echo,
  bump,
  late,
  silence,
  probe,
  // mistakes of other implementations
  older_wins,
  over_a_gap,
  stale_life,
  permdown_index,
  twice_on_up,
  short_log,
  lost_chunk,
  debounce,
  late_range,
  // others
  over_account,
  dead_uncovered,
  rebirth_loses,
  twin_leave,
  shrinking,
  many_gaps,
  checksum,
  wrong_sum,
  // presences while a node drains
  takes_none,
  takes_all,
  drained_offer,
  drained_moved,
  drained_race,
  update_takes,
  keeps_taken,
  bye_ends_lease,
  restart_drops,
  lease_never_ends,
  drain_unheard,
  // malicious members and full tables
  owner,
  forged,
  future_lives,
  dead_stay,
  stale_stay,
  // slow and narrow lines, and readiness
  arriving,
  patient,
  in_transit,
  pace,
  behind,
  backlog,
  clock_step,
  catch_up,
  early_ready,
  ready_after_permdown,
  unflushed_greeting,
  // load
  push,
  late_leave,
  in_order,
  chain,
  one_step,
  credit,
  recovery,
  restart,
  lagging_subscriber,
  full_window,
  // keys
  held_update,
  held_last,
  held_forever,
  ready_whole,
  successor,
  stays_moved,
  rejoin,
  rejoin_waits,
  unlisted,
  pushed_reason,
  claim_seen,
  claim_dropped,
  claim_shown,
  claim_update,
  claim_moved,
  claim_takeover,
  ask_winner,
  ask_unknown,
  // order
  dispatch_order,
  sync_merged,
  sync_fetched,
  end, ///< of the bugs that rollcall_sim runs
  // the membership machine: names, addresses, contests
  lost_in_line,
  no_quota,
  dead_for_ever,
  first_address,
  self_dropped,
  asked_once,
  age_ends,
  unvouched,
  no_vouch,
  strangers_merge,
  // the same: links through a third node
  stays_around,
  around_twice,
  newcomer_unasked,
  closing_is_final,
  same_path,
  path_forgotten,
  // the same: addresses that change
  slow_redial,
  mesh_end
};

/// The bug that is enabled in this thread.
[[gnu::tls_model("initial-exec")]] inline constinit thread_local bug canary_alive = bug::none;
inline bool canary(bug b) noexcept { return canary_alive == b; }

/// Enables the bug on this thread while the object exists.
struct with_canary {
  explicit with_canary(bug b) noexcept { canary_alive = b; }
  ~with_canary() { canary_alive = bug::none; }
  with_canary(const with_canary&) = delete;
  with_canary& operator=(const with_canary&) = delete;
};

} // namespace rollcall
