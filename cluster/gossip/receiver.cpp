#include "cluster/gossip/receiver.hpp"

#include <algorithm>
#include <bit>
#include <chrono>
#include <utility>

namespace rollcall::cluster {

namespace {

/// A stamp may be so far ahead without a sign of wrong clocks: both nodes round to milliseconds,
/// may be preempted between reading their two clocks, and NTP leaves some difference, too.
constexpr std::uint64_t clock_tolerance_ms = 100;

/// The most merge steps that a frame of so many bytes may take. A correct frame takes a
/// few for each birth, death and interval in it.
std::uint64_t max_merge_steps(std::size_t bytes) {
  return 65'536 + 4 * std::uint64_t{bytes} * static_cast<std::uint64_t>(std::bit_width(bytes));
}

} // namespace

void receiver::on_heartbeat(peer& p, const frame& f, const frame_in& e) {
  const auto bytes = e.bytes;
  merge_position at;
  const bool whole = merge_some(p, f, bytes.size(), e.order, at);
  for (auto& d : f.deltas)
    if (auto r = std::get_if<crdt::range>(&d.what); r && d.slice == f.from)
      puller_.hear_clock(p, r->b);
  if (!f.deltas.empty() && (p.flow.received(bytes.size(), ctx_.peer_window) || f.wants_ack)
      && p.link.up) {
    p.flow.told_clocks();
    ctx_.box.send(f.from.name, sender_.heartbeat_to(p));
  }
  whole ? merged(p, f, at) : keep_pending(p, e, at);
}

void receiver::on_state(peer& p, const frame& f, const frame_in& e) {
  const auto bytes = e.bytes;
  p.pull.read(f.read_proof);
  if (p.pending) p.pull.discarded();
  if (p.pending) return; // the next frame is asked for when that one is merged
  merge_position at;
  merge_some(p, f, bytes.size(), e.order, at) ? merged(p, f, at) : keep_pending(p, e, at);
}

void receiver::merged(peer& p, const frame& f, const merge_position& at) {
  if (f.kind == frame_kind::heartbeat) {
    if (at.seen) measure_lag(p, f);
    audit(p, f);
    if (puller_.lacks(p)) puller_.pull(p);
    return;
  }
  if (!f.at || !p.pull.waits_for(*f.at)) return; // a duplicate, or given up
  p.pull.came(at.moved);
  if (!f.at->last) return puller_.ask(p, answer_position{f.at->answer, f.at->k + 1});
  // Rule "recheck": changes between the cut of the answer and its last frame may be a
  // gap now, which only a later frame would show. Not after an answer that brought
  // nothing: a peer that cannot help would be asked for ever.
  const bool worth = p.pull.finish();
  if (p.life->is_unannounced) puller_.hear_clock(p, p.life->copy->as_of);
  // The peer announces those changes only at its next flush, and leaves are held until they come.
  if (worth && puller_.is_catching_up(p)) puller_.pull(p);
}

/// Merges as much as a step may. Returns true if the whole frame is merged.
bool receiver::merge_some(peer& p, const frame& f, std::size_t bytes, const frame_order& order,
                          merge_position& at) {
  auto budget = ctx_.opt.limits.batch;
  const auto most_steps = ctx_.st.merge_steps() + max_merge_steps(bytes);
  for (; at.next < f.deltas.size() && budget > 0; ++at.next, at.done = 0) {
    auto& d = f.deltas[at.next];
    // Rule "owner": only the owner answers for its slice.
    if (d.slice != f.from) continue;
    auto& changes = ctx_.report_of(d.slice);
    const auto reported = changes.size();
    const auto& copy = *p.life->copy;
    const auto pending = copy.pending.size();
    const auto did = leaves_.merge(copy, d, order, budget, at.done, changes);
    at.seen |= changes.size() > reported || copy.pending.size() > pending;
    ctx_.stats.merges += did.applied;
    at.moved |= did.moved;
    puller_.count_gap(p);
    if (p.up()) lives_.check_catch_up(p);
    budget -= std::min(budget, did.gone);
    if (did.exceeded != crdt::limit::none) {
      // A replica that is not up is evicted; what did not fit is a gap now, and is pulled
      // later.
      const bool room = p.up() && did.exceeded == crdt::limit::max_presences
                        && (ctx_.st.sweeping() || lives_.evict_presences());
      if (!room) lives_.keep_out(d.slice, option_name(did.exceeded));
    }
    if (did.more) return false;
    if (ctx_.st.merge_steps() > most_steps) { // made to be expensive: the rest counts as lost
      ++ctx_.stats.frames_costly;
      at.next = f.deltas.size();
      break;
    }
  }
  return at.next == f.deltas.size();
}

/// A copy at the owner's clock must have the owner's sum. If it has not, something is
/// wrong that the protocol cannot see (a bug, bad memory): this copy alone is pulled
/// again.
void receiver::audit(peer& p, const frame& f) {
  if (!f.sum || p.pending || !p.life->copy->pending.empty()) return;
  const auto* clock = find_clock(f.clocks, f.from);
  const auto& copy = *p.life->copy;
  if (!clock || !copy.is_exact(*clock) || copy.sum == *f.sum) return;
  ++ctx_.stats.divergences;
  ctx_.note(tracker_event_kind::diverged, f.from);
  ctx_.st.distrust(f.from);
  puller_.count_gap(p);
}

/// Sets a frame aside. Each peer has room for one; the rest of a second one counts as
/// lost. Only pushed frames can be second: answers come one at a time.
void receiver::keep_pending(peer& p, const frame_in& e, const merge_position& at) {
  if (p.pending) return;
  p.pending = std::make_unique<pending_merge>(
      pending_merge{std::string{e.bytes}, {}, at, delayed_leaves::for_later_step(e.order)});
  p.pending->what = decode(p.pending->bytes, ctx_.opt.limits).frame;
  const auto& name = p.life->id.name; // may be in the list since a life before it
  if (std::find(merging_.begin(), merging_.end(), name) == merging_.end()) merging_.push_back(name);
}

void receiver::merge_piece() {
  const auto name = std::move(merging_.front());
  merging_.pop_front();
  const auto i = ctx_.peers.find(name);
  if (i == ctx_.peers.end() || !i->second.pending) return; // that life is gone
  auto& p = i->second;
  ctx_.touch(name);
  if (!merge_some(p, p.pending->what, p.pending->bytes.size(), p.pending->order, p.pending->at))
    return merging_.push_back(name);
  const auto all = std::move(p.pending);
  merged(p, all->what, all->at);
}

// -- lag ----------------------------------------------------------------------

// The propagation lag is the time from a change at its owner to the diff here. The owner stamps a
// frame with its wall clock at the oldest change in it. The wall clock comes with events, and is
// taken to run like the steady one between them.

/// One value for each frame by which readers saw a change. A later change in the same frame
/// took less time. A frame of a clock that is ahead of ours counts as 0, and a stamp is not
/// trusted beyond a day.
void receiver::measure_lag(peer& p, const frame& f) {
  constexpr std::uint64_t day = std::chrono::milliseconds{std::chrono::hours{24}}.count();
  const auto seen = ctx_.wall_ms();
  if (f.oldest_change_ms == 0 || seen == 0) return;
  const bool ahead = f.oldest_change_ms > seen;
  const auto lag = ahead ? 0 : std::min(seen - f.oldest_change_ms, day);
  // A peer may send any stamp, and arithmetic on it must not overflow.
  constexpr std::uint64_t max_stamp = std::uint64_t{1} << 56U;
  p.life->fresh.record_push(instant{std::min(f.oldest_change_ms, max_stamp)}, ctx_.now);
  const auto slot = static_cast<std::size_t>(std::bit_width(lag));
  ++ctx_.stats.lag[std::min(slot, ctx_.stats.lag.size() - 1)];
  ctx_.stats.lag_sum_ms += lag;
  ctx_.stats.longest_lag_ms = std::max(ctx_.stats.longest_lag_ms, lag);
  ctx_.stats.lags_negative += f.oldest_change_ms > seen + clock_tolerance_ms;
}

} // namespace rollcall::cluster
