#include "cluster/gossip/peer_lives.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace rollcall::cluster {

namespace {

bool is_shown(const peer_life& x) { return x.lease && !x.lease_over; }

/// Eviction order of two replicas that are down: one that is still shown goes last,
/// otherwise the one that was heard longest ago goes first.
bool goes_before(const peer_life& a, const peer_life& b) {
  return is_shown(a) != is_shown(b) ? is_shown(b) : a.heard < b.heard;
}

/// Returns when a replica is forgotten that is down, and that its linked node no longer runs.
/// Otherwise it would count as lost until permdown.
std::optional<instant> when_to_forget(const peer& p, instant now) {
  if (!p.life || p.up() || !p.link.up || !p.link.lacks_tracker) return std::nullopt;
  return is_shown(*p.life) ? *p.life->lease : now;
}

} // namespace

// -- links --------------------------------------------------------------------

void peer_lives::on(const link_up& e) {
  if (e.node == ctx_.st.self().name) return;
  auto i = ctx_.peers.find(e.node);
  if (i == ctx_.peers.end()) {
    if (!place_for_link()) return;
    i = ctx_.peers.try_emplace(std::string{e.node}).first;
  }
  auto& p = i->second;
  p.link = {true, p.link.deadline, e.life};
  p.link.lacks_tracker = e.lacks_tracker;
  review_tracker(p);
  // Frames under way were lost with the previous link.
  p.forget_frames_in_flight();
  p.forget_requests();
  ctx_.touch(e.node);
  sender_.greet(*i);
}

void peer_lives::on(const link_update& e) {
  const auto i = ctx_.peers.find(e.node);
  if (i == ctx_.peers.end() || !i->second.link.up) return;
  i->second.link.lacks_tracker = e.lacks_tracker;
  review_tracker(i->second);
}

/// Decides whether a link that is up ends the grace of its replica. The replica's silence cannot
/// decide that, because its handler may block.
void peer_lives::review_tracker(peer& p) {
  // A node that has started again may have no such tracker yet, or be refused: what we hold of its
  // former life leaves in time all the same.
  const bool is_same_node = !p.life || p.life->node == p.link.node;
  // The presences of a drain leave at its end in any case.
  const bool has_lost_bye =
      p.link.lacks_tracker && !p.link.has_carried_frame && p.up() && !p.life->lease;
  if (is_same_node) p.link.deadline.reset();
  if (has_lost_bye) alive_.start_grace(p.link, ctx_.now); // The tracker may be restarting.
  for (const auto time : {p.link.deadline, when_to_forget(p, ctx_.now)})
    if (time) ctx_.deadlines.set_no_later_than(due::grace, *time);
}

void peer_lives::on(const link_down& e) {
  auto i = ctx_.peers.find(e.node);
  if (i == ctx_.peers.end() || !i->second.link.up) return;
  auto& p = i->second;
  alive_.link_lost(p.link, ctx_.now);
  if (!p.up()) p.link.deadline.reset();
  if (p.link.deadline) ctx_.st.set_leaving(p.life->id, true);
  if (p.link.deadline) ctx_.deadlines.set_no_later_than(due::grace, *p.link.deadline);
  p.forget_frames_in_flight();
  forget_if_empty(e.node);
}

/// Rule "arriving": the time in which a link delivers bytes is no silence of the peer, since its
/// frame may be the one that is arriving, or be queued behind it.
void peer_lives::on(const link_receiving& e) {
  const auto i = ctx_.peers.find(e.node);
  if (i == ctx_.peers.end() || !i->second.link.up) return;
  auto& p = i->second;
  if (p.up() && p.life->node == p.link.node && p.link.may_be_receiving(ctx_.now))
    liveness::forgive(*p.life, ctx_.now - *p.link.received_at, ctx_.now);
  p.link.received_at = ctx_.now;
  p.link.awaits_frame = true;
  link_was_slow_ = true;
}

void peer_lives::check_graces() {
  const auto due_at = ctx_.deadlines.at(due::grace).value_or(ctx_.now);
  if (!ctx_.deadlines.take_if_due(due::grace, ctx_.now)) return;
  for (auto next = ctx_.peers.begin(); next != ctx_.peers.end();) {
    const auto i = next++;
    auto& p = i->second;
    const auto forget_at = when_to_forget(p, ctx_.now);
    if (forget_at && *forget_at <= ctx_.heard_until()) {
      // It is not final, since a node whose endpoint has restarted lists no tracker for a moment.
      drop(i, false, leave_reason::node_down);
      continue;
    }
    if (const auto end = p.link.deadline; end && *end <= ctx_.heard_until()) {
      // A check that was put off for the input is not late, and so starts no new grace.
      const auto put_off = std::max(due_at - *end, instant{0});
      if (alive_.grace_over(p.link, ctx_.now - put_off) && p.up()) hide(p);
    }
    for (const auto time : {p.link.deadline, forget_at})
      if (time) ctx_.deadlines.set_no_later_than(due::grace, ctx_.check_time(*time));
  }
}

