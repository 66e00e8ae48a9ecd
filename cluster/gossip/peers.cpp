// Peers: links; up, down, permdown; drains and leases; eviction when a limit is reached.
#include "cluster/gossip/impl.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::cluster {

namespace {

bool is_shown(const peer_life& x) { return x.lease && !x.lease_over; }

/// Eviction order of two replicas that are down: one that is still shown goes last,
/// otherwise the one that was heard longest ago goes first.
bool goes_before(const peer_life& a, const peer_life& b) {
  return is_shown(a) != is_shown(b) ? is_shown(b) : a.heard < b.heard;
}

} // namespace

// -- links --------------------------------------------------------------------

void gossip::impl::on(const link_up& e) {
  if (e.node == st.self().name) return;
  auto i = peers.find(e.node);
  if (i == peers.end()) {
    if (!place_for_link()) return;
    i = peers.try_emplace(std::string{e.node}).first;
  }
  auto& p = i->second;
  // A node that has started again may have no such tracker yet, or be refused: what we hold of its
  // former life leaves in time all the same.
  const bool is_back = !p.life || p.life->node == e.life;
  p.link = {true, is_back ? std::nullopt : p.link.deadline, e.life};
  // Frames under way were lost with the previous link.
  p.pull.abandon();
  p.flow.clear();
  p.answered.clear();
  p.forget_requests();
  touch(e.node);
  greet(*i);
}

void gossip::impl::on(const link_down& e) {
  auto i = peers.find(e.node);
  if (i == peers.end() || !i->second.link.up) return;
  auto& p = i->second;
  alive.link_lost(p.link, now);
  if (!p.up()) p.link.deadline.reset();
  if (p.link.deadline) st.set_leaving(p.life->id, true);
  if (p.link.deadline && (!next_grace || *p.link.deadline < *next_grace))
    next_grace = p.link.deadline;
  p.pull.abandon();
  p.flow.clear();
  p.answered.clear();
  forget_if_empty(e.node);
}

/// Rule "arriving": the time in which a link delivers bytes is no silence of the peer, since its
/// frame may be the one that is arriving, or be queued behind it.
void gossip::impl::on(const link_receiving& e) {
  const auto i = peers.find(e.node);
  if (i == peers.end() || !i->second.link.up) return;
  auto& p = i->second;
  if (p.up() && p.life->node == p.link.node && p.link.may_be_receiving(now))
    liveness::forgive(*p.life, now - *p.link.received_at, now);
  p.link.received_at = now;
  p.link.awaits_frame = true;
  link_was_slow = true;
}

void gossip::impl::check_graces() {
  if (!next_grace || now < *next_grace) return;
  next_grace.reset();
  for (auto& [name, p] : peers) {
    if (alive.grace_over(p.link, now) && p.up()) hide(p);
    if (p.link.deadline && (!next_grace || *p.link.deadline < *next_grace))
      next_grace = p.link.deadline;
  }
}

// -- up, down, permdown -------------------------------------------------------

bool gossip::impl::come_up(peer& p, const frame& f) {
  if (!p.life) {
    // The life comes back after permdown while its dropped slice is still being swept:
    // its joins would be reported before the leaves. The frame counts as lost.
    if (!make_room()) {
      keep_out(f.from, "max_replicas");
      return false;
    }
    if (!st.open(f.from)) return false;
    p.life.emplace();
    p.life->id = f.from;
    p.life->copy = st.copy_of(f.from);
  } else {
    p.life->up = true;
    begin_catch_up(p, f);
  }
  count_gap(p);
  note(tracker_event_kind::replica_up, f.from);
  return true;
}

/// Rule "catch_up": the hidden presences of a replica that is back stay hidden until the changes
/// that we missed are merged. Otherwise those that have left would join again for a round trip.
/// New presences are shown at once, because a join has to take over when it is merged.
void gossip::impl::begin_catch_up(peer& p, const frame& f) {
  auto& life = *p.life;
  const bool stayed_visible = life.copy->shown && !life.copy->only_new; // It is draining.
  if (life.lease_over || stayed_visible) return;
  const auto* clock = find_clock(f.clocks, f.from);
  life.catch_up_clock = std::max(life.announced_clock, clock != nullptr ? *clock : 0);
  life.catch_up_deadline = now + behind_after;
  st.show_only_new(life.id);
  check_catch_up(p);
}

/// Requires a peer that is up.
void gossip::impl::check_catch_up(peer& p) {
  const auto& life = *p.life;
  if (!life.copy->only_new) return;
  if (life.copy->prefix < life.catch_up_clock && now < life.catch_up_deadline) return;
  st.set_visible(life.id, true);
  revealing.insert(life.id.name);
  sweep_now = true;
}

