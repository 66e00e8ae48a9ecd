// The switches of the bugs that are built into one copy of the sources.
//
// A test that was never seen to fail proves nothing. bugs.cmake lists the changes that build the bugs
// in; rollcall_sim, test_exhaustive_canaries and test_mesh_canaries link the result (the library
// rollcall_canaries), and enable one bug at a time. The sources of the product have no switches.
//
// docs/internals/seeded-bugs.md says how to add a bug.
#pragma once

#include <cstdint>

namespace rollcall {

// The name and the description of each bug that rollcall_sim runs.
// clang-format off
#define ROLLCALL_BUGS(X) \
  /* Rules of the protocol that are switched off. */ \
  X(two_clocks, "an update takes one clock, not two") \
  X(part_order, "the parts of an answer are taken in any order") \
  X(unique, "a join does not end the older presence of its (topic, key, pid)") \
  X(ended, "lives that said bye or were superseded are not remembered") \
  X(flushed, "clocks are announced before they are flushed") \
  X(recheck, "a gap that is still open is not pulled again") \
  X(greet, "a peer that is new or back gets no heartbeat at once") \
  X(echo, "no heartbeat at the first tick after a change") \
  X(bump, "a node that hears of a higher life of its name stays below it") \
  X(late, "time in which we did not run counts as silence of others") \
  X(silence, "the interval of heartbeats ignores down_period") \
  X(probe, "a peer is not asked for a sign of life before it is called down") \
  /* Errors that other implementations had, or may have. */ \
  X(older_wins, "an older presence overwrites a newer one") \
  X(over_a_gap, "a part is applied over a gap before it") \
  X(stale_life, "an older life of a name replaces a newer one") \
  X(permdown_index, "permdown hides presences that it should remove") \
  X(twice_on_up, "presences that are shown again on up are reported twice") \
  X(short_log, "the removal log lacks its first entry") \
  X(lost_chunk, "a frame of an answer that never came counts as received") \
  X(debounce, "a pull under way suppresses all later ones, even if it is lost") \
  X(late_range, "a range begins one too late after a flush") \
  X(wall_clock, "the machine is given the wall clock, not the steady one") \
  /* Further errors. */ \
  X(over_account, "a peer whose send window is full is sent more") \
  X(dead_uncovered, "a dot that died before its birth was received does not count as known") \
  X(rebirth_loses, "a new life loses the living presences of the old one") \
  X(twin_leave, "a newer presence ends an older one, and its leave is not reported") \
  X(shrinking, "when a gap closes, everything known beyond it is forgotten") \
  X(many_gaps, "the number of gaps of a slice has no limit") \
  X(wrong_sum, "a presence that leaves stays in the audit's sum of a copy") \
  X(checksum, "the checksum of a frame is not checked") \
  /* Errors while a node is leaving. */ \
  X(takes_none, "a join takes nothing over from a node that is leaving") \
  X(takes_all, "one join takes over all presences of its key") \
  X(drained_offer, "no drained slice is offered to a node that starts") \
  X(drained_moved, "a peer does not say which drained presences have moved") \
  X(drained_race, "joins during the transfer of a drained slice take nothing over") \
  X(update_takes, "an update takes over, like a join") \
  X(keeps_taken, "presences that were taken over are not shown again when the link is back") \
  X(bye_ends_lease, "a bye ends the lease of a node that drains") \
  X(restart_drops, "a new life drops the one before at once") \
  X(lease_never_ends, "presences that have not come back when the lease ends do not leave") \
  X(drain_unheard, "a drain is acknowledged before the peers have heard of it") \
  /* Errors with malicious members or full tables. */ \
  X(owner, "a delta is accepted from any sender") \
  X(forged, "a frame may name another sender than the node of its link") \
  X(future_lives, "lives that begin days ahead of the wall clock are accepted") \
  X(dead_stay, "replicas that are down are not evicted for living ones") \
  X(stale_stay, "presences past a gap keep out the delta that would close it") \
  /* Errors on slow and narrow lines, and of readiness. */ \
  X(arriving, "only whole frames are signs of life") \
  X(patient, "a pull is repeated while its response is arriving") \
  X(in_transit, "a large frame is sent again before it can have arrived") \
  X(pace, "frames have their full size on a line that keeps losing its links") \
  X(behind, "a link that comes up counts as progress") \
  X(backlog, "a copy without a gap counts as current, however old it is") \
  X(clock_step, "a step of the sender's wall clock counts as a queue") \
  X(catch_up, "a replica that is back is shown before its changes are merged") \
  X(early_ready, "a node is ready once it has heard from its peers") \
  X(ready_after_permdown, "dropping the copy of a dead peer counts as progress") \
  X(unflushed_greeting, "the greeting of a newcomer omits unflushed changes") \
  /* Errors under load. */ \
  X(push, "a dispatch does not end the flush window") \
  X(late_leave, "a leave does not wait for a message that is held") \
  X(in_order, "frames overtake a message that waits for another shard") \
  X(chain, "a combined update names a presence that the reader never saw") \
  X(one_step, "a shard that is behind reports each frame by itself") \
  X(credit, "a peer without credit gets each change at once") \
  X(recovery, "a shard stops batching after each batch") \
  X(restart, "a restart hides the presences of the peers") \
  X(lagging_subscriber, "the backlog of a subscriber does not count as load") \
  X(full_window, "changes that exceed the send window wait for a tick") \
  /* Errors in what an observer is told. */ \
  X(held_update, "a catch-up reports the leave of an update without its join") \
  X(held_last, "a catch-up reports the leave of a key's last presence") \
  X(held_forever, "a catch-up that never ends releases no leave") \
  X(ready_whole, "a node is ready while its copy is catching up") \
  X(successor, "an incarnation is dropped while its successor is arriving") \
  X(stays_moved, "a restored presence is shown although it had moved") \
  X(rejoin, "a deferred leave follows the next join of its key") \
  X(rejoin_waits, "a join pulls a leave ahead of a message") \
  X(unlisted, "readers see a deferred leave only when it is reported") \
  X(pushed_reason, "a leave cancels with a join that was pushed early") \
  /* Errors of claims and of requests to a key. */ \
  X(claim_seen, "a claim is ranked by the wall clock alone") \
  X(claim_dropped, "the ranks of a peer are forgotten at its permdown") \
  X(claim_shown, "a loser leaves before the peers show the winner") \
  X(claim_update, "an update turns a claim into a plain presence") \
  X(claim_moved, "a claim that a drain has moved is not told") \
  X(claim_takeover, "a loser takes over the winner of a leaving node") \
  X(ask_winner, "a request goes to the first presence of its key") \
  X(ask_unknown, "a request on a lost link counts as not delivered") \
  /* Errors of order. */ \
  X(dispatch_order, "a dispatch waits only for the changes of its own shard") \
  X(sync_merged, "a peer responds to a sync before it shows the requester's changes") \
  X(sync_fetched, "a sync completes before the peer's changes are shown")
// clang-format on

enum class bug : std::uint8_t {
  none,
#define ROLLCALL_ENUMERATOR(name, text) name,
  ROLLCALL_BUGS(ROLLCALL_ENUMERATOR)
#undef ROLLCALL_ENUMERATOR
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
