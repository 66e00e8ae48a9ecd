// How far the changes of each peer are visible, syncs, and the wait for drained presences.
#include "cluster/gossip/impl.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::cluster {

namespace {

/// The pause before a round trip that has proved nothing is repeated.
constexpr instant sync_retry{100};
/// A peer that hangs delays `op_await_drained` by twice this time.
constexpr instant drain_round_timeout{3000};

} // namespace

// -- what is visible ----------------------------------------------------------

/// Returns the clock up to which readers see the changes of the peer.
crdt::clock_value gossip::impl::visible_clock(const peer& p) const {
  const bool visible = p.up() && !p.life->copy->only_new && !revealing.contains(p.life->id.name);
  return visible ? p.life->copy->prefix : 0;
}

/// Notes that the step may have changed what is visible of that peer, or the state of its syncs.
void gossip::impl::touch(std::string_view name) {
  if (out.visible.empty() || out.visible.back().node != name)
    out.visible.push_back({std::string{name}});
}

/// Runs at the end of each step, when all its merges and sweeps are done.
void gossip::impl::report_progress() {
  if (!revealing.empty() && !st.sweeping())
    for (const auto& name : std::exchange(revealing, {})) touch(name);
  for (auto& progress : out.visible) {
    if (const auto i = peers.find(progress.node); i != peers.end() && i->second.life) {
      progress.start_us = i->second.life->id.inc.start_us;
      progress.clock = visible_clock(i->second);
      answer_sync(i->second);
      advance_sync(i->second);
    } else if (const auto over = ended.ended(progress.node)) {
      progress.start_us = over->start_us;
      progress.clock = visible_progress::ended;
    }
  }
  if (next_sync_check) collect_syncs();
}

// -- the requester ------------------------------------------------------------

void gossip::impl::on(const op_sync& e) {
  std::vector<std::string> names;
  for (auto& [name, p] : peers.in_order()) {
    if (!p.link.up) continue;
    if (p.up()
        || (!p.link.said_bye
            && std::find(e.strangers.begin(), e.strangers.end(), name) == e.strangers.end()))
      names.push_back(name);
  }
  if (syncs.has_room_for(names.size()))
    out.sync = open_sync(names, e.timeout);
  else
    out.code = errc::limit_reached;
}

std::uint64_t gossip::impl::open_sync(const std::vector<std::string>& names, instant timeout) {
  const auto number = syncs.open(names, now + timeout);
  for (const auto& name : names) advance_sync(peers.find(name)->second);
  const auto due = now + std::min(timeout, sync_retry);
  next_sync_check = std::min(due, next_sync_check.value_or(due));
  return number;
}

/// Completes, repeats or starts the round trip to that peer.
void gossip::impl::advance_sync(peer& p) {
  if (!p.up()) return;
  auto& round = p.sync.round;
  const auto& name = p.life->id.name;
  // Rule "sync_fetched".
  if (round && round->their_clock && visible_clock(p) >= *round->their_clock) {
    syncs.confirm(name, round->request.number);
    round.reset();
  }
  if (!p.link.up || !syncs.waits_for(name)) return;
  const bool by_pull = p.sync.support == sync_support::by_pull;
  if (round && round->by_pull == by_pull) {
    if (round->their_clock) return; // The changes are being pulled.
    if (now - round->sent_at < (round->is_void ? sync_retry : opt.broadcast_period)) return;
  }
  flush(false);
  if (by_pull) return sync_by_pull(p);
  // A repeated request keeps its number, so that a slow response still counts.
  if (!round || round->by_pull) round = sync_round{{syncs.last_number(), flushed}};
  round->sent_at = now;
  auto request = heartbeat_to(p);
  request.sync_request = round->request;
  box.send(name, request);
}

void gossip::impl::collect_syncs() {
  if (now >= *next_sync_check) {
    syncs.expire(now);
    for (const auto& name : syncs.awaited_peers())
      if (const auto i = peers.find(name); i != peers.end()) advance_sync(i->second);
    next_sync_check = syncs.next_deadline();
    if (next_sync_check) next_sync_check = std::min(*next_sync_check, now + sync_retry);
    if (drains && !drains->is_done() && drains->sync == 0) begin_drain_round();
  }
  for (auto results = syncs.take_results(); !results.empty(); results = syncs.take_results())
    for (auto& result : results)
      if (drains && drains->sync == result.number)
        end_drain_round();
      else
        out.synced.push_back(std::move(result));
}

// -- frames -------------------------------------------------------------------

/// `ours` is the prefix of the sender's copy of our slice, if the frame has it.
void gossip::impl::hear_sync(peer& p, const frame& f, const crdt::clock_value* ours) {
  auto& sync = p.sync;
  if (f.answers_syncs) {
    sync.support = sync_support::native;
  } else if (ours != nullptr && sync.support == sync_support::unknown) {
    sync.support = sync_support::by_pull;
    sync.answered_at = now; // Pulls that its previous incarnation took with it expire from now on.
    // We may have dropped its pull before we had room for it.
    if (f.kind != frame_kind::pull && *ours < flushed) sync.doubtful = flushed;
  }
  if (sync.support != sync_support::native) return hear_sync_by_pull(p, f, ours);

  if (f.sync_request && (!sync.owed || sync.owed->number < f.sync_request->number))
    sync.owed = f.sync_request;
  // A response that does not name us is meant for an earlier incarnation.
  if (!f.sync_response || ours == nullptr || !sync.round
      || sync.round->request.number != f.sync_response->number)
    return;
  sync.round->their_clock = f.sync_response->clock;
  hear_clock(p, f.sync_response->clock);
  if (drains && drains->sync != 0) compare_leaving(f);
}