// -- which frames count -------------------------------------------------------

peer_lives::admission peer_lives::admit(const frame& f, bool by_link) {
  const auto& [name, inc] = f.from;
  auto i = ctx_.peers.find(name);
  const auto over = ended_.ended(name);
  const auto* life = i != ctx_.peers.end() && i->second.life ? &*i->second.life : nullptr;
  // Late frames of an earlier incarnation would show the refs of an adopted copy a second time.
  const auto known = std::max({over.value_or(incarnation{}), life ? life->id.inc : incarnation{},
                               drains_.latest_adopted(name)});
  if (inc < known || (over && inc == *over)) { // rule "ended"
    if (inc < known && f.kind != frame_kind::bye && i != ctx_.peers.end())
      correct(i->second, f, known);
    return {};
  }
  if (life && life->id.inc != inc) { // superseded: final
    sender_.flush_unsent();          // A restarted shard keeps its copy, and must see no gap.
    drop(i, true, leave_reason::superseded);
    life = nullptr;
  }
  if (f.kind == frame_kind::bye) {
    if (life) {
      if (f.drain) drains_.hear_of_drain(i->second, f);
      drop(i, true, leave_reason::node_left);
    }
    ended_.end(f.from, ctx_.now);
    if (i = ctx_.peers.find(name); i != ctx_.peers.end()) i->second.link.said_bye = true;
    return {.said_bye = true};
  }
  i = ctx_.peers.find(name); // it may have been dropped just now
  if (i == ctx_.peers.end()) {
    if (!place_for_link()) return {};
    i = ctx_.peers.try_emplace(name).first;
    if (links_missed_ && by_link) i->second.link.up = true;
  }
  auto& p = i->second;
  if (!p.up()) {
    // A newcomer is ready at the clock of our greeting, so that clock must cover all we have.
    if (!p.life) sender_.flush_unsent();
    if (!come_up(p, f)) {
      forget_if_empty(name);
      return {};
    }
    sender_.greet(*i);
  }
  p.life->heard = p.life->last_frame = ctx_.now;
  p.link.awaits_frame = false;
  p.link.said_bye = false;
  p.link.has_carried_frame = true;
  if (!p.link.is_receiving(ctx_.now)) p.life->fresh.record_idle_link(ctx_.now);
  if (p.link.up) {
    p.life->node = p.link.node;
    p.link.deadline.reset();
  }
  drains_.hear_drain_fields(p, f);
  return {&p};
}

/// Returns true if the sender's life begins too far ahead of our wall clock, and tells
/// it so by a heartbeat: either clock may be the wrong one.
bool peer_lives::from_the_future(const frame& f, std::uint64_t wall_us) {
  if (wall_us == 0 || f.from.inc.start_us <= wall_us + max_ahead_us) return false;
  const auto i = ctx_.peers.find(f.from.name);
  // A life that we hold was not ahead when it came: our own clock went back.
  if (i != ctx_.peers.end() && i->second.life && i->second.life->id == f.from) return false;
  ++ctx_.stats.lives_refused;
  if (i == ctx_.peers.end()) return true;
  auto& p = i->second;
  if (p.refused != f.from.inc) {
    p.refused = f.from.inc;
    ctx_.note(tracker_event_kind::clock_ahead, f.from);
  }
  if (p.link.up && (!p.corrected || ctx_.now - *p.corrected >= ctx_.opt.broadcast_period)) {
    p.corrected = ctx_.now;
    auto h = sender_.heartbeat();
    h.clock_ahead = true;
    ctx_.box.send(f.from.name, h);
  }
  return true;
}

/// Answers a frame of a lower incarnation than the known one: the sender is a dead life,
/// or a living node whose host's clock went back. A living one then begins a higher life
/// (rule "bump"). At most once per period.
void peer_lives::correct(peer& p, const frame& f, const incarnation& known) {
  if (!p.link.up) return;
  if (p.corrected && ctx_.now - *p.corrected < ctx_.opt.broadcast_period) return;
  p.corrected = ctx_.now;
  auto h = sender_.heartbeat();
  replica_id higher{f.from.name, known};
  if (!find_clock(h.clocks, higher)) h.clocks.emplace_back(std::move(higher), 0);
  ctx_.box.send(f.from.name, h);
}

