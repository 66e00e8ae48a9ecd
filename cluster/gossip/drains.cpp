#include "cluster/gossip/drains.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::cluster {

// -- our own drain ------------------------------------------------------------

void drains::on(const op_drain& e) {
  if (e.lease <= instant{0} || e.lease > ctx_.opt.permdown_period) {
    ctx_.out.code = errc::bad_lease;
    return;
  }
  const auto until = ctx_.now + e.lease;
  drain_ = drain_ ? std::min(*drain_, until) : until;
  real_drain_ = std::min(real_drain_, until + ctx_.frozen_time);
  ctx_.st.set_leaving(ctx_.st.self(), true);
  ctx_.deadlines.set_no_later_than(due::lease, *drain_);
  if (!drain_wait_ends_) {
    drain_wait_ends_ = ctx_.now + std::min(e.lease, most_drain_wait);
    ctx_.deadlines.set_no_later_than(due::lease, *drain_wait_ends_);
  }
  sender_.announce_drain(*drain_);
}

/// Rule "heard": a drain is answered once all linked peers have heard of it. Otherwise a
/// client that moves as soon as the drain is answered may be tracked on a peer that does
/// not know of it: both presences are shown there until the lease ends. The wait is
/// bounded, since a peer may have stopped.
bool drains::drain_waits() const {
  if (!drain_ || ctx_.now >= *drain_wait_ends_) return false;
  return std::any_of(ctx_.peers.begin(), ctx_.peers.end(), [](const auto& x) {
    const auto& p = x.second;
    return (p.link.up || p.link.deadline) && p.up() && !p.drain_heard; // A lost link may return.
  });
}

/// Keeps only the changes that readers see, for the report.
void drains::only_seen(crdt::changes& did) {
  for (const auto& c : did)
    if (ctx_.st.table().view(c.what).replica().name == ctx_.st.self().name)
      ctx_.out.own_changes.push_back(c);
  std::erase_if(did, [](const crdt::change& c) { return !c.seen; });
}

// -- leases of peers ----------------------------------------------------------

void drains::hear_drain_fields(peer& p, const frame& f) {
  // A frame to our former life acknowledges the drain of that life.
  p.drain_heard |= f.drain_heard && find_clock(f.clocks, ctx_.st.self()) != nullptr;
  if (f.drain) {
    const bool news = !p.life->lease;
    hear_of_drain(p, f);
    // A node that was frozen past its drain still has presences, which may arrive before a timer.
    if (news && *f.drain == instant{0}) end_lease(*p.life);
    if (news && p.link.up)
      ctx_.box.send(f.from.name, sender_.heartbeat_to(p));           // its drain is answered then
  } else if (p.link.up && !p.life->lease && p.life->copy->leaving) { // its link is back in time
    ctx_.st.set_leaving(f.from, false);
    ctx_.sweep_now = true;
  }
}

/// The lease is cut to permdown_period: a replica must not be shown for longer than its
/// end is remembered.
void drains::hear_of_drain(peer& p, const frame& f) {
  auto& life = *p.life;
  const auto until = ctx_.now + std::min<instant>(*f.drain, ctx_.opt.permdown_period);
  if (!life.lease) known_drains_.note_drain(life);
  life.lease = life.lease ? std::min(*life.lease, until) : until;
  // Wall clocks may differ, so they count only for the time that the frame may have waited.
  const auto sent = ctx_.now < backlog_read_at_ && f.deltas.empty() ? f.oldest_change_ms : 0;
  const instant stamp_age{sent != 0 && sent < ctx_.wall_ms() ? ctx_.wall_ms() - sent : 0};
  const auto age = std::min(stamp_age, last_freeze_);
  life.real_lease = std::min(life.real_lease, until + ctx_.frozen_time - age);
  if (age != instant{0}) shorten(*life.lease, life.real_lease);
  if (life.lease_over) return;
  ctx_.st.set_leaving(life.id, true);
  ctx_.deadlines.set_no_later_than(due::lease, *life.lease);
}

