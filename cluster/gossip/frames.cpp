// Frames: lives and clocks, the deltas of heartbeats and states, and pulls.
#include "cluster/gossip/impl.hpp"

#include <algorithm>
#include <bit>
#include <utility>

namespace rollcall::cluster {

namespace {

/// The most merge steps that a frame of so many bytes may take. A correct frame takes a
/// few for each birth, death and interval in it.
std::uint64_t max_merge_steps(std::size_t bytes) {
  return 65'536 + 4 * std::uint64_t{bytes} * static_cast<std::uint64_t>(std::bit_width(bytes));
}

} // namespace

const crdt::clock_value* find_clock(const clock_list& list, const replica_id& who) {
  for (auto& [id, clock] : list)
    if (id == who) return &clock;
  return nullptr;
}

void gossip::impl::on(const frame_in& e) {
  hear_wall_clock(e.wall_us);
  auto in = decode(e.bytes, opt.limits);
  const bool unknown = in.unknown_kind || in.code == errc::unknown_version;
  const auto slot = in.code == errc::none && !unknown ? static_cast<std::size_t>(in.frame.kind) : 0;
  if (unknown)
    ++stats.frames_unknown;
  else
    ++stats.frames_in[slot];
  stats.bytes_in[slot] += e.bytes.size();
  if (slot == 0) return;

  const auto& f = in.frame;
  if (!e.link.empty() && f.from.name != e.link) {
    ++stats.frames_forged;
    return;
  }
  check_name_conflict(f, e.wall_us);
  if (f.from.name == st.self().name || from_the_future(f, e.wall_us)) return;
  touch(f.from.name);
  auto* p = admit(f, !e.link.empty());
  if (!p) return;
  const auto* ours = find_clock(f.clocks, st.self());
  if (f.clock_ahead || ours != nullptr) p->hears_us = !f.clock_ahead;
  if (f.clock_ahead) hear_of_our_clock(f);
  // Acknowledgement. A pull names the clock that the peer has, so bytes under way to it
  // no longer count.
  if (f.kind == frame_kind::pull)
    p->flow.clear();
  else if (ours != nullptr)
    p->flow.acknowledged(*ours);
  if (ours != nullptr) p->acks.acknowledged(*ours, now);
  hear_sync(*p, f, ours);
  if (auto clock = find_clock(f.clocks, f.from)) {
    hear_clock(*p, *clock);
    // A frame that names us was sent after we started.
    if (ours != nullptr && !p->life->sync_clock) p->life->sync_clock = *clock;
  }

  switch (f.kind) {
  case frame_kind::heartbeat:
    return on_heartbeat(*p, f, e.bytes);
  case frame_kind::state:
    return on_state(*p, f, e.bytes);
  case frame_kind::pull:
    return on_pull(*p, f);
  case frame_kind::bye:
    return; // admit has done it
  }
}

// -- lives --------------------------------------------------------------------

peer* gossip::impl::admit(const frame& f, bool by_link) {
  const auto& [name, inc] = f.from;
  auto i = peers.find(name);
  const auto over = ended.ended(name);
  const auto* life = i != peers.end() && i->second.life ? &*i->second.life : nullptr;
  const auto known = std::max(over.value_or(incarnation{}), life ? life->id.inc : incarnation{});
  if (inc < known || (over && inc == *over)) { // rule "ended"
    if (inc < known && f.kind != frame_kind::bye && i != peers.end()) correct(i->second, f, known);
    return nullptr;
  }
  if (life && life->id.inc != inc) { // superseded: final
    drop(i, true, leave_reason::superseded);
    life = nullptr;
  }
  if (f.kind == frame_kind::bye) {
    if (life) {
      if (f.drain) hear_of_drain(*i->second.life, *f.drain);
      drop(i, true, leave_reason::node_left);
    }
    ended.end(f.from, now);
    if (i = peers.find(name); i != peers.end()) i->second.link.said_bye = true;
    syncs.excuse(name);
    return nullptr;
  }
  i = peers.find(name); // it may have been dropped just now
  if (i == peers.end()) {
    if (!place_for_link()) return nullptr;
    i = peers.try_emplace(name).first;
    if (links_missed && by_link) i->second.link.up = true;
  }
  auto& p = i->second;
  if (!p.up()) {
    // A newcomer is ready at the clock of our greeting, so that clock must cover all we have.
    if (!p.life && st.clock() != flushed) flush(false);
    if (!come_up(p, f)) {
      forget_if_empty(name);
      return nullptr;
    }
    greet(*i);
  }
  p.life->heard = p.life->last_frame = now;
  p.link.awaits_frame = false;
  p.link.said_bye = false;
  if (!p.link.is_receiving(now)) p.life->fresh.record_idle_link(now);
  if (p.link.up) {
    p.life->node = p.link.node;
    p.link.deadline.reset();
  }
  // A frame to our former life acknowledges the drain of that life.
  p.drain_heard |= f.drain_heard && find_clock(f.clocks, st.self()) != nullptr;
  if (f.drain) {
    const bool news = !p.life->lease;
    hear_of_drain(*p.life, *f.drain);
    if (news && p.link.up) box.send(name, heartbeat_to(p));          // its drain is answered then
  } else if (p.link.up && !p.life->lease && p.life->copy->leaving) { // its link is back in time
    st.set_leaving(f.from, false);
    sweep_now = true;
  }
  return &p;
}

/// Returns true if the sender's life begins too far ahead of our wall clock, and tells
/// it so by a heartbeat: either clock may be the wrong one.
bool gossip::impl::from_the_future(const frame& f, std::uint64_t wall_us) {
  if (wall_us == 0 || f.from.inc.start_us <= wall_us + max_ahead_us) return false;
  const auto i = peers.find(f.from.name);
  // A life that we hold was not ahead when it came: our own clock went back.
  if (i != peers.end() && i->second.life && i->second.life->id == f.from) return false;
  ++stats.lives_refused;
  if (i == peers.end()) return true;
  auto& p = i->second;
  if (p.refused != f.from.inc) {
    p.refused = f.from.inc;
    note(tracker_event_kind::clock_ahead, f.from);
  }
  if (p.link.up && (!p.corrected || now - *p.corrected >= opt.broadcast_period)) {
    p.corrected = now;
    auto h = heartbeat();
    h.clock_ahead = true;
    box.send(f.from.name, h);
  }
  return true;
}

void gossip::impl::hear_of_our_clock(const frame&) {
  if (ahead_told && now - *ahead_told < opt.permdown_period) return;
  ahead_told = now;
  note(tracker_event_kind::clock_ahead, st.self());
}

/// Answers a frame of a lower incarnation than the known one: the sender is a dead life,
/// or a living node whose host's clock went back. A living one then begins a higher life
/// (rule "bump"). At most once per period.
void gossip::impl::correct(peer& p, const frame& f, const incarnation& known) {
  if (!p.link.up) return;
  if (p.corrected && now - *p.corrected < opt.broadcast_period) return;
  p.corrected = now;
  auto h = heartbeat();
  h.answers_syncs = true;
  replica_id higher{f.from.name, known};
  if (!find_clock(h.clocks, higher)) h.clocks.emplace_back(std::move(higher), 0);
  box.send(f.from.name, h);
}

// -- clocks -------------------------------------------------------------------

bool gossip::impl::lacks(const peer& p) const {
  if (!p.up()) return false;
  const auto& copy = *p.life->copy;
  return p.life->announced_clock > copy.prefix || !copy.beyond.empty();
}

std::size_t gossip::impl::count_gaps() const {
  return static_cast<std::size_t>(
      std::count_if(peers.begin(), peers.end(), [this](const auto& x) { return lacks(x.second); }));
}

void gossip::impl::count_gap(peer& p) {
  const bool open = lacks(p);
  if (!open && p.up()) p.life->fresh.close_gap();
  if (p.gap == open) return;
  p.gap = !p.gap;
  p.gap ? ++gaps : --gaps;
}

void gossip::impl::hear_clock(peer& p, crdt::clock_value clock) {
  if (clock <= p.life->announced_clock) return;
  p.life->announced_clock = clock;
  count_gap(p);
}

/// Rule "flushed": our own clock goes out only as far as it was flushed. Otherwise the open
/// delta would look like a gap to all peers, and be pulled before it is pushed.
clock_list::value_type gossip::impl::own_clock() const { return {st.self(), flushed}; }

/// The rest of our lease, as frames carry it.
std::optional<instant> gossip::impl::drain_left() const {
  if (!drain) return std::nullopt;
  return std::max(instant{0}, *drain - now);
}

frame gossip::impl::heartbeat() const {
  frame f;
  f.kind = frame_kind::heartbeat;
  f.from = st.self();
  f.clocks.reserve(2); // the receiver's is added in most cases
  f.clocks.push_back(own_clock());
  f.sum = flushed_sum;
  f.drain = drain_left();
  return f;
}

frame gossip::impl::heartbeat_to(const peer& p) const {
  auto f = heartbeat();
  if (p.up()) f.clocks.emplace_back(p.life->id, p.life->copy->prefix);
  f.answers_syncs = true;
  f.drain_heard = p.up() && p.life->lease;
  return f;
}

// -- deltas -------------------------------------------------------------------

void gossip::impl::on_heartbeat(peer& p, const frame& f, std::string_view bytes) {
  merge_position at;
  const bool whole = merge_some(p, f, bytes.size(), at);
  for (auto& d : f.deltas)
    if (auto r = std::get_if<crdt::range>(&d.what); r && d.slice == f.from) hear_clock(p, r->b);
  if (!f.deltas.empty() && (p.flow.received(bytes.size(), peer_window) || f.wants_ack)
      && p.link.up) {
    p.flow.told_clocks();
    box.send(f.from.name, heartbeat_to(p));
  }
  whole ? merged(p, f, at) : keep_pending(p, bytes, at);
}

void gossip::impl::on_state(peer& p, const frame& f, std::string_view bytes) {
  p.pull.read(f.read_proof);
  if (p.pending) p.pull.discarded();
  if (p.pending) return; // the next frame is asked for when that one is merged
  merge_position at;
  merge_some(p, f, bytes.size(), at) ? merged(p, f, at) : keep_pending(p, bytes, at);
}

void gossip::impl::merged(peer& p, const frame& f, const merge_position& at) {
  if (f.kind == frame_kind::heartbeat) {
    if (at.seen) measure_lag(p, f);
    audit(p, f);
    if (lacks(p)) pull(p);
    return;
  }
  if (!f.at || !p.pull.waits_for(*f.at)) return; // a duplicate, or given up
  p.pull.came(at.moved);
  if (!f.at->last) return ask(p, answer_position{f.at->answer, f.at->k + 1});
  // Rule "recheck": changes between the cut of the answer and its last frame may be a
  // gap now, which only a later frame would show. Not after an answer that brought
  // nothing: a peer that cannot help would be asked for ever.
  const bool worth = p.pull.finish();
  if (worth && lacks(p)) pull(p);
}

/// Merges as much as a step may. Returns true if the whole frame is merged.
bool gossip::impl::merge_some(peer& p, const frame& f, std::size_t bytes, merge_position& at) {
  auto budget = opt.limits.batch;
  const auto most_steps = st.merge_steps() + max_merge_steps(bytes);
  for (; at.next < f.deltas.size() && budget > 0; ++at.next, at.done = 0) {
    auto& d = f.deltas[at.next];
    // Rule "owner": only the owner answers for its slice.
    if (d.slice != f.from) continue;
    auto& changes = report_of(d.slice);
    const auto reported = changes.size();
    const auto did = st.merge(d, budget, at.done, changes);
    at.seen |= changes.size() > reported;
    stats.merges += did.applied;
    at.moved |= did.moved;
    count_gap(p);
    if (p.up()) check_catch_up(p);
    budget -= std::min(budget, did.gone);
    if (did.exceeded != crdt::limit::none) {
      // A replica that is not up is evicted; what did not fit is a gap now, and is pulled
      // later.
      const bool room = p.up() && did.exceeded == crdt::limit::max_presences
                        && (st.sweeping() || evict_presences());
      if (!room) keep_out(d.slice, option_name(did.exceeded));
    }
    if (did.more) return false;
    if (st.merge_steps() > most_steps) { // made to be expensive: the rest counts as lost
      ++stats.frames_costly;
      at.next = f.deltas.size();
      break;
    }
  }
  return at.next == f.deltas.size();
}

/// A copy at the owner's clock must have the owner's sum. If it has not, something is
/// wrong that the protocol cannot see (a bug, bad memory): this copy alone is pulled
/// again.
void gossip::impl::audit(peer& p, const frame& f) {
  if (!f.sum || p.pending) return;
  const auto* clock = find_clock(f.clocks, f.from);
  const auto& copy = *p.life->copy;
  if (!clock || !copy.is_exact(*clock) || copy.sum == *f.sum) return;
  ++stats.divergences;
  note(tracker_event_kind::diverged, f.from);
  st.distrust(f.from);
  count_gap(p);
}

/// Sets a frame aside. Each peer has room for one; the rest of a second one counts as
/// lost. Only pushed frames can be second: answers come one at a time.
void gossip::impl::keep_pending(peer& p, std::string_view bytes, const merge_position& at) {
  if (p.pending) return;
  p.pending = std::make_unique<pending_merge>(pending_merge{std::string{bytes}, {}, at});
  p.pending->what = decode(p.pending->bytes, opt.limits).frame;
  const auto& name = p.life->id.name; // may be in the list since a life before it
  if (std::find(merging.begin(), merging.end(), name) == merging.end()) merging.push_back(name);
}

void gossip::impl::merge_piece() {
  const auto name = std::move(merging.front());
  merging.pop_front();
  const auto i = peers.find(name);
  if (i == peers.end() || !i->second.pending) return; // that life is gone
  auto& p = i->second;
  touch(name);
  if (!merge_some(p, p.pending->what, p.pending->bytes.size(), p.pending->at))
    return merging.push_back(name);
  const auto all = std::move(p.pending);
  merged(p, all->what, all->at);
}

// -- pulls --------------------------------------------------------------------

bool gossip::impl::may_pull(const peer& p) const {
  if (!p.link.up || !p.up() || p.pending || !p.pull.may_ask(now, opt.broadcast_period)) return false;
  // Rule "patient": a second answer would take as long as the first, and delay it.
  return !p.link.may_be_receiving(now) || !p.pull.may_be_in_transit(now, opt.pool_size);
}

void gossip::impl::pull(peer& p) {
  if (may_pull(p)) ask(p, std::nullopt); // from the start
}

void gossip::impl::ask(peer& p, std::optional<answer_position> at) {
  if (!p.link.up) return p.pull.abandon();
  p.pull.asked(now, at);
  ++stats.pulls;
  ++p.link.open_pulls;
  p.sync.answered_at.reset();
  frame f;
  f.kind = frame_kind::pull;
  f.from = st.self();
  f.clocks = {own_clock(), {p.life->id, p.life->copy->prefix}};
  f.at = std::move(at);
  f.read_proof = p.pull.read();
  f.answers_syncs = true;
  box.send(p.life->id.name, f);
}

void gossip::impl::on_pull(peer& p, const frame& f) {
  if (!p.link.up) return;
  // A peer does not pull again at once if we drop its pull, or while it merges a part in pieces.
  const auto doubtful = std::exchange(p.sync.doubtful, st.clock());
  if (p.answered.is_in_transit(f.read_proof, now)) { // rule "in_transit"
    // A few repeated pulls are normal on a slow link, and are no reason for an alert.
    if (p.answered.count_repeat() > answer_window::max_unread) ++stats.pulls_dropped;
    return;
  }
  if (!p.answered.may_answer(f.read_proof, peer_window, now, opt.broadcast_period)) {
    ++stats.pulls_dropped;
    return;
  }
  p.pace.record_pull(f.read_proof, now);
  const crdt::piece_size size{cutting.max_frame_presences,
                              std::min(cutting.max_frame_bytes, p.pace.limit())}; // rule "pace"
  frame reply;
  reply.kind = frame_kind::state;
  reply.from = st.self();
  const bool goes_on = f.at && p.reply && p.reply->id() == f.at->answer
                       && p.reply->cut(f.at->k, st, size, reply, now);
  // The peer continues an answer that a later one has replaced, of which only the first
  // frame was given: give that frame again instead of a third answer. Otherwise two
  // answers could replace each other for ever.
  const bool again = !goes_on && f.at && p.reply && crdt::begun_after(p.reply->id(), f.at->answer)
                     && p.reply->cut(0, st, size, reply, now);
  if (!goes_on && !again) {
    // A pull that does not name us gets an empty answer: only the owner answers for its slice.
    const auto* clock = find_clock(f.clocks, st.self());
    p.reply.emplace(crdt::answer_id{st.self(), ++answer_no}, st, clock ? *clock : st.clock());
    if (!p.reply->cut(0, st, size, reply, now)) return p.reply.reset();
  }
  const auto* part = reply.deltas.empty() ? nullptr : std::get_if<crdt::part>(&reply.deltas[0].what);
  if (part == nullptr || part->a == 0) p.sync.doubtful = doubtful;
  reply.read_proof = box.unforeseen();
  const auto bytes = outbox::pack(reply);
  p.pace.record_frame({p.reply->last_limit(), bytes->size(), reply.read_proof, reply.at->last, now});
  const bool is_slow = p.pace.is_slow(bytes->size());
  p.reply->sent(bytes->size(), is_slow);
  const auto expiry = p.reply->expires_at(opt.broadcast_period);
  next_reply_end = std::min(expiry, next_reply_end.value_or(expiry));
  p.answered.sent(bytes->size(), reply.read_proof, is_slow, now);
  box.send(f.from.name, frame_kind::state, bytes);
}

} // namespace rollcall::cluster