void gossip::impl::hide(peer& p) {
  p.life->up = false;
  touch(p.life->id.name);
  count_gap(p);
  if (!p.life->lease) { // otherwise it is shown until the lease ends
    st.set_leaving(p.life->id, false);
    st.set_visible(p.life->id, false);
  }
  sweep_now = true;
  note(tracker_event_kind::replica_down, p.life->id);
}

void gossip::impl::drop(peer_map::iterator i, bool final, leave_reason why) {
  auto& p = i->second;
  const auto id = p.life->id;
  if (p.life->up) note(tracker_event_kind::replica_down, id);
  if (const auto until = lease_of_ended(p, why); final && until && *until > now) {
    if (lingering.size() >= opt.limits.max_replicas) evict_lingering();
    forget_lingering_of(id.name);
    st.linger(id);
    lingering.push_back({id, *until, why});
    wake_for_lease(*until);
  } else {
    st.drop(id, why);
  }
  sweep_now = true;
  p.forget_life();
  touch(id.name);
  count_gap(p);
  p.link.deadline.reset();
  note(tracker_event_kind::replica_permdown, id);
  if (final) ended.end(id, now);
  forget_if_empty(id.name);
}

void gossip::impl::forget_if_empty(std::string_view name) {
  auto i = peers.find(name);
  if (i != peers.end() && !i->second.link.up && !i->second.life) peers.erase(i);
}

// -- drains and leases --------------------------------------------------------
//
// Our own drain, drains of peers, and lives that ended while their presences may still come back
// (crdt/view.hpp).

void gossip::impl::on(const op_drain& e) {
  if (e.lease <= instant{0} || e.lease > opt.permdown_period) {
    out.code = errc::bad_lease;
    return;
  }
  const auto until = now + e.lease;
  drain = drain ? std::min(*drain, until) : until;
  st.set_leaving(st.self(), true);
  wake_for_lease(*drain);
  if (!drain_wait_ends) {
    drain_wait_ends = now + std::min(e.lease, most_drain_wait);
    wake_for_lease(*drain_wait_ends);
  }
  flush(false); // earlier joins must reach the peers before the drain
  announce();
  changed = true;
}

void gossip::impl::wake_for_lease(instant until) {
  if (!next_lease || until < *next_lease) next_lease = until;
}

/// Rule "heard": a drain is answered once all linked peers have heard of it. Otherwise a
/// client that moves as soon as the drain is answered may be tracked on a peer that does
/// not know of it: both presences are shown there until the lease ends. The wait is
/// bounded, since a peer may have stopped.
bool gossip::impl::drain_waits() const {
  if (!drain || closed || now >= *drain_wait_ends) return false;
  return std::any_of(peers.begin(), peers.end(), [](const auto& x) {
    const auto& p = x.second;
    return p.link.up && p.up() && !p.drain_heard;
  });
}

/// The lease is cut to permdown_period: a replica must not be shown for longer than its
/// end is remembered.
void gossip::impl::hear_of_drain(peer_life& life, instant left) {
  const auto until = now + std::min<instant>(left, opt.permdown_period);
  life.lease = life.lease ? std::min(*life.lease, until) : until;
  if (life.lease_over) return;
  st.set_leaving(life.id, true);
  wake_for_lease(*life.lease);
}

/// Returns until when the presences of a life that ended stay shown: until the end of
/// its lease if it was draining; for the grace of a lost link if the node started again
/// and was shown. None: they leave now.
std::optional<instant> gossip::impl::lease_of_ended(const peer& p, leave_reason why) const {
  const auto& life = *p.life;
  if (life.lease) {
    if (life.lease_over) return std::nullopt;
    return life.lease;
  }
  if (why != leave_reason::superseded || !life.up || !opt.link_grace) return std::nullopt;
  // A deadline in the past means that this node stood still and did not check it.
  const auto lost = p.link.up ? now : p.link.deadline.value_or(now);
  const auto until = lost > now ? lost : now + *opt.link_grace;
  return std::min(until, now + opt.effective_down_period()); // as if the node had not come back
}

void gossip::impl::check_leases() {
  if (!next_lease || now < *next_lease) return;
  next_lease.reset();
  const auto over = [&](instant until) {
    if (until > now) wake_for_lease(until);
    return until <= now;
  };
  if (drain && !drained) drained = over(*drain);
  if (drain) over(*drain_wait_ends);
  for (auto& [name, p] : peers) {
    if (!p.life || !p.life->lease || p.life->lease_over) continue;
    p.life->lease_over = over(*p.life->lease);
    if (!p.life->lease_over) continue;
    st.set_visible(p.life->id, false,
                   p.life->up ? leave_reason::node_left : leave_reason::node_down);
    sweep_now = true;
  }
  std::erase_if(lingering, [&](const ended_life& x) {
    if (!over(x.until)) return false;
    st.drop(x.id, x.why);
    return sweep_now = true;
  });
}

