#include "cluster/gossip/sender.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::cluster {

namespace {

bool takes_deltas(const peer& p) { return p.link.up && p.up(); }

bool lacks_credit(const peer& p) { return takes_deltas(p) && p.flow.entries() >= credit; }

bool has_credit(const peer& p) { return takes_deltas(p) && !lacks_credit(p); }

template <class Predicate>
bool any_peer(peer_map& peers, Predicate matches) {
  return std::any_of(peers.begin(), peers.end(), [&](const auto& x) { return matches(x.second); });
}

} // namespace

// -- when changes leave -------------------------------------------------------

void sender::note_changes() {
  if (spaced_) ++spaced_->operations;
  if (ctx_.deadlines.at(due::flush)) return;
  // The flush window opens after a change: the first change after a quiet window goes
  // out at once, and later ones within the window are gathered. Without peers there is nothing to
  // gather, and no timer.
  if (!ctx_.peers.empty() && window_ends_ && ctx_.now < *window_ends_)
    ctx_.deadlines.set(due::flush, *window_ends_);
  else
    flush_now_ = true;
}

void sender::note_restored() {
  restored_ = true;
  // A restored life is announced as a whole: its first presence does not flush at once.
  spaced_.reset();
  if (std::exchange(flush_now_, false))
    ctx_.deadlines.set(due::flush, ctx_.now + ctx_.opt.flush_interval);
}

void sender::finish_step() {
  if (has_unsent() && oldest_change_ms_ == 0) oldest_change_ms_ = ctx_.wall_ms();
  if (spaced_ && spaced_->oldest_change_ms == 0 && has_unsent()
      && spaced_->pushed != ctx_.st.clock())
    spaced_->oldest_change_ms = ctx_.wall_ms();
  if (flush_now_ || ctx_.deadlines.is_due(due::flush, ctx_.now)) flush(false);
  serve_spaced();
}

void sender::on(const timer_due&) {
  if (!ctx_.deadlines.is_due(due::spaced, ctx_.now)) flush(false);
}

/// Serves the peers that have credit, or sets the time for that.
void sender::serve_spaced() {
  ctx_.deadlines.clear(due::spaced);
  if (!spaced_ || !has_unsent()) return;
  const auto clock = ctx_.st.clock();
  const auto at = std::max(ctx_.now, spaced_->next_at);
  if (at + spaced_->spacing > window_ends_) return; // The next frame is that of the flush.
  if (!any_peer(ctx_.peers, [&](const peer& p) { return has_credit(p) && p.pushed < clock; }))
    return;
  if (at > ctx_.now)
    ctx_.deadlines.set(due::spaced, at);
  else if (any_peer(ctx_.peers, lacks_credit))
    push_spaced(*spaced_);
  else
    flush(false);
}

void sender::push_spaced(spaced_window& window) {
  for (auto& [name, p] : ctx_.peers.in_order()) {
    const auto oldest = p.pushed >= window.pushed ? window.oldest_change_ms : oldest_change_ms_;
    // Changes that fill more than a frame are a batch for the peers without credit, too.
    if (has_credit(p) && !push_early(p, flushed_, oldest)) return flush_unsent();
  }
  window = {window.spacing, ctx_.now + window.spacing, ctx_.st.clock()};
}

/// Rule "push": it takes place at any load, since order rests on it. A flush costs a frame for
/// every peer. So if only a few peers need the changes now, they get a copy, and the window stays
/// open.
void sender::on(const op_push& e) {
  if (!has_unsent() || e.nodes.empty()) return;
  const auto push = [this](const std::string& name) {
    const auto found = ctx_.peers.find(name);
    return found == ctx_.peers.end() || !found->second.link.up
           || push_early(found->second, flushed_);
  };
  if (2 * e.nodes.size() >= ctx_.peers.size() || !std::ranges::all_of(e.nodes, push)) flush(false);
}

void sender::flush_unsent() {
  if (has_unsent()) flush(false);
}

void sender::on_tick(bool draining) {
  // Rule "echo": the first tick after a change sends a heartbeat even if nothing
  // is new. Otherwise the loss of the last frame is noticed only at the next heartbeat.
  const bool sent = flush(true);
  if (!sent) {
    if (changed_ || silent_ >= silent_ticks_) {
      announce();
      silent_ = 0;
    } else {
      ++silent_;
    }
  }
  changed_ = sent || draining; // a draining node repeats it each tick
}