/// Returns until when the presences of a life that ended stay shown: until the end of
/// its lease if it was draining; for the grace of a lost link if the node started again
/// and was shown. None: they leave now.
std::optional<instant> drains::lease_of_ended(const peer& p, leave_reason why) const {
  const auto& life = *p.life;
  if (life.lease) {
    if (life.lease_over) return std::nullopt;
    return life.lease;
  }
  if (why != leave_reason::superseded || !life.up) return std::nullopt;
  if (ctx_.opt.link_grace.value_or(instant{0}) == instant{0}) {
    // If only its shard has restarted, the same presences are on their way.
    const bool is_same_process =
        p.link.up && p.link.node == life.node && life.node != incarnation{};
    return is_same_process ? std::optional{ctx_.now + instant{1}} : std::nullopt;
  }
  // A deadline in the past means that this node stood still and did not check it.
  const auto lost = p.link.up ? ctx_.now : p.link.deadline.value_or(ctx_.now);
  const auto until = lost > ctx_.now ? lost : ctx_.now + *ctx_.opt.link_grace;
  return std::min(until,
                  ctx_.now + ctx_.opt.effective_down_period()); // as if the node had not come back
}

void drains::linger_or_drop(const peer& p, bool final, leave_reason why) {
  const auto& id = p.life->id;
  known_drains_.note_dropped(*p.life->copy);
  if (const auto until = lease_of_ended(p, why); final && until && *until > ctx_.now) {
    if (lingering_.size() >= ctx_.opt.limits.max_replicas) evict_lingering();
    forget_lingering_of(id.name);
    // Its successor may show the refs that a sweep has not reached yet.
    if (why == leave_reason::superseded && p.life->copy->shown && p.life->copy->is_swept)
      ctx_.st.show_only_new(id);
    ctx_.st.linger(id);
    lingering_.push_back({id, *until, p.life->real_lease, why, p.life->lease.has_value()});
    ctx_.deadlines.set_no_later_than(due::lease, *until);
  } else {
    ctx_.st.drop(id, why);
  }
  ctx_.sweep_now = true;
}

/// Rule "successor": the first state of the next incarnation may take longer than `link_grace`.
bool drains::awaits_successor(const ended_life& x) const {
  const auto i = ctx_.peers.find(x.id.name);
  if (x.is_drain || i == ctx_.peers.end() || !i->second.up()) return false;
  const auto& next = *i->second.life;
  if (!next.sync_clock && !next.is_unannounced && next.announced_clock == 0
      && next.copy->as_of == 0) // Its size is unknown.
    return ctx_.now - next.first_frame < behind_after;
  return next.copy->whole_at == 0 && next.fresh.is_catching_up()
         && !next.fresh.is_catch_up_overdue();
}

void drains::end_lease(peer_life& life) {
  life.lease_over = true;
  ctx_.st.set_visible(life.id, false, life.up ? leave_reason::node_left : leave_reason::node_down);
  ctx_.sweep_now = true;
}

void drains::check_leases() {
  if (!ctx_.deadlines.take_if_due(due::lease, ctx_.now)) return;
  const auto own_is_over = [&](instant until) {
    if (until > ctx_.now) ctx_.deadlines.set_no_later_than(due::lease, until);
    return until <= ctx_.now;
  };
  if (drain_ && !drained_) drained_ = own_is_over(*drain_);
  if (drain_) own_is_over(*drain_wait_ends_);
  const auto over = [&](instant until) {
    if (until <= ctx_.heard_until()) return true;
    ctx_.deadlines.set_no_later_than(due::lease, ctx_.check_time(until));
    return false;
  };
  for (auto& [name, p] : ctx_.peers) {
    if (!p.life || !p.life->lease || p.life->lease_over) continue;
    if (over(*p.life->lease)) end_lease(*p.life);
  }
  std::erase_if(lingering_, [&](const ended_life& x) {
    if (!over(awaits_successor(x) ? std::max(x.until, ctx_.now + max_lag) : x.until)) return false;
    // A successor that went down before its first state may have tracked them all again.
    const auto next = ctx_.peers.find(x.id.name);
    const bool is_unknown = !x.is_drain && next != ctx_.peers.end() && next->second.life
                            && !next->second.up() && next->second.life->copy->whole_at == 0;
    ctx_.st.drop(x.id, is_unknown ? leave_reason::node_down : x.why);
    return ctx_.sweep_now = true;
  });
}