// -- up, down, permdown -------------------------------------------------------

void peer_lives::forgive_lateness() {
  if (const auto lateness = alive_.tick_came(ctx_.now); lateness > instant{0}) {
    for (auto& [name, p] : ctx_.peers)
      if (p.life) liveness::forgive(*p.life, lateness, ctx_.now);
    ended_.forgive(lateness, ctx_.now);
  }
}

/// Peers are only heard later than known here, so nothing is due before `due::verdict`.
void peer_lives::judge_all() {
  if (ctx_.now <= ctx_.deadlines.at(due::verdict).value_or(instant{0})) return;
  auto next_verdict = ctx_.now + alive_.shortest_silence(); // of lives that begin later
  for (auto i = ctx_.peers.begin(); i != ctx_.peers.end();) {
    auto next = std::next(i);
    if (auto& p = i->second; p.life) {
      switch (alive_.judge(*p.life, ctx_.now)) {
      case verdict::fine: // a pull is answered even if nothing is missing
        if (p.up() && ctx_.now > alive_.fine_until(*p.life)) puller_.pull(p);
        break;
      case verdict::down:
        hide(p);
        break;
      // Silence is not final: the same life may come back and is then pulled from 0.
      case verdict::permdown:
        drop(i, false, leave_reason::node_down);
        i = next;
        continue;
      }
      next_verdict = std::min(next_verdict, alive_.fine_until(*p.life));
    }
    i = next;
  }
  ctx_.deadlines.set(due::verdict, next_verdict);
}

bool peer_lives::come_up(peer& p, const frame& f) {
  if (!p.life) {
    // The life comes back after permdown while its dropped slice is still being swept:
    // its joins would be reported before the leaves. The frame counts as lost.
    if (!make_room()) {
      keep_out(f.from, "max_replicas");
      return false;
    }
    if (!drains_.return_to_owner(f) && !ctx_.st.open(f.from)) return false;
    p.life.emplace();
    p.life->id = f.from;
    p.life->first_frame = ctx_.now;
    p.life->is_unannounced = f.kind == frame_kind::state && f.deltas.empty();
    p.life->copy = ctx_.st.copy_of(f.from);
  } else {
    p.life->up = true;
    begin_catch_up(p, f);
  }
  puller_.count_gap(p);
  ctx_.note(tracker_event_kind::replica_up, f.from);
  return true;
}

void peer_lives::hide(peer& p) {
  p.life->up = false;
  ctx_.touch(p.life->id.name);
  puller_.count_gap(p);
  if (!p.life->lease) { // otherwise it is shown until the lease ends
    ctx_.st.set_leaving(p.life->id, false);
    ctx_.st.set_visible(p.life->id, false);
  }
  ctx_.sweep_now = true;
  ctx_.note(tracker_event_kind::replica_down, p.life->id);
  if (const auto time = when_to_forget(p, ctx_.now))
    ctx_.deadlines.set_no_later_than(due::grace, *time);
}

void peer_lives::drop(peer_map::iterator i, bool final, leave_reason why) {
  auto& p = i->second;
  const auto id = p.life->id;
  if (p.life->up) ctx_.note(tracker_event_kind::replica_down, id);
  drains_.linger_or_drop(p, final, why);
  p.forget_life();
  ctx_.touch(id.name);
  puller_.count_gap(p);
  p.link.deadline.reset();
  ctx_.note(tracker_event_kind::replica_permdown, id);
  if (final) ended_.end(id, ctx_.now);
  forget_if_empty(id.name);
}

void peer_lives::forget_if_empty(std::string_view name) {
  auto i = ctx_.peers.find(name);
  if (i != ctx_.peers.end() && !i->second.link.up && !i->second.life) ctx_.peers.erase(i);
}

// -- what readers see ---------------------------------------------------------

/// Rule "catch_up": the hidden presences of a replica that is back stay hidden until the changes
/// that we missed are merged. Otherwise those that have left would join again for a round trip.
/// New presences are shown at once, because a join has to take over when it is merged.
void peer_lives::begin_catch_up(peer& p, const frame& f) {
  auto& life = *p.life;
  const bool stayed_visible = life.copy->shown && !life.copy->only_new; // It is draining.
  if (life.lease_over || stayed_visible) return;
  const auto* clock = find_clock(f.clocks, f.from);
  life.catch_up_clock = std::max(life.announced_clock, clock != nullptr ? *clock : 0);
  life.catch_up_deadline = ctx_.now + behind_after;
  ctx_.st.show_only_new(life.id);
  check_catch_up(p);
}