void sender::hear_ack(peer& p, const frame& f, const crdt::clock_value* ours) {
  const auto outstanding = p.flow.outstanding();
  // A pull names the clock that the peer has, so bytes under way to it
  // no longer count.
  if (f.kind == frame_kind::pull)
    p.flow.clear();
  else if (ours != nullptr)
    p.flow.acknowledged(*ours);
  if (p.flow.outstanding() == outstanding) return;
  p.told_of_gap = false;
  if (std::exchange(p.is_owed_clock, false) && p.link.up) ctx_.box.send(f.from.name, heartbeat());
}

bool sender::needs_ack(const peer& p) const {
  return uses_credit_ && p.link.up && p.up() && p.flow.needs_ack();
}

/// Rule "credit".
void sender::open_window() {
  // The frames of a cluster grow with the square of its size. Up to this size that does not matter.
  constexpr std::size_t few_peers = 3;
  static const tracker_options defaults;
  const auto& options = ctx_.opt;
  std::size_t peers = 0;
  for (auto& [name, p] : ctx_.peers.in_order()) peers += takes_deltas(p);
  const instant spacing{peers * 1000 / options.max_frames_per_second};
  const auto full = std::max(options.flush_interval, spacing);
  const auto least = peers <= few_peers ? instant{0} : spacing;
  uses_credit_ = least < full && peers != 0 && options.flush_interval <= defaults.flush_interval
                 && options.max_frames_per_second >= defaults.max_frames_per_second;
  const bool is_behind = uses_credit_ && any_peer(ctx_.peers, lacks_credit);
  if (is_behind || (uses_credit_ && spaced_ && ctx_.now < window_ends_)) {
    const auto gap = std::max(spacing, instant{1});
    // At this rate, single frames would need an acknowledgement every millisecond.
    const auto flood = credit / 2 * static_cast<std::size_t>(gap.count());
    if (is_behind || (spaced_ && spaced_->operations >= flood)) window_ends_ = ctx_.now + full;
    spaced_ = spaced_window{gap, ctx_.now + gap};
    return;
  }
  spaced_.reset();
  // The spacing is an average, so that a few changes after a quiet time do not wait.
  const auto begins =
      std::clamp(window_ends_.value_or(instant::min()), ctx_.now - full + least, ctx_.now);
  window_ends_ = uses_credit_ ? begins + least : ctx_.now + full;
}

// -- deltas -------------------------------------------------------------------

/// Returns false if the peer cannot be sent the changes in one range.
bool sender::push_early(peer& p, crdt::clock_value flushed, std::uint64_t oldest_ms) {
  if (!p.up()) return false;
  auto rest = ctx_.st.begin_answer(std::max(flushed, p.pushed));
  if (ctx_.st.done(rest)) return true;
  if (!rest.by_log) return false;
  auto range =
      ctx_.st.next_piece(rest, {}, ctx_.cutting.max_frame_presences, ctx_.cutting.max_frame_bytes);
  if (!range || !ctx_.st.done(rest)) return false;
  auto f = heartbeat();
  f.wants_ack = needs_ack(p);
  f.oldest_change_ms = oldest_ms;
  f.deltas.push_back(std::move(*range));
  const auto bytes = outbox::pack(f);
  if (!p.flow.fits(bytes->size(), ctx_.peer_window)) return false;
  p.pushed = ctx_.st.clock();
  p.flow.sent(p.pushed, bytes->size(), f.wants_ack);
  ctx_.box.send(p.life->id.name, f.kind, bytes);
  return true;
}