/// Our lease is over and this node still runs: presences that no other node took over
/// leave.
void gossip::impl::drop_drained_piece() {
  crdt::changes did;
  std::vector<std::uint64_t> actors;
  st.untrack_any(opt.limits.batch, leave_reason::node_left, did, actors);
  report_changes(std::move(did));
  for (auto actor : actors)
    if (st.table().count_of_actor(actor) == 0) {
      untracks.erase(actor);
      out.untracked.push_back(actor);
    }
}

// -- greetings ----------------------------------------------------------------

/// Rule "greet": a peer that is new or back, or whose link came up, gets a heartbeat at
/// once. Otherwise a newcomer in an idle cluster waits for the next one.
void gossip::impl::greet(peer_map::value_type& x) {
  auto& [name, p] = x;
  if (!p.link.up) return;
  auto f = heartbeat_to(p);
  bool brings = restored && !std::exchange(p.greeted, true) && bring_all(f);
  auto bytes = outbox::pack(f);
  if (brings && !p.flow.fits(bytes->size(), peer_window)) {
    brings = false; // the peer pulls instead
    bytes = outbox::pack(heartbeat_to(p));
  }
  if (brings) p.flow.sent(st.clock(), bytes->size());
  box.send(name, f.kind, bytes);
  p.flow.told_clocks();
}

/// A restored life sends its presences with its first heartbeat if one frame can hold
/// them. A peer then drops the old life and has the new one in the same step, so no
/// presence is seen to leave and come back. Larger ones are pulled in pieces.
bool gossip::impl::bring_all(frame& f) {
  auto e = st.begin_answer(0);
  auto all = st.next_piece(e, {st.self(), ++answer_no}, cutting.max_frame_presences,
                           cutting.max_frame_bytes);
  if (!all || !st.done(e)) return false;
  // The piece includes the open delta, but the frame announces the clock of the last
  // flush: the next frame may be sent before the flush, and announces that clock.
  f.deltas.push_back(std::move(*all));
  return true;
}

// -- room ---------------------------------------------------------------------

// Replicas that are down make room for living ones, the longest down first. If that is not enough,
// it is reported and counted, and what was kept out is pulled once there is room.

/// Makes room for one more life.
bool gossip::impl::make_room() {
  return st.slices_held() < opt.limits.max_replicas || evict_longest_down();
}

peer_map::iterator gossip::impl::longest_down() {
  auto victim = peers.end();
  for (auto i = peers.begin(); i != peers.end(); ++i) {
    const auto& life = i->second.life;
    if (!life || life->up) continue;
    if (victim == peers.end() || goes_before(*life, *victim->second.life)) victim = i;
  }
  return victim;
}

bool gossip::impl::evict_longest_down() {
  const auto victim = longest_down();
  if (victim == peers.end()) return false;
  ++stats.evicted;
  drop(victim, false, leave_reason::node_down);
  return true;
}

/// Frees the presences of a replica that is not up: of a hidden one if there is one, else
/// of a former life that is still shown, else of one that is down and still shown.
bool gossip::impl::evict_presences() {
  const auto victim = longest_down();
  const bool hidden = victim != peers.end() && !is_shown(*victim->second.life);
  return (!hidden && evict_lingering()) || evict_longest_down();
}

/// Drops the former life whose lease ends first.
bool gossip::impl::evict_lingering() {
  if (lingering.empty()) return false;
  const auto first = std::min_element(lingering.begin(), lingering.end(),
                                      [](auto& a, auto& b) { return a.until < b.until; });
  ++stats.evicted;
  st.drop(first->id, first->why);
  lingering.erase(first);
  sweep_now = true;
  return true;
}

/// Drops the oldest former life of that name if there are many. Each life has limits of its own, so
/// a member that begins one after the other could fill the table.
void gossip::impl::forget_lingering_of(std::string_view name) {
  constexpr std::ptrdiff_t most = 8;
  const auto same = [&](const ended_life& x) { return x.id.name == name; };
  if (std::count_if(lingering.begin(), lingering.end(), same) < most) return;
  const auto first = std::find_if(lingering.begin(), lingering.end(), same);
  ++stats.evicted;
  st.drop(first->id, first->why);
  lingering.erase(first);
}

/// Returns true if one more link can be held. There are more places for links than for
/// lives: a link costs little, and the event that reports it is not repeated.
bool gossip::impl::place_for_link() {
  const auto max = opt.limits.max_replicas;
  if (peers.size() < max + std::max<std::size_t>(1024, max)) return true;
  links_missed = true;
  ++stats.no_room;
  return false;
}

/// Counts each case, and reports at most one per down_period.
void gossip::impl::keep_out(const replica_id& who, std::string_view limit) {
  ++stats.no_room;
  if (room_told && now - *room_told < opt.effective_down_period()) return;
  room_told = now;
  note(tracker_event_kind::no_room, who, limit);
}

} // namespace rollcall::cluster
