#include "cluster/gossip/receiver.hpp"

#include <algorithm>
#include <bit>
#include <chrono>
#include <map>
#include <tuple>
#include <unordered_set>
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

/// Removes the presences that have both joined and left.
void keep_net_changes(crdt::changes& all, const crdt::presence_table& table) {
  const auto identity_of = [&](const crdt::change& change) {
    const auto presence = table.as_birth(change.what);
    return std::tuple{presence.topic, presence.key, presence.actor};
  };
  std::unordered_set<crdt::handle> joined, transient;
  std::map<decltype(identity_of({})), leave_reason> last_reasons;
  for (const auto& change : all)
    if (change.join) {
      joined.insert(change.what);
    } else if (joined.contains(change.what)) {
      transient.insert(change.what);
      if (change.why != leave_reason::updated)
        last_reasons.try_emplace(identity_of(change), change.why);
    }
  std::erase_if(all, [&](const auto& change) { return transient.contains(change.what); });
  // The reason `updated` promises a join in the same diff.
  for (auto& change : all)
    if (!change.join && change.why == leave_reason::updated)
      if (const auto found = last_reasons.find(identity_of(change)); found != last_reasons.end())
        change.why = found->second;
}

} // namespace

void receiver::on_heartbeat(peer& p, const frame& f, std::string_view bytes) {
  merge_position at;
  const bool whole = merge_some(p, f, bytes.size(), at);
  for (auto& d : f.deltas)
    if (auto r = std::get_if<crdt::range>(&d.what); r && d.slice == f.from)
      puller_.hear_clock(p, r->b);
  if (!f.deltas.empty() && (p.flow.received(bytes.size(), ctx_.peer_window) || f.wants_ack)
      && p.link.up) {
    p.flow.told_clocks();
    ctx_.box.send(f.from.name, sender_.heartbeat_to(p));
  }
  whole ? merged(p, f, at) : keep_pending(p, bytes, at);
}

void receiver::on_state(peer& p, const frame& f, std::string_view bytes) {
  p.pull.read(f.read_proof);
  if (p.pending) p.pull.discarded();
  if (p.pending) return; // the next frame is asked for when that one is merged
  merge_position at;
  merge_some(p, f, bytes.size(), at) ? merged(p, f, at) : keep_pending(p, bytes, at);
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
  if (worth && puller_.lacks(p)) puller_.pull(p);
}

/// Merges as much as a step may. Returns true if the whole frame is merged.
bool receiver::merge_some(peer& p, const frame& f, std::size_t bytes, merge_position& at) {
  auto budget = ctx_.opt.limits.batch;
  const auto most_steps = ctx_.st.merge_steps() + max_merge_steps(bytes);
  for (; at.next < f.deltas.size() && budget > 0; ++at.next, at.done = 0) {
    auto& d = f.deltas[at.next];
    // Rule "owner": only the owner answers for its slice.
    if (d.slice != f.from) continue;
    auto& changes = ctx_.report_of(d.slice);
    const auto reported = changes.size();
    const auto did = ctx_.st.merge(d, budget, at.done, changes);
    at.seen |= changes.size() > reported;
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
  if (!f.sum || p.pending) return;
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
void receiver::keep_pending(peer& p, std::string_view bytes, const merge_position& at) {
  if (p.pending) return;
  p.pending = std::make_unique<pending_merge>(pending_merge{std::string{bytes}, {}, at});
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
  if (!merge_some(p, p.pending->what, p.pending->bytes.size(), p.pending->at))
    return merging_.push_back(name);
  const auto all = std::move(p.pending);
  merged(p, all->what, all->at);
}

// -- several frames in one step -----------------------------------------------

bool receiver::extend_run(frame_run& run, const decoded& in) {
  // A drained slice has a report of its own.
  const bool may_share = in.code == errc::none && !in.unknown_kind
                         && in.frame.kind == frame_kind::heartbeat && !in.frame.drained_response;
  if (run.frames == 0) {
    if (may_share) run.from = in.frame.from;
  } else if (!may_share || run.from != in.frame.from || !may_continue(run)) {
    return false;
  }
  ++run.frames;
  if (may_share && !in.frame.deltas.empty()) ++run.with_deltas;
  return true;
}

/// Returns true if the step is still short, and has only applied the sender's changes in order.
/// Then its net changes are those of one larger frame. A takeover, for example, must keep its join.
bool receiver::may_continue(frame_run& run) {
  const auto found = ctx_.peers.find(run.from->name);
  if (found == ctx_.peers.end() || found->second.gap || found->second.pending) return false;
  if (!ctx_.out.events.empty() || ctx_.sweep_now) return false;
  const std::span changes{ctx_.report_of(*run.from)};
  const auto added = changes.subspan(std::exchange(run.checked, changes.size()));
  return std::max(changes.size(), run.frames) < ctx_.opt.limits.batch
         && std::all_of(added.begin(), added.end(), [](const crdt::change& change) {
              return change.join || crdt::known_to_owner(change.why);
            });
}

void receiver::end_run(const frame_run& run, std::string_view link) {
  if (run.with_deltas == 0) return;
  if (run.with_deltas > 1) keep_net_changes(ctx_.report_of(*run.from), ctx_.st.table());
  if (const auto found = ctx_.peers.find(link); found != ctx_.peers.end())
    ask_to_batch(found->second, run.with_deltas);
}

/// Rule "busy". The request is renewed before it expires, but only while the peer sends so often
/// that batching makes a difference.
void receiver::ask_to_batch(peer& p, std::size_t frames) {
  const auto previous = std::exchange(p.busy_frame_at, ctx_.now);
  if (frames == 1 && previous < ctx_.now - 2 * default_flush_window) return;
  if (!p.link.up || !p.up() || p.busy_told_at > ctx_.now - ack_timer::busy_period * 4 / 5) return;
  p.busy_told_at = ctx_.now;
  auto request = sender_.heartbeat_to(p);
  request.busy = true;
  ctx_.box.send(p.life->id.name, request);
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
