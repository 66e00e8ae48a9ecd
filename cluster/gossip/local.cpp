// Local operations, the flush that pushes them, and lives of our own.
#include "cluster/gossip/impl.hpp"

#include <algorithm>
#include <limits>
#include <utility>

namespace rollcall::cluster {

namespace {

constexpr int most_pieces = 64; ///< in one step

} // namespace

// -- operations ---------------------------------------------------------------

/// Frees room for an operation that a limit refuses, which is then tried again: presences of actors
/// that died go first; if the limit is that on all presences, then those of a replica that is not
/// up. Returns false if there is nothing to free, or if a step has freed enough: `pieces` batches.
bool gossip::impl::free_room(int& pieces) {
  if (pieces == 0) return false;
  if (!untracks.empty()) {
    --pieces;
    untrack_piece();
    return true;
  }
  if (!st.full() || !(st.sweeping() || evict_presences())) return false;
  for (; pieces > 0 && st.sweeping() && st.full(); --pieces) sweep_piece();
  return true;
}

void gossip::impl::on(const op_track& e) {
  if (drain) {
    out.code = errc::draining;
    return;
  }
  finish_untracks(e.actor);
  auto did = reuse_changes_buffer();
  auto pieces = most_pieces;
  do out.code = st.track(e, did);
  while (out.code == errc::limit_reached && free_room(pieces));
  if (out.code != errc::none) return;
  out.ref = rollcall::ref{st.self().inc, st.clock()};
  report_changes(std::move(did));
}

void gossip::impl::on(const op_track_many& e) {
  if (drain) {
    out.code = errc::draining;
    return;
  }
  finish_untracks(e.actor);
  auto pieces = most_pieces;
  do {
    crdt::changes did;
    out.code = st.track_many({0, e.topic, {}, e.actor, e.meta}, e.keys, out.tracked, did);
    report_changes(std::move(did));
  } while (out.code == errc::limit_reached && free_room(pieces));
}

void gossip::impl::on(const op_update& e) {
  finish_untracks(e.actor);
  auto did = reuse_changes_buffer();
  out.code = st.update(e.topic, e.key, e.actor, e.meta, did);
  if (out.code != errc::none) return;
  out.ref = rollcall::ref{st.self().inc, st.clock()};
  out.prev_ref = st.table().view(did.back().what).prev_ref();
  report_changes(std::move(did));
}

void gossip::impl::on(const op_restore& e) {
  finish_untracks(e.what.actor);
  crdt::changes did;
  auto pieces = most_pieces;
  do out.code = st.track(e.what, did);
  while (out.code == errc::limit_reached && free_room(pieces));
  if (out.code != errc::none) return;
  restored = true;
  out.ref = e.what.ref;
  out.prev_ref = e.what.prev_ref;
  // A restored life is announced as a whole: its first presence does not flush at once.
  report_changes(std::move(did));
  if (std::exchange(flush_now, false)) wake_at = now + opt.flush_interval;
}

void gossip::impl::on(const op_untrack& e) {
  auto did = reuse_changes_buffer();
  const auto code = st.untrack(e.topic, e.key, e.actor, did);
  if (code == errc::none) report_changes(std::move(did));
  if (code != errc::nopresence) out.code = code; // untracking an absent presence is no error
}

void gossip::impl::on(const op_untrack_all& e) {
  untrack_batch({&e.actor, 1}, leave_reason::untracked);
}

void gossip::impl::on(const op_actors_gone& e) {
  if (drain) return; // their connections end because we drain: no leave before the lease ends
  untrack_batch(e.actors, leave_reason::ended);
}

/// Untracks as many presences of these actors as a step may. Actors that have more are left in
/// `untracks`.
void gossip::impl::untrack_batch(std::span<const std::uint64_t> actors, leave_reason why) {
  crdt::changes did;
  st.untrack_all(actors, opt.limits.batch, did, why);
  report_changes(std::move(did));
  for (const auto actor : actors)
    if (st.table().count_of_actor(actor) != 0) {
      untracks.try_emplace(actor, why);
    } else {
      untracks.erase(actor);
      out.untracked.push_back(actor);
    }
}

void gossip::impl::untrack_piece() {
  const auto why = untracks.begin()->second;
  std::vector<std::uint64_t> some;
  std::size_t presences = 0;
  for (auto i = untracks.begin();
       i != untracks.end() && i->second == why && presences < opt.limits.batch; ++i) {
    some.push_back(i->first);
    presences += st.table().count_of_actor(i->first);
  }
  untrack_batch(some, why);
}

/// The actor tracks again while its earlier presences are still being untracked: they
/// must go first, so that the new one stays.
void gossip::impl::finish_untracks(std::uint64_t actor) {
  const auto i = untracks.find(actor);
  if (i == untracks.end()) return;
  crdt::changes did;
  st.untrack_all(actor, std::numeric_limits<std::size_t>::max(), did, i->second);
  untracks.erase(i);
  out.untracked.push_back(actor);
  report_changes(std::move(did));
}

void gossip::impl::report_changes(crdt::changes did) {
  if (did.empty()) return;
  for (const auto& change : did) {
    if (!change.join && change.why == leave_reason::updated) continue; // Its join is counted.
    ++local_changes;
    ++unpaced_changes;
  }
  if (drain) only_seen(did);
  auto& all = report_of(st.self());
  if (all.empty())
    all = std::move(did);
  else
    all.insert(all.end(), did.begin(), did.end());
  if (wake_at) return;
  // The flush window opens after a change: the first change after a quiet window goes
  // out at once, and later ones within the window are gathered. Without peers there is nothing to
  // gather, and no timer.
  if (!peers.empty() && window_ends && now < *window_ends)
    wake_at = *window_ends;
  else
    flush_now = true;
}

/// Keeps only the changes that readers see, for the report.
void gossip::impl::only_seen(crdt::changes& did) {
  for (const auto& c : did)
    if (st.table().view(c.what).replica().name == st.self().name) out.own_changes.push_back(c);
  std::erase_if(did, [](const crdt::change& c) { return !c.seen; });
}

// -- the flush ----------------------------------------------------------------

void gossip::impl::on(const timer_due&) {
  flush(false);
  check_graces();
  check_leases();
}

bool gossip::impl::open_window() {
  std::int64_t up = 0;
  bool slow = false;
  auto round_trip = ack_timer::max_round_trip;
  for (auto& [name, p] : peers.in_order()) {
    if (!p.link.up || !p.up()) continue;
    ++up;
    round_trip = std::min(round_trip, p.acks.round_trip());
    // An earlier release does not acknowledge on request, so the speed of its link is unknown.
    slow = slow || p.sync.support != sync_support::native || p.acks.is_slow(now);
  }
  pacer.count_changes(std::exchange(unpaced_changes, 0), now);
  const bool wants_ack = pacer.count_flush(up, now);
  window_ends = now + (slow ? pacer.full_window(up) : pacer.window(up, round_trip));
  return wants_ack;
}

/// A flush costs a frame for every peer. So if only a few peers need the changes now, they get a
/// copy, and the window stays open.
void gossip::impl::on(const op_push& e) {
  if (st.clock() == flushed) return;
  const auto push = [this](const std::string& name) {
    const auto i = peers.find(name);
    return i == peers.end() || !i->second.link.up || push_early(i->second);
  };
  if (2 * e.nodes.size() >= peers.size() || !std::all_of(e.nodes.begin(), e.nodes.end(), push))
    flush(false);
}

/// Returns false if the peer cannot be sent the changes in one range.
bool gossip::impl::push_early(peer& p) {
  if (!p.up()) return false;
  auto rest = st.begin_answer(std::max(flushed, p.pushed));
  if (st.done(rest)) return true;
  if (!rest.by_log) return false;
  auto range = st.next_piece(rest, {}, cutting.max_frame_presences, cutting.max_frame_bytes);
  if (!range || !st.done(rest)) return false;
  auto f = heartbeat();
  f.deltas.push_back(std::move(*range));
  const auto bytes = outbox::pack(f);
  if (!p.flow.fits(bytes->size(), peer_window)) return false;
  p.pushed = st.clock();
  p.flow.sent(p.pushed, bytes->size());
  box.send(p.life->id.name, f.kind, bytes);
  return true;
}

/// Closes the open delta (flushed, clock] and pushes it. It is encoded once and sent to
/// every peer that is up. The next delta always starts where this one ended.
bool gossip::impl::flush(bool tick) {
  wake_at.reset();
  flush_now = false;
  const auto a = flushed, b = st.clock();
  if (a == b) return false;
  flushed = b;
  const auto oldest = std::exchange(oldest_change_ms, 0);
  flushed_sum = st.audit_sum(st.self());
  const bool wants_ack = open_window();
  changed = true; // rule "echo": see the tick
  silent = 0;

  auto takes_deltas = [](const peer& p) { return p.link.up && p.up(); };
  const bool wanted = std::any_of(peers.begin(), peers.end(),
                                  [&](const auto& x) { return takes_deltas(x.second); });
  const auto cut = wanted ? cut_open_delta(a, oldest, wants_ack) : cut_frames{};
  const bool too_large = wanted && cut.frames.empty(); // all peers pull it, without waiting
  std::vector<std::string_view> deltas_to, bare_to;
  for (auto& [name, p] : peers.in_order()) {
    if (!p.link.up) continue;
    if (p.up() && !cut.frames.empty() && p.flow.fits(cut.bytes, peer_window)) {
      p.flow.sent(b, cut.bytes);
      if (wants_ack) p.acks.requested(b, now);
      if (cut.has_parts) p.sync.doubtful = b;
      deltas_to.push_back(name);
    } else if (tick || !p.life || (too_large && p.up())) {
      bare_to.push_back(name);
    }
  }
  for (auto& bytes : cut.frames)
    for (auto to : deltas_to) box.send(to, frame_kind::heartbeat, bytes);
  if (bare_to.empty()) return true;
  // Peers that are behind, down or unknown get the clocks only, and will pull.
  const auto bare = outbox::pack(heartbeat());
  for (auto to : bare_to) box.send(to, frame_kind::heartbeat, bare);
  return true;
}

/// Cuts (a, clock] into frames. Returns none if they exceed the send window of a peer:
/// then only the clocks go out, and each peer pulls at its own pace.
gossip::impl::cut_frames gossip::impl::cut_open_delta(crdt::clock_value a,
                                                      std::uint64_t oldest_ms, bool wants_ack) {
  cut_frames cut;
  const crdt::answer_id id{st.self(), ++answer_no};
  auto e = st.begin_answer(a);
  cut.has_parts = !e.by_log;
  while (!st.done(e)) {
    auto piece = st.next_piece(e, id, cutting.max_frame_presences, cutting.max_frame_bytes);
    if (!piece) return {};
    const bool last = st.done(e);
    frame f;
    if (last) {
      f = heartbeat();
      f.wants_ack = wants_ack;
    } else {
      f.kind = frame_kind::heartbeat;
      f.from = st.self();
      // A frame announces no more than it and its predecessors carry: otherwise the
      // first of several would look like a gap and cause a pull. It announces no less
      // than was announced before, although parts begin again at the first dot.
      f.clocks = {{st.self(), std::max(a, e.cursor)}};
    }
    f.oldest_change_ms = oldest_ms;
    f.deltas.push_back(std::move(*piece));
    cut.frames.push_back(outbox::pack(f));
    cut.bytes += cut.frames.back()->size();
    if (cut.bytes > peer_window) return {};
  }
  return cut;
}

// -- lives of our own ---------------------------------------------------------

/// Rule "bump": a node that hears its own name with a higher incarnation begins a life
/// above it. Otherwise, after the host's clock went back, all others would take the new
/// life for an old one and never show it.
void gossip::impl::check_name_conflict(const frame& f, std::uint64_t wall_us) {
  const auto& self = st.self();
  const replica_id* above = f.from.name == self.name && f.from.inc > self.inc ? &f.from : nullptr;
  for (auto& [who, clock] : f.clocks)
    if (who.name == self.name && who.inc > self.inc && (!above || above->inc < who.inc))
      above = &who;
  if (!above) return;
  constexpr auto top = std::numeric_limits<std::uint64_t>::max();
  // No peer may drive us so far ahead that others refuse us, or that we do not believe it after a
  // restart.
  const auto most = wall_us == 0 ? top : wall_us + max_ahead_us - 2 * hour_us;
  const bool believable = above->inc.start_us <= most;
  stats.lives_refused += !believable;
  if (believable && above->inc.start_us < top && ended.may_be_reborn(now)) {
    be_reborn(above->inc, most);
  } else if (!conflict_told || now - *conflict_told >= opt.broadcast_period) {
    // Two living nodes of one name would rise above each other for ever. Keep the
    // current life for now, and report the conflict.
    conflict_told = now;
    note(tracker_event_kind::name_conflict, *above);
  }
}

void gossip::impl::be_reborn(const incarnation& above, std::uint64_t most_start_us) {
  const auto old = st.self();
  crdt::changes leaves, joins;
  // The last rebirth that need not wait leaps ahead: delayed frames may name one former
  // life of ours after the other, each higher than the one before, and a peer that
  // remembers the highest would ignore us.
  const bool leaps = ended.was_last_rebirth() && most_start_us - above.start_us >= hour_us;
  const auto leap = leaps ? hour_us : 1;
  st.rebirth({old.name, {above.start_us + leap, old.inc.salt}}, leaves, joins);
  if (drain) {
    only_seen(leaves);
    only_seen(joins);
  }
  report_of(old) = std::move(leaves);
  report_of(st.self()) = std::move(joins);
  flushed = 0;
  oldest_change_ms = 0; // restored presences did not change now
  // Peers ignore frames of the old life from now on, so its answers, bytes under way and
  // pulls are void.
  for (auto& [name, p] : peers) {
    p.flow.clear();
    p.reply.reset();
    p.pull.abandon();
    p.drain_heard = false;
    p.forget_requests();
    p.sync.doubtful = 0;
  }
  flushed_sum = 0;
  ++stats.rebirths;
  note(tracker_event_kind::reborn, st.self());
  if (!flush(true)) announce();
}

// -- the end ------------------------------------------------------------------

void gossip::impl::on(const flip_a_bit& e) {
  if (!st.flip_a_bit(e.topic, e.key)) out.code = errc::nopresence;
}

void gossip::impl::on(const say_bye&) {
  flush(false);
  frame f;
  f.kind = frame_kind::bye;
  f.from = st.self();
  f.drain = drain_left();
  const auto bytes = outbox::pack(f);
  for (auto& [name, p] : peers)
    if (p.link.up) box.send(name, frame_kind::bye, bytes);
  closed = true;
}

} // namespace rollcall::cluster