/// Requires a peer that is up.
void peer_lives::check_catch_up(peer& p) {
  const auto& life = *p.life;
  if (!life.copy->only_new) return;
  if (life.copy->prefix < life.catch_up_clock && ctx_.now < life.catch_up_deadline) return;
  ctx_.st.set_visible(life.id, true);
  revealing_.insert(life.id.name);
  ctx_.sweep_now = true;
}

void peer_lives::finish_reveals() {
  if (!revealing_.empty() && !ctx_.st.sweeping())
    for (const auto& name : std::exchange(revealing_, {})) ctx_.touch(name);
}

/// Returns the clock up to which readers see the changes of the peer.
crdt::clock_value peer_lives::visible_clock(const peer& p) const {
  const bool visible = p.up() && !p.life->copy->only_new && !revealing_.contains(p.life->id.name);
  return visible ? p.life->copy->prefix : 0;
}

/// Rule "behind": a copy that is shown although it is out of date is reported.
void peer_lives::check_freshness() {
  if (!std::exchange(link_was_slow_, false) && !puller_.has_gaps() && !was_behind_) return;
  bool behind = false;
  for (auto& [name, p] : ctx_.peers) {
    if (p.gap) {
      check_catch_up(p);
      p.life->fresh.check_gap(p.life->copy->prefix, p.life->announced_clock, ctx_.now);
    }
    behind = behind || is_behind(p);
  }
  ctx_.out.report_behind = std::exchange(was_behind_, behind) || behind;
}

bool peer_lives::is_behind(const peer& p) const {
  if (!p.up() || p.life->lease_over) return false;
  if (p.life->fresh.is_gap_overdue() || p.life->fresh.is_catch_up_overdue()) return true;
  // Frames that are queued on a slow link leave no gap.
  return p.link.may_be_receiving(ctx_.now)
         && (p.life->fresh.is_lagging()
             || ctx_.now - p.life->last_frame > ctx_.opt.effective_down_period());
}

// -- room ---------------------------------------------------------------------

// Replicas that are down make room for living ones, the longest down first. If that is not enough,
// it is reported and counted, and what was kept out is pulled once there is room.

/// Makes room for one more life.
bool peer_lives::make_room() {
  return ctx_.st.slices_held() < ctx_.opt.limits.max_replicas || evict_longest_down();
}

peer_map::iterator peer_lives::longest_down() {
  auto victim = ctx_.peers.end();
  for (auto i = ctx_.peers.begin(); i != ctx_.peers.end(); ++i) {
    const auto& life = i->second.life;
    if (!life || life->up) continue;
    if (victim == ctx_.peers.end() || goes_before(*life, *victim->second.life)) victim = i;
  }
  return victim;
}

bool peer_lives::evict_longest_down() {
  const auto victim = longest_down();
  if (victim == ctx_.peers.end()) return false;
  ++ctx_.stats.evicted;
  drop(victim, false, leave_reason::node_down);
  return true;
}

/// Frees the presences of a replica that is not up: of a hidden one if there is one, else
/// of a former life that is still shown, else of one that is down and still shown.
bool peer_lives::evict_presences() {
  const auto victim = longest_down();
  const bool hidden = victim != ctx_.peers.end() && !is_shown(*victim->second.life);
  return (!hidden && drains_.evict_lingering()) || evict_longest_down();
}

/// Returns true if one more link can be held. There are more places for links than for
/// lives: a link costs little, and the event that reports it is not repeated.
bool peer_lives::place_for_link() {
  const auto max = ctx_.opt.limits.max_replicas;
  if (ctx_.peers.size() < max + std::max<std::size_t>(1024, max)) return true;
  links_missed_ = true;
  ++ctx_.stats.no_room;
  return false;
}

/// Counts each case, and reports at most one per down_period.
void peer_lives::keep_out(const replica_id& who, std::string_view limit) {
  ++ctx_.stats.no_room;
  if (room_told_ && ctx_.now - *room_told_ < ctx_.opt.effective_down_period()) return;
  room_told_ = ctx_.now;
  ctx_.note(tracker_event_kind::no_room, who, limit);
}

} // namespace rollcall::cluster
