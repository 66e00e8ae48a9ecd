// One step: dispatch, remaining work, publishing; the tick; the lag of changes.
#include "cluster/gossip/gossip.hpp"

#include "cluster/gossip/impl.hpp"

#include <algorithm>
#include <bit>
#include <cassert>
#include <chrono>
#include <iterator>
#include <type_traits>
#include <utility>

namespace rollcall::cluster {

namespace {

/// The shards of a tracker share the limit of bytes under way to a peer. The lower bound
/// keeps frames large enough to be worth their header.
std::size_t part_of_window(const tracker_options& opt) {
  constexpr std::size_t least = 64 * 1024;
  const auto all = opt.limits.max_outstanding_bytes;
  const auto part = all / opt.pool_size;
  return std::max({std::size_t{1}, part, std::min(all, least)});
}

limits for_cutting(limits x, std::size_t window) {
  x.max_frame_bytes = std::min(x.max_frame_bytes, window);
  return x;
}

template <class E, class... Es>
constexpr bool is_one_of = (std::is_same_v<E, Es> || ...);

/// The events that have a reply, which is `shutting_down` after bye.
template <class E>
constexpr bool is_operation = is_one_of<E, op_track, op_track_many, op_update, op_restore,
                                        op_untrack, op_untrack_all, op_drain, op_sync>;

} // namespace

gossip::impl::impl(replica_id self, const tracker_options& options, instant first_tick)
    : opt(options),
      peer_window(part_of_window(options)),
      cutting(for_cutting(options.limits, peer_window)),
      st(std::move(self), options.limits),
      ended(options),
      alive(options, first_tick),
      silent(alive.silent_ticks()) {} // the first tick sends a heartbeat

actions gossip::step_unpublished(const event& ev, instant now) {
  auto& m = *impl_;
  m.now = now;
  m.out = {};
  m.out.reports = m.spare_reports.take();
  m.sweep_now = false;
  const bool closed = m.closed;
  std::visit(
      [&]<class E>(const E& e) {
        if (!closed)
          m.on(e);
        else if constexpr (is_operation<E>) // after bye only reads are possible
          m.out.code = errc::shutting_down;
      },
      ev);
  if (!closed) m.finish();
  return std::move(m.out);
}

/// Ends the step: the flush if it is due, one piece of sweeping, and what the shell must do.
void gossip::impl::finish() {
  if (st.clock() != flushed && oldest_change_ms == 0) oldest_change_ms = wall_ms();
  if (flush_now || (wake_at && *wake_at <= now)) flush(false);
  if (sweep_now) sweep_piece();
  if (!closed) report_progress();

  std::erase_if(out.reports, [](const report& r) { return r.changes.empty(); });
  for (auto& r : out.reports)
    for (auto& c : r.changes) ++(c.join ? stats.joins : stats.leaves);
  out.frames = box.take();
  if (closed) return; // by this step
  out.wake_at = wake_at;
  for (const auto& t : {next_grace, next_lease, next_sync_check})
    if (t && (!out.wake_at || *t < *out.wake_at)) out.wake_at = t;
  out.more = !untracks.empty() || !merging.empty() || st.sweeping() || has_drained_presences();
}

bool gossip::impl::has_drained_presences() const {
  return drained && !st.find(st.self())->living.empty();
}

void gossip::impl::on(const proceed&) {
  if (!untracks.empty())
    untrack_piece();
  else if (!merging.empty())
    merge_piece();
  else if (has_drained_presences())
    drop_drained_piece();
  else
    sweep_now = true;
}

void gossip::impl::sweep_piece() {
  replica_id whose;
  crdt::changes swept;
  st.sweep(opt.limits.batch, whose, swept);
  if (swept.empty()) return;
  auto& all = report_of(whose);
  all.insert(all.end(), swept.begin(), swept.end());
}

crdt::changes gossip::impl::reuse_changes_buffer() noexcept {
  return spare_changes.take();
}

void gossip::impl::take_back(actions& x) noexcept {
  for (auto& r : x.reports) spare_changes.keep(r.changes);
  spare_reports.keep(x.reports);
}

crdt::changes& gossip::impl::report_of(const replica_id& whose) {
  for (auto& r : out.reports)
    if (r.whose == whose) return r.changes;
  return out.reports.emplace_back(report{whose, {}}).changes;
}

// -- the tick -----------------------------------------------------------------

// Send, compare, detect. A tick that neither sends nor pulls costs O(1), whatever the number of
// peers: walks over all of them are made only when one of them is due.

void gossip::impl::on(const tick& e) {
  hear_wall_clock(e.wall_us);
  if (const auto lateness = alive.tick_came(now); lateness > instant{0}) {
    for (auto& [name, p] : peers)
      if (p.life) liveness::forgive(*p.life, lateness, now);
    ended.forgive(lateness, now);
  }

  // Send. Rule "echo": the first tick after a change sends a heartbeat even if nothing
  // is new. Otherwise the loss of the last frame is noticed only at the next heartbeat.
  const bool sent = flush(true);
  if (!sent) {
    if (changed || silent >= alive.silent_ticks()) {
      announce();
      silent = 0;
    } else {
      ++silent;
    }
  }
  changed = sent || (drain && !drained); // a draining node repeats it each tick

  st.scrub(std::min<std::size_t>(opt.limits.batch, 1024));

  // Compare. Rule "recheck": each tick looks at gaps that are still open.
  assert(gaps == count_gaps());
  if (gaps > 0)
    for (auto& [name, p] : peers.in_order())
      if (lacks(p)) pull(p);

  // Detect.
  judge_all();
  give_up_answers();
  check_graces();
  check_leases();
  check_freshness();
  ended.forget(now);
}

void gossip::impl::announce() {
  box.expect(peers.size());
  for (auto& [name, p] : peers.in_order()) {
    if (!p.link.up) continue;
    box.send(name, heartbeat_to(p));
    p.flow.told_clocks();
  }
}

/// Peers are only heard later than known here, so nothing is due before `next_verdict`.
void gossip::impl::judge_all() {
  if (now <= next_verdict) return;
  next_verdict = now + alive.shortest_silence(); // of lives that begin later
  for (auto i = peers.begin(); i != peers.end();) {
    auto next = std::next(i);
    if (auto& p = i->second; p.life) {
      switch (alive.judge(*p.life, now)) {
      case verdict::fine: // a pull is answered even if nothing is missing
        if (p.up() && now > alive.fine_until(*p.life)) pull(p);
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
      next_verdict = std::min(next_verdict, alive.fine_until(*p.life));
    }
    i = next;
  }
}

/// Gives up answers that were not continued for long.
void gossip::impl::give_up_answers() {
  if (!next_reply_end || now <= *next_reply_end) return;
  next_reply_end.reset();
  for (auto& [name, p] : peers) {
    if (!p.reply) continue;
    const auto end = p.reply->expires_at(opt.broadcast_period);
    if (now > end)
      p.reply.reset();
    else
      next_reply_end = std::min(end, next_reply_end.value_or(end));
  }
}

/// Rule "behind": a copy that is shown although it is out of date is reported.
void gossip::impl::check_freshness() {
  if (!std::exchange(link_was_slow, false) && gaps == 0 && !was_behind) return;
  bool behind = false;
  for (auto& [name, p] : peers) {
    if (p.gap) {
      check_catch_up(p);
      p.life->fresh.check_gap(p.life->copy->prefix, p.life->announced_clock, now);
    }
    behind = behind || is_behind(p);
  }
  out.report_behind = std::exchange(was_behind, behind) || behind;
}

bool gossip::impl::is_behind(const peer& p) const {
  if (!p.up() || p.life->lease_over) return false;
  if (p.life->fresh.is_gap_overdue()) return true;
  // Frames that are queued on a slow link leave no gap.
  return p.link.may_be_receiving(now)
         && (p.life->fresh.is_lagging() || now - p.life->last_frame > opt.effective_down_period());
}

// -- lag ----------------------------------------------------------------------

// The propagation lag is the time from a change at its owner to the diff here. The owner stamps a
// frame with its wall clock at the oldest change in it. The wall clock comes with events, and is
// taken to run like the steady one between them.

void gossip::impl::hear_wall_clock(std::uint64_t us) {
  if (us != 0) wall_offset_ms = static_cast<std::int64_t>(us / 1000) - now.count();
}

std::uint64_t gossip::impl::wall_ms() const {
  if (!wall_offset_ms) return 0;
  return static_cast<std::uint64_t>(std::max<std::int64_t>(1, *wall_offset_ms + now.count()));
}

/// One value for each frame by which readers saw a change. A later change in the same frame
/// took less time. A frame of a clock that is ahead of ours counts as 0, and a stamp is not
/// trusted beyond a day.
void gossip::impl::measure_lag(peer& p, const frame& f) {
  constexpr std::uint64_t day = std::chrono::milliseconds{std::chrono::hours{24}}.count();
  const auto seen = wall_ms();
  if (f.oldest_change_ms == 0 || seen == 0) return;
  const bool ahead = f.oldest_change_ms > seen;
  const auto lag = ahead ? 0 : std::min(seen - f.oldest_change_ms, day);
  // A peer may send any stamp, and arithmetic on it must not overflow.
  constexpr std::uint64_t max_stamp = std::uint64_t{1} << 56U;
  p.life->fresh.record_push(instant{std::min(f.oldest_change_ms, max_stamp)}, now);
  const auto slot = static_cast<std::size_t>(std::bit_width(lag));
  ++stats.lag[std::min(slot, stats.lag.size() - 1)];
  stats.lag_sum_ms += lag;
  stats.longest_lag_ms = std::max(stats.longest_lag_ms, lag);
  stats.lags_negative += ahead;
}

// -- the public face ----------------------------------------------------------

gossip::gossip(replica_id self, const tracker_options& opt, instant start, instant first_tick,
               std::uint64_t wall_us)
    : impl_(std::make_unique<impl>(std::move(self), opt, first_tick)) {
  impl_->now = start;
  impl_->hear_wall_clock(wall_us);
  assert(!validate(opt));
}

gossip::~gossip() = default;
gossip::gossip(gossip&&) noexcept = default;
gossip& gossip::operator=(gossip&&) noexcept = default;

actions gossip::step(const event& ev, instant now) {
  auto todo = step_unpublished(ev, now);
  impl_->st.publish();
  return todo;
}
void gossip::publish() { impl_->st.publish(); }
bool gossip::draining() const noexcept { return impl_->drain.has_value(); }
bool gossip::drain_waits() const { return impl_->drain_waits(); }
bool gossip::has_unsent_changes() const noexcept { return impl_->st.clock() != impl_->flushed; }
std::uint64_t gossip::local_changes() const noexcept { return impl_->local_changes; }
void gossip::count_other_changes(std::uint64_t n) noexcept { impl_->unpaced_changes += n; }
void gossip::take_back(actions x) noexcept { impl_->take_back(x); }
const replica_id& gossip::self() const noexcept { return impl_->st.self(); }
const crdt::store& gossip::state() const noexcept { return impl_->st; }
const tracker_stats& gossip::stats() const noexcept { return impl_->stats; }

std::vector<replica_info> gossip::replicas() const {
  std::vector<replica_info> all;
  all.push_back({impl_->st.self(), replica_status::up, impl_->st.clock()});
  for (auto& [name, p] : impl_->peers)
    if (p.life)
      all.push_back({p.life->id, p.life->up ? replica_status::up : replica_status::down,
                     p.life->copy->prefix, p.link.up, p.hears_us,
                     p.life->sync_clock && p.life->copy->prefix >= *p.life->sync_clock
                         && !p.life->copy->only_new,
                     p.link.is_receiving(impl_->now)});
  return all;
}

std::vector<std::string> gossip::peers_behind() const {
  std::vector<std::string> names;
  for (auto& [name, p] : impl_->peers)
    if (impl_->is_behind(p)) names.push_back(name);
  return names;
}

gossip::held gossip::holdings() const noexcept {
  held h;
  h.peers = impl_->peers.size();
  h.ended = impl_->ended.size();
  h.untracks = impl_->untracks.size() + impl_->has_drained_presences();
  h.lives = impl_->st.slices_held();
  for (auto& [name, p] : impl_->peers) {
    h.answers += p.reply.has_value();
    h.pulls += p.pull.under_way();
    h.merging += p.pending != nullptr;
    h.most_outstanding = std::max(h.most_outstanding, p.flow.outstanding());
  }
  return h;
}

} // namespace rollcall::cluster