/// Closes the open delta (flushed, clock] and pushes it. It is encoded once and sent to
/// every peer that is up. The next delta always starts where this one ended.
bool sender::flush(bool tick) {
  ctx_.deadlines.clear(due::flush);
  flush_now_ = false;
  const auto a = flushed_, b = ctx_.st.clock();
  if (a == b) return false;
  flushed_ = b;
  const auto oldest = std::exchange(oldest_change_ms_, 0);
  flushed_sum_ = ctx_.st.audit_sum(ctx_.st.self());
  const auto spaced = spaced_.value_or(spaced_window{});
  const bool asks = any_peer(ctx_.peers, [this](const peer& p) { return needs_ack(p); });
  changed_ = true; // rule "echo": see the tick
  silent_ = 0;

  const bool wanted = any_peer(ctx_.peers, takes_deltas);
  const auto cut = wanted ? cut_open_delta(a, oldest, asks) : cut_frames{};
  const bool too_large = wanted && cut.frames.empty(); // all peers pull it, without waiting
  std::vector<std::string_view> deltas_to, bare_to;
  for (auto& [name, p] : ctx_.peers.in_order()) {
    if (!p.link.up) continue;
    const bool was_spaced = a < spaced.pushed && spaced.pushed <= p.pushed;
    if (was_spaced && p.pushed == b) {
      bare_to.push_back(name);
      continue;
    }
    const auto oldest_of_rest = was_spaced ? spaced.oldest_change_ms : oldest;
    // Rule "pushed_reason": in the common delta, a join that this peer has may cancel with its
    // leave.
    if (a < p.pushed && p.pushed < b && push_early(p, a, oldest_of_rest)) continue;
    if (p.up() && !cut.frames.empty() && p.flow.fits(cut.bytes, ctx_.peer_window)) {
      p.flow.sent(b, cut.bytes, asks);
      deltas_to.push_back(name);
    } else if (tick || !p.life || (too_large && p.up())) {
      bare_to.push_back(name);
    } else if (p.up()) {
      // Rule "full_window": the peer learns what it lacks, and pulls it as soon as it has read the
      // deltas before. If more does not fit, it is told when the window opens.
      p.is_owed_clock = std::exchange(p.told_of_gap, true);
      if (!p.is_owed_clock) bare_to.push_back(name);
    }
  }
  for (auto& bytes : cut.frames)
    for (auto to : deltas_to) ctx_.box.send(to, frame_kind::heartbeat, bytes);
  open_window();
  if (bare_to.empty()) return true;
  // Peers that are behind, down or unknown get the clocks only, and will pull.
  const auto bare = outbox::pack(heartbeat());
  for (auto to : bare_to) ctx_.box.send(to, frame_kind::heartbeat, bare);
  return true;
}

/// Cuts (a, clock] into frames. Returns none if they exceed the send window of a peer:
/// then only the clocks go out, and each peer pulls at its own pace.
sender::cut_frames sender::cut_open_delta(crdt::clock_value a, std::uint64_t oldest_ms,
                                          bool wants_ack) {
  cut_frames cut;
  const auto id = ctx_.next_answer_id();
  auto e = ctx_.st.begin_answer(a);
  while (!ctx_.st.done(e)) {
    auto piece =
        ctx_.st.next_piece(e, id, ctx_.cutting.max_frame_presences, ctx_.cutting.max_frame_bytes);
    if (!piece) return {};
    const bool last = ctx_.st.done(e);
    frame f;
    if (last) {
      f = heartbeat();
      f.wants_ack = wants_ack;
    } else {
      f.kind = frame_kind::heartbeat;
      f.from = ctx_.st.self();
      // A frame announces no more than it and its predecessors carry: otherwise the
      // first of several would look like a gap and cause a pull. It announces no less
      // than was announced before, although parts begin again at the first dot.
      f.clocks = {{ctx_.st.self(), std::max(a, e.cursor)}};
      f.drain = drain_left();
      // If each clock of the piece is a leave, it gives our state at its end. Peers need not hold
      // these leaves for the rest of the delta, unless a join follows.
      const auto* r = std::get_if<crdt::range>(&piece->what);
      if (r != nullptr && r->dead.size() == r->b - r->a && !ctx_.st.has_joins_after(r->b))
        piece->as_of = r->b;
    }
    f.oldest_change_ms = oldest_ms;
    f.deltas.push_back(std::move(*piece));
    cut.frames.push_back(outbox::pack(f));
    cut.bytes += cut.frames.back()->size();
    if (cut.bytes > ctx_.peer_window) return {};
  }
  return cut;
}

