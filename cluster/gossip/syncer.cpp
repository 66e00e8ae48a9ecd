#include "cluster/gossip/syncer.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::cluster {

/// Runs at the end of each step, when all its merges and sweeps are done.
void syncer::report_progress() {
  lives_.finish_reveals();
  for (auto& progress : ctx_.out.visible) {
    if (const auto i = ctx_.peers.find(progress.node); i != ctx_.peers.end() && i->second.life) {
      progress.start_us = i->second.life->id.inc.start_us;
      progress.clock = listed_clock(i->second);
      answer_sync(i->second);
      advance_sync(i->second);
    } else if (const auto over = lives_.ended_lives().ended(progress.node)) {
      progress.start_us = over->start_us;
      progress.clock = visible_progress::ended;
    }
  }
}

/// A message waits until readers see the leaves before it, except those that a catch-up holds.
crdt::clock_value syncer::listed_clock(const peer& p) const {
  const auto& copy = *p.life->copy;
  return std::min({lives_.visible_clock(p),
                   copy.is_whole() ? copy.pending.held_after() : crdt::no_clock,
                   copy.pending.has_listed() ? copy.pending.deferred_after() : crdt::no_clock});
}

/// A sync waits until all leaves are reported.
crdt::clock_value syncer::shown_clock(const peer& p) const {
  const auto& pending = p.life->copy->pending;
  return std::min({lives_.visible_clock(p), pending.held_after(), pending.deferred_after()});
}

// -- the requester ------------------------------------------------------------

void syncer::on(const op_sync& e) {
  std::vector<std::string> names;
  for (auto& [name, p] : ctx_.peers.in_order()) {
    if (!p.link.up) continue;
    if (p.up()
        || (!p.link.said_bye
            && std::find(e.strangers.begin(), e.strangers.end(), name) == e.strangers.end()))
      names.push_back(name);
  }
  if (syncs_.has_room_for(names.size()))
    ctx_.out.sync = open_sync(names, e.timeout);
  else
    ctx_.out.code = errc::limit_reached;
}

std::uint64_t syncer::open_sync(const std::vector<std::string>& names, instant timeout) {
  const auto number = syncs_.open(names, ctx_.now + timeout);
  for (const auto& name : names) advance_sync(ctx_.peers.find(name)->second);
  ctx_.deadlines.set_no_later_than(due::sync, ctx_.now + std::min(timeout, sync_retry));
  return number;
}

/// Completes, repeats or starts the round trip to that peer.
void syncer::advance_sync(peer& p) {
  if (!p.up()) return;
  auto& round = p.sync.round;
  const auto& name = p.life->id.name;
  // Rule "sync_fetched".
  if (round && round->their_clock && shown_clock(p) >= *round->their_clock) {
    syncs_.confirm(name, round->request.number);
    round.reset();
  }
  if (!p.link.up || !syncs_.waits_for(name)) return;
  if (round && round->their_clock) return; // The changes are being pulled.
  if (round && ctx_.now - round->sent_at < ctx_.opt.broadcast_period) return;
  sender_.flush_unsent();
  // A repeated request keeps its number, so that a slow response still counts.
  if (!round) round = sync_round{{syncs_.last_number(), sender_.flushed()}};
  round->sent_at = ctx_.now;
  auto request = sender_.heartbeat_to(p);
  request.sync_request = round->request;
  ctx_.box.send(name, request);
}

bool syncer::retry_if_due() {
  if (!ctx_.deadlines.take_if_due(due::sync, ctx_.now)) return false;
  syncs_.expire(ctx_.now);
  for (const auto& name : syncs_.awaited_peers())
    if (const auto i = ctx_.peers.find(name); i != ctx_.peers.end()) advance_sync(i->second);
  if (const auto next = syncs_.next_deadline())
    ctx_.deadlines.set(due::sync, std::min(*next, ctx_.now + sync_retry));
  return true;
}

// -- frames -------------------------------------------------------------------

/// `ours` is the prefix of the sender's copy of our slice, if the frame has it.
bool syncer::hear_sync(peer& p, const frame& f, const crdt::clock_value* ours) {
  auto& sync = p.sync;
  if (f.sync_request && (!sync.owed || sync.owed->number < f.sync_request->number))
    sync.owed = f.sync_request;
  // A response that does not name us is meant for an earlier incarnation.
  if (!f.sync_response || ours == nullptr || !sync.round
      || sync.round->request.number != f.sync_response->number)
    return false;
  sync.round->their_clock = f.sync_response->clock;
  puller_.hear_clock(p, f.sync_response->clock);
  return true;
}

void syncer::answer_sync(peer& p) {
  auto& owed = p.sync.owed;
  if (!owed || !p.link.up || !p.up()) return;
  if (shown_clock(p) < owed->clock) return; // Rule "sync_merged".
  sender_.on(op_push{{&p.life->id.name, 1}});
  auto response = sender_.heartbeat_to(p);
  response.sync_response = {owed->number, ctx_.st.clock()};
  if (ctx_.deadlines.at(due::lease) || ctx_.deadlines.at(due::grace))
    response.leaving = ctx_.st.leaving_copies(format::max_leaving);
  ctx_.box.send(p.life->id.name, response);
  owed.reset();
}

} // namespace rollcall::cluster