/// Drops the former life whose lease ends first.
bool drains::evict_lingering() {
  if (lingering_.empty()) return false;
  const auto first = std::min_element(lingering_.begin(), lingering_.end(),
                                      [](auto& a, auto& b) { return a.until < b.until; });
  ++ctx_.stats.evicted;
  ctx_.st.drop(first->id, first->why);
  lingering_.erase(first);
  ctx_.sweep_now = true;
  return true;
}

/// Drops the oldest former life of that name if there are many. Each life has limits of its own, so
/// a member that begins one after the other could fill the table.
void drains::forget_lingering_of(std::string_view name) {
  constexpr std::ptrdiff_t most = 8;
  const auto same = [&](const ended_life& x) { return x.id.name == name; };
  if (std::count_if(lingering_.begin(), lingering_.end(), same) < most) return;
  const auto first = std::find_if(lingering_.begin(), lingering_.end(), same);
  ++ctx_.stats.evicted;
  ctx_.st.drop(first->id, first->why);
  lingering_.erase(first);
}

// -- freezes ------------------------------------------------------------------

void drains::notice_freezes() {
  if (known_frozen_time_ == ctx_.frozen_time) return;
  last_freeze_ = ctx_.frozen_time - std::exchange(known_frozen_time_, ctx_.frozen_time);
  backlog_read_at_ = ctx_.now + instant{1000}; // Reading full socket buffers takes far less.
  if (drain_) shorten(*drain_, real_drain_);
  for (auto& [name, p] : ctx_.peers)
    if (p.life && p.life->lease) shorten(*p.life->lease, p.life->real_lease);
  for (auto& x : lingering_)
    if (x.is_drain) shorten(x.until, x.real_until);
}

/// The grace lets this node learn who has moved, so that those users are never shown as offline.
void drains::shorten(instant& until, instant real_until) {
  const auto latest = ctx_.now + std::max(real_until - ctx_.real_now(), ctx_.grace_after_freeze);
  if (until <= latest) return;
  until = latest;
  ctx_.deadlines.set_no_later_than(due::lease, until);
}

// -- copies that a peer has passed on -------------------------------------------

std::optional<instant> drains::end_of_drain(const replica_id& id) const {
  std::optional<instant> until;
  if (ctx_.st.holds(id)) until = ctx_.peers.find(id.name)->second.life->lease;
  for (const auto& x : lingering_)
    if (x.id == id && x.is_drain) until = x.until;
  if (!until || *until <= ctx_.now) return std::nullopt;
  const auto* copy = ctx_.st.any_copy(id);
  return copy->shown && !copy->only_new ? until : std::nullopt;
}

instant drains::time_left_of(const replica_id& id) const {
  auto until = ctx_.real_now();
  if (ctx_.st.holds(id)) until = ctx_.peers.find(id.name)->second.life->real_lease;
  for (const auto& x : lingering_)
    if (x.id == id && x.is_drain) until = x.real_until;
  return std::max(until - ctx_.real_now(), instant{0});
}

bool drains::adopt(const replica_id& id, instant left) {
  if (lingering_.size() >= ctx_.opt.limits.max_replicas || !ctx_.st.open_lingering(id)) return false;
  const auto until = ctx_.now + std::min<instant>(left, ctx_.opt.permdown_period);
  lingering_.push_back({id, until, until + ctx_.frozen_time, leave_reason::node_left, true, true});
  ctx_.deadlines.set_no_later_than(due::lease, until);
  return true;
}

incarnation drains::latest_adopted(std::string_view name) const {
  incarnation latest;
  for (const auto& x : lingering_) {
    if (!x.is_adopted || x.id.name != name) continue;
    // A peer may invent a start time, and a running node must be able to outbid it.
    if (x.id.inc.start_us < ctx_.wall_ms() * 1000 + max_ahead_us) latest = std::max(latest, x.id.inc);
  }
  return latest;
}

bool drains::return_to_owner(const frame& f) {
  const auto adopted = std::find_if(lingering_.begin(), lingering_.end(),
                                    [&](const auto& x) { return x.is_adopted && x.id == f.from; });
  // Only a frame with a sum says whether its sender drains.
  if (adopted == lingering_.end() || !f.sum) return false;
  lingering_.erase(adopted);
  if (f.drain && ctx_.st.hold_again(f.from)) return true;
  // The owner knows better than the peer.
  ctx_.st.drop(f.from, leave_reason::node_down);
  ctx_.sweep_now = true;
  return false;
}

} // namespace rollcall::cluster