void sender::start_over() {
  flushed_ = 0;
  oldest_change_ms_ = 0; // restored presences did not change now
  flushed_sum_ = 0;
  spaced_.reset();
  if (!flush(true)) announce();
}

// -- heartbeats ---------------------------------------------------------------

/// Rule "flushed": our own clock goes out only as far as it was flushed. Otherwise the open
/// delta would look like a gap to all peers, and be pulled before it is pushed.
clock_list::value_type sender::own_clock() const { return {ctx_.st.self(), flushed_}; }

/// The rest of our lease, as frames carry it.
std::optional<instant> sender::drain_left() const {
  if (!drain_ends_) return std::nullopt;
  return std::max(instant{0}, *drain_ends_ - ctx_.real_now());
}

frame sender::heartbeat() const {
  frame f;
  f.kind = frame_kind::heartbeat;
  f.from = ctx_.st.self();
  f.clocks.reserve(2); // the receiver's is added in most cases
  f.clocks.push_back(own_clock());
  f.sum = flushed_sum_;
  f.drain = drain_left();
  if (f.drain) f.oldest_change_ms = ctx_.wall_ms();
  return f;
}

frame sender::heartbeat_to(const peer& p) const {
  auto f = heartbeat();
  if (p.up()) f.clocks.emplace_back(p.life->id, p.life->copy->prefix);
  f.drain_heard = p.up() && p.life->lease;
  f.drained_offers = drained_offers(p);
  return f;
}

void sender::announce() {
  ctx_.box.expect(ctx_.peers.size());
  for (auto& [name, p] : ctx_.peers.in_order()) {
    if (!p.link.up) continue;
    ctx_.box.send(name, heartbeat_to(p));
    p.flow.told_clocks();
  }
}

void sender::announce_drain(instant until) {
  const auto real = until + ctx_.frozen_time;
  drain_ends_ = std::min(drain_ends_.value_or(real), real);
  flush(false); // earlier joins must reach the peers before the drain
  announce();
  changed_ = true;
}

/// Rule "greet": a peer that is new or back, or whose link came up, gets a heartbeat at
/// once. Otherwise a newcomer in an idle cluster waits for the next one.
void sender::greet(peer_map::value_type& x) {
  auto& [name, p] = x;
  if (!p.link.up) return;
  auto f = heartbeat_to(p);
  bool brings = restored_ && !std::exchange(p.greeted, true) && bring_all(f);
  auto bytes = outbox::pack(f);
  if (brings && !p.flow.fits(bytes->size(), ctx_.peer_window)) {
    brings = false; // the peer pulls instead
    bytes = outbox::pack(heartbeat_to(p));
  }
  if (brings) p.flow.sent(ctx_.st.clock(), bytes->size());
  ctx_.box.send(name, f.kind, bytes);
  p.flow.told_clocks();
}

/// A restored life sends its presences with its first heartbeat if one frame can hold
/// them. A peer then drops the old life and has the new one in the same step, so no
/// presence is seen to leave and come back. Larger ones are pulled in pieces.
bool sender::bring_all(frame& f) {
  auto e = ctx_.st.begin_answer(0);
  auto all = ctx_.st.next_piece(e, ctx_.next_answer_id(), ctx_.cutting.max_frame_presences,
                                ctx_.cutting.max_frame_bytes);
  if (!all || !ctx_.st.done(e)) return false;
  // The piece includes the open delta, but the frame announces the clock of the last
  // flush: the next frame may be sent before the flush, and announces that clock.
  f.deltas.push_back(std::move(*all));
  return true;
}

void sender::on(const say_bye&) {
  flush(false);
  send_bye(/*to_all_linked=*/true);
}

void sender::send_bye(bool to_all_linked) {
  frame f;
  f.kind = frame_kind::bye;
  f.from = ctx_.st.self();
  f.drain = drain_left();
  const auto bytes = outbox::pack(f);
  const bool is_draining = f.drain > instant{0};
  for (auto& [name, p] : ctx_.peers)
    if ((to_all_linked && p.link.up) || (is_draining && p.life && !p.drain_heard))
      ctx_.box.send(name, frame_kind::bye, bytes);
}

} // namespace rollcall::cluster
