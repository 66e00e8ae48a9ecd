#include "tools/sim/canary_table.hpp"

namespace rollcall::sim {

namespace {

// clang-format off
constexpr canary_row table[] = {
    // Rules of the protocol that are switched off.
    {"two_clocks", bug::two_clocks, false, "an update takes one clock, not two"},
    {"part_order", bug::part_order, false, "the parts of an answer are taken in any order"},
    {"unique", bug::unique, false, "a join does not end the older presence of its (topic, key, pid)"},
    {"ended", bug::ended, false, "lives that said bye or were superseded are not remembered"},
    {"flushed", bug::flushed, false, "clocks are announced before they are flushed"},
    {"recheck", bug::recheck, false, "a gap that is still open is not pulled again"},
    {"greet", bug::greet, false, "a peer that is new or back gets no heartbeat at once"},
    {"echo", bug::echo, false, "no heartbeat at the first tick after a change"},
    {"bump", bug::bump, false, "a node that hears of a higher life of its name stays below it"},
    {"late", bug::late, false, "time in which we did not run counts as silence of others"},
    {"silence", bug::silence, false, "the interval of heartbeats ignores down_period"},
    {"probe", bug::probe, false, "a peer is not asked for a sign of life before it is called down"},
    // Errors that other implementations had, or may have.
    {"older_wins", bug::older_wins, false, "an older presence overwrites a newer one"},
    {"over_a_gap", bug::over_a_gap, false, "a part is applied over a gap before it"},
    {"stale_life", bug::stale_life, false, "an older life of a name replaces a newer one"},
    {"permdown_index", bug::permdown_index, false, "permdown hides presences that it should remove"},
    {"twice_on_up", bug::twice_on_up, false, "presences that are shown again on up are reported twice"},
    {"short_log", bug::short_log, false, "the removal log lacks its first entry"},
    {"lost_chunk", bug::lost_chunk, false, "a frame of an answer that never came counts as received"},
    {"debounce", bug::debounce, false, "a pull under way suppresses all later ones, even if it is lost"},
    {"late_range", bug::late_range, false, "a range begins one too late after a flush"},
    {"wall_clock", bug::none, true, "the machine is given the wall clock, not the steady one"},
    // Further errors.
    {"over_account", bug::over_account, false, "a peer whose send window is full is sent more"},
    {"dead_uncovered", bug::dead_uncovered, false, "a dot that died before its birth was received does not count as known"},
    {"rebirth_loses", bug::rebirth_loses, false, "a new life loses the living presences of the old one"},
    {"twin_leave", bug::twin_leave, false, "a newer presence ends an older one, and its leave is not reported"},
    {"shrinking", bug::shrinking, false, "when a gap closes, everything known beyond it is forgotten"},
    {"many_gaps", bug::many_gaps, false, "the number of gaps of a slice has no limit"},
    {"wrong_sum", bug::wrong_sum, false, "a presence that leaves stays in the audit's sum of a copy"},
    {"checksum", bug::checksum, false, "the checksum of a frame is not checked"},
    // Errors while a node is leaving.
    {"takes_none", bug::takes_none, false, "a join takes nothing over from a node that is leaving"},
    {"takes_all", bug::takes_all, false, "one join takes over all presences of its key"},
    {"drained_offer", bug::drained_offer, false, "no drained slice is offered to a node that starts"},
    {"drained_moved", bug::drained_moved, false, "a peer does not say which drained presences have moved"},
    {"drained_race", bug::drained_race, false, "joins during the transfer of a drained slice take nothing over"},
    {"update_takes", bug::update_takes, false, "an update takes over, like a join"},
    {"keeps_taken", bug::keeps_taken, false, "presences that were taken over are not shown again when the link is back"},
    {"bye_ends_lease", bug::bye_ends_lease, false, "a bye ends the lease of a node that drains"},
    {"restart_drops", bug::restart_drops, false, "a new life drops the one before at once"},
    {"lease_never_ends", bug::lease_never_ends, false, "presences that have not come back when the lease ends do not leave"},
    {"drain_unheard", bug::drain_unheard, false, "a drain is acknowledged before the peers have heard of it"},
    // Errors with malicious members or full tables.
    {"owner", bug::owner, false, "a delta is accepted from any sender"},
    {"forged", bug::forged, false, "a frame may name another sender than the node of its link"},
    {"future_lives", bug::future_lives, false, "lives that begin days ahead of the wall clock are accepted"},
    {"dead_stay", bug::dead_stay, false, "replicas that are down are not evicted for living ones"},
    {"stale_stay", bug::stale_stay, false, "presences past a gap keep out the delta that would close it"},
    // Errors on slow and narrow lines, and of readiness.
    {"arriving", bug::arriving, false, "only whole frames are signs of life"},
    {"patient", bug::patient, false, "a pull is repeated while its response is arriving"},
    {"in_transit", bug::in_transit, false, "a large frame is sent again before it can have arrived"},
    {"pace", bug::pace, false, "frames have their full size on a line that keeps losing its links"},
    {"behind", bug::behind, false, "a link that comes up counts as progress"},
    {"backlog", bug::backlog, false, "a copy without a gap counts as current, however old it is"},
    {"clock_step", bug::clock_step, false, "a step of the sender's wall clock counts as a queue"},
    {"catch_up", bug::catch_up, false, "a replica that is back is shown before its changes are merged"},
    {"early_ready", bug::early_ready, false, "a node is ready once it has heard from its peers"},
    {"ready_after_permdown", bug::ready_after_permdown, false, "dropping the copy of a dead peer counts as progress"},
    {"unflushed_greeting", bug::unflushed_greeting, false, "the greeting of a newcomer omits unflushed changes"},
    // Errors under load.
    {"push", bug::push, false, "a dispatch does not end the flush window"},
    {"late_leave", bug::late_leave, false, "a leave does not wait for a message that is held"},
    {"in_order", bug::in_order, false, "frames overtake a message that waits for another shard"},
    {"chain", bug::chain, false, "a combined update names a presence that the reader never saw"},
    {"one_step", bug::one_step, false, "a shard that is behind reports each frame by itself"},
    {"credit", bug::credit, false, "a peer without credit gets each change at once"},
    {"recovery", bug::recovery, false, "a shard stops batching after each batch"},
    {"restart", bug::restart, false, "a restart hides the presences of the peers"},
    {"lagging_subscriber", bug::lagging_subscriber, false, "the backlog of a subscriber does not count as load"},
    {"full_window", bug::full_window, false, "changes that exceed the send window wait for a tick"},
    // Errors in what an observer is told.
    {"held_update", bug::held_update, false, "a catch-up reports the leave of an update without its join"},
    {"held_last", bug::held_last, false, "a catch-up reports the leave of a key's last presence"},
    {"held_forever", bug::held_forever, false, "a catch-up that never ends releases no leave"},
    {"ready_whole", bug::ready_whole, false, "a node is ready while its copy is catching up"},
    {"successor", bug::successor, false, "an incarnation is dropped while its successor is arriving"},
    {"stays_moved", bug::stays_moved, false, "a restored presence is shown although it had moved"},
    {"rejoin", bug::rejoin, false, "a deferred leave follows the next join of its key"},
    {"rejoin_waits", bug::rejoin_waits, false, "a join pulls a leave ahead of a message"},
    {"unlisted", bug::unlisted, false, "readers see a deferred leave only when it is reported"},
    {"pushed_reason", bug::pushed_reason, false, "a leave cancels with a join that was pushed early"},
    // Errors of claims and of requests to a key.
    {"claim_seen", bug::claim_seen, false, "a claim is ranked by the wall clock alone"},
    {"claim_dropped", bug::claim_dropped, false, "the ranks of a peer are forgotten at its permdown"},
    {"claim_shown", bug::claim_shown, false, "a loser leaves before the peers show the winner"},
    {"claim_update", bug::claim_update, false, "an update turns a claim into a plain presence"},
    {"claim_moved", bug::claim_moved, false, "a claim that a drain has moved is not told"},
    {"claim_takeover", bug::claim_takeover, false, "a loser takes over the winner of a leaving node"},
    {"ask_winner", bug::ask_winner, false, "a request goes to the first presence of its key"},
    {"ask_unknown", bug::ask_unknown, false, "a request on a lost link counts as not delivered"},
    // Errors of order.
    {"dispatch_order", bug::dispatch_order, false, "a dispatch waits only for the changes of its own shard"},
    {"sync_merged", bug::sync_merged, false, "a peer responds to a sync before it shows the requester's changes"},
    {"sync_fetched", bug::sync_fetched, false, "a sync completes before the peer's changes are shown"},
};
// clang-format on

constexpr bool has_a_row(bug b) {
  for (auto& c : table)
    if (c.what == b) return true;
  return false;
}
constexpr bool all_have_a_row() {
  for (auto b = static_cast<int>(bug::none); b < static_cast<int>(bug::end); ++b)
    if (!has_a_row(static_cast<bug>(b))) return false;
  return true;
}
static_assert(all_have_a_row(), "a bug that can be built in has no row here");

} // namespace

std::span<const canary_row> all_canaries() { return table; }

const canary_row* find_canary(std::string_view name) {
  for (auto& c : all_canaries())
    if (c.name == name) return &c;
  return nullptr;
}

} // namespace rollcall::sim