void gossip::impl::answer_sync(peer& p) {
  auto& owed = p.sync.owed;
  if (!owed || !p.link.up || !p.up()) return;
  if (visible_clock(p) < owed->clock) return; // Rule "sync_merged".
  on(op_push{{&p.life->id.name, 1}});
  auto response = heartbeat_to(p);
  response.sync_response = {owed->number, st.clock()};
  if (next_lease || next_grace) response.leaving = st.leaving_copies(format::max_leaving);
  box.send(p.life->id.name, response);
  owed.reset();
}

// -- peers of releases before 0.10.0 ------------------------------------------
//
// Such a peer gets a heartbeat and then a pull. Its response to the pull has all its changes. If it
// lacks any of ours, the heartbeat makes it pull them. A link keeps the order of frames, so that
// pull arrives before the response.

void gossip::impl::sync_by_pull(peer& p) {
  auto& sync = p.sync;
  if (!may_pull(p)) return;
  // A response does not say which pull it belongs to, so no other pull may be open. Pulls that are
  // still open long after the last response were dropped. On a slow link, responses can be several
  // periods apart, so this waits as long as failure detection does.
  if (p.link.open_pulls != 0 && sync.answered_at) {
    if (now - *sync.answered_at < opt.effective_down_period()) return;
    p.link.open_pulls = 0;
  }
  const bool is_void = p.link.open_pulls != 0 || sync.doubtful != 0;
  sync.round = sync_round{{syncs.last_number(), flushed}, now, true, is_void};
  box.send(p.life->id.name, heartbeat_to(p));
  ask(p, std::nullopt);
}

void gossip::impl::hear_sync_by_pull(peer& p, const frame& f, const crdt::clock_value* ours) {
  auto& sync = p.sync;
  if (ours != nullptr && *ours >= sync.doubtful) sync.doubtful = 0;
  // Until the peer has named us, it may be responding to our previous incarnation.
  if (f.kind == frame_kind::state && sync.support == sync_support::by_pull) {
    if (p.link.open_pulls != 0) --p.link.open_pulls;
    sync.answered_at = now;
  }
  auto& round = sync.round;
  if (!round || !round->by_pull || round->is_void || round->their_clock) return;
  if (f.kind == frame_kind::pull && ours != nullptr && *ours < round->request.clock)
    round->is_void = true;
  if (f.kind != frame_kind::state) return;
  auto clock = p.life->copy->prefix;
  for (const auto& delta : f.deltas) {
    const auto* range = std::get_if<crdt::range>(&delta.what);
    const auto end = range != nullptr ? range->b : std::get<crdt::part>(delta.what).y;
    if (delta.slice == f.from) clock = std::max({clock, end, delta.as_of});
  }
  round->their_clock = clock;
  hear_clock(p, clock);
}

// -- presences that only the peers have -----------------------------------------
//
// Only its owner sends a slice. So a node that starts after a drained node has exited never gets
// the presences that its peers still show. It can only wait until they have moved or expired.
//
// It also waits if it has the slice, but with takeovers: all presences look new to a node that
// starts, so an old one may have hidden a presence that the peers still show.

void gossip::impl::on(const op_await_drained&) {
  if (drains) return;
  drains = drain_check{now + opt.permdown_period}; // No drain lasts longer.
  begin_drain_round();
}

void gossip::impl::begin_drain_round() {
  std::vector<std::string> names;
  for (auto& [name, p] : peers.in_order())
    if (p.link.up && p.up() && p.sync.support != sync_support::by_pull) names.push_back(name);
  drains->is_clean = true;
  drains->sync = open_sync(names, drain_round_timeout);
}

void gossip::impl::compare_leaving(const frame& f) {
  for (const auto& [whose, clock] : f.leaving) {
    if (whose == st.self() || st.shown_prefix(whose) >= clock) continue;
    drains->is_clean = false;
    drains->missing = f.from.name + " still lists presences that " + whose.name
                      + " has left behind, and they have not moved or expired yet";
  }
}

void gossip::impl::end_drain_round() {
  drains->sync = 0;
  if (!drains->is_clean && now < drains->deadline) {
    drains->clean_rounds = 0;
    if (!next_sync_check) next_sync_check = now + sync_retry;
    return;
  }
  ++drains->clean_rounds;
  if (!drains->is_done()) begin_drain_round();
}

std::string gossip::missing_drained() const {
  const auto& check = impl_->drains;
  if (check && check->is_done()) return {};
  if (check && !check->missing.empty()) return check->missing;
  return "the peers have not said yet whether they list presences of a drained node";
}

} // namespace rollcall::cluster
