// One step: passes the event to the parts that it concerns, and collects their actions.
#include "cluster/gossip/gossip.hpp"

#include "cluster/gossip/drain_transfer.hpp"
#include "cluster/gossip/local_presences.hpp"
#include "cluster/gossip/own_life.hpp"
#include "cluster/gossip/receiver.hpp"
#include "cluster/gossip/responder.hpp"

#include <algorithm>
#include <cassert>
#include <type_traits>
#include <utility>

namespace rollcall::cluster {

namespace {

template <class E, class... Es>
constexpr bool is_one_of = (std::is_same_v<E, Es> || ...);

/// The events that have a reply, which is `shutting_down` after bye.
template <class E>
constexpr bool is_operation = is_one_of<E, op_track, op_track_many, op_update, op_restore,
                                        op_untrack, op_untrack_all, op_drain, op_sync, op_claim>;

} // namespace

struct gossip::impl {
  impl(replica_id self, const tracker_options& options, instant first_tick)
      : ctx_(std::move(self), options), lives_(ctx_, sender_, puller_, drains_, first_tick) {}

  void on(const op_track& e) { local_.on(e); }
  void on(const op_claim& e) { local_.on(e); }
  void on(const op_track_many& e) { local_.on(e); }
  void on(const op_update& e) { local_.on(e); }
  void on(const op_restore& e) { local_.on(e); }
  void on(const op_untrack& e) { local_.on(e); }
  void on(const op_untrack_all& e) { local_.on(e); }
  void on(const op_actors_gone& e) { local_.on(e); }
  void on(const op_drain& e) { drains_.on(e); }
  void on(const op_sync& e) { syncer_.on(e); }
  void on(const op_push& e) { sender_.on(e); }
  void on(const op_flush& e) {
    sender_.flush_unsent();
    if (e.is_last) sender_.send_bye(/*to_all_linked=*/false);
  }
  void on(const op_await_drained& e) { drain_transfer_.on(e); }
  void on(const op_release_leaves& e) { leaves_.on(e); }
  void on(const op_restart& e) {
    own_life_.on(e);
    ctx_.stats.leaves -= ctx_.out.reports.front().changes.size(); // Nobody is told of these.
  }
  void on(const link_up& e) { lives_.on(e); }
  void on(const link_update& e) { lives_.on(e); }
  void on(const link_down& e) { lives_.on(e); }
  void on(const link_receiving& e) { lives_.on(e); }
  void on(const say_bye& e) {
    claims_.on(e);
    sender_.on(e);
    closed = true;
  }
  void on(const proceed&);
  void on(const tick&);
  void on(const timer_due&);
  void on(const frame_in&);
  void on(const flip_a_bit&);
  void count_changes(const crdt::changes&);
  void finish();
  void finish_syncs();

  // A part uses only parts above it, except that `drain_transfer` is built first to lend its table.
  shard_context ctx_;
  drain_transfer drain_transfer_{ctx_, sender_, puller_, drains_, lives_, syncer_};
  sender sender_{ctx_, drain_transfer_.table()};
  responder responder_{ctx_};
  puller puller_{ctx_, sender_};
  drains drains_{ctx_, sender_, drain_transfer_.table()};
  peer_lives lives_;
  delayed_leaves leaves_{ctx_, drains_};
  receiver receiver_{ctx_, sender_, puller_, lives_, leaves_};
  claims claims_{ctx_, sender_, lives_};
  local_presences local_{ctx_, sender_, drains_, lives_, claims_};
  own_life own_life_{ctx_, sender_, drains_, lives_};
  syncer syncer_{ctx_, sender_, puller_, lives_};
  bool closed = false; ///< said bye
};

/// An update is reported as a leave and a join, but nobody comes or goes.
void gossip::impl::count_changes(const crdt::changes& all) {
  std::uint64_t joins = 0, updates = 0;
  for (const auto& x : all)
    if (x.join)
      ++joins;
    else if (x.why == leave_reason::updated)
      ++updates;
  updates = std::min(updates, joins); // A successor may have left before it arrived.
  ctx_.stats.joins += joins - updates;
  ctx_.stats.leaves += all.size() - joins - updates;
}

/// Ends the step: the flush if it is due, one piece of sweeping, and what the shell must do.
void gossip::impl::finish() {
  sender_.finish_step();
  if (ctx_.sweep_now) ctx_.sweep_piece();
  if (!closed) drain_transfer_.finish_step();
  if (!closed) finish_syncs();
  if (!closed) claims_.finish_step();
  if (drains_.is_drained()) claims_.stop_waiting();

  std::erase_if(ctx_.out.reports, [](const report& r) { return r.changes.empty(); });
  for (const auto& r : ctx_.out.reports) count_changes(r.changes);
  ctx_.out.frames = ctx_.box.take();
  if (closed) return; // by this step
  leaves_.finish_step();
  ctx_.out.more = local_.open_untracks() != 0 || receiver_.is_merging() || ctx_.st.sweeping()
                  || local_.has_drained_presences() || claims_.has_losers()
                  || leaves_.has_due_leaves();
  ctx_.out.wake_at = ctx_.deadlines.wake_at();
}

void gossip::impl::finish_syncs() {
  syncer_.report_progress();
  if (!ctx_.deadlines.at(due::sync)) return;
  if (syncer_.retry_if_due()) drain_transfer_.retry();
  for (auto results = syncer_.take_results(); !results.empty(); results = syncer_.take_results())
    for (auto& result : results)
      if (drain_transfer_.is_round(result.number))
        drain_transfer_.end_drain_round();
      else
        ctx_.out.synced.push_back(std::move(result));
}

void gossip::impl::on(const proceed&) {
  if (local_.open_untracks() != 0)
    local_.untrack_piece();
  else if (claims_.has_losers())
    local_.untrack_losers();
  else if (receiver_.is_merging())
    receiver_.merge_piece();
  else if (leaves_.has_due_leaves())
    leaves_.release_due_leaves();
  else if (local_.has_drained_presences())
    local_.drop_drained_piece();
  else
    ctx_.sweep_now = true;
}

// Send, compare, detect. A tick that neither sends nor pulls costs O(1), whatever the number of
// peers: walks over all of them are made only when one of them is due.
void gossip::impl::on(const tick& e) {
  ctx_.hear_wall_clock(e.wall_us);
  lives_.forgive_lateness();
  sender_.on_tick(drains_.is_draining() && !drains_.is_drained());
  ctx_.st.scrub(std::min<std::size_t>(ctx_.opt.limits.batch, 1024));

  puller_.pull_gaps();
  lives_.judge_all();
  responder_.give_up_answers();
  lives_.check_graces();
  drains_.check_leases();
  lives_.check_freshness();
  lives_.forget_ended();
  drain_transfer_.on_tick();
}

void gossip::impl::on(const timer_due& e) {
  sender_.on(e);
  lives_.check_graces();
  drains_.check_leases();
}

void gossip::impl::on(const frame_in& e) {
  const auto in = decode(e.bytes, ctx_.opt.limits);
  ctx_.out.is_postponed = in.code == errc::none && leaves_.must_postpone(in.frame, e.order);
  if (ctx_.out.is_postponed) return;
  ctx_.hear_wall_clock(e.wall_us);
  const bool unknown = in.unknown_kind || in.code == errc::unknown_version;
  const auto slot = in.code == errc::none && !unknown ? static_cast<std::size_t>(in.frame.kind) : 0;
  if (unknown)
    ++ctx_.stats.frames_unknown;
  else
    ++ctx_.stats.frames_in[slot];
  ctx_.stats.bytes_in[slot] += e.bytes.size();
  ctx_.out.rejected = in.fault;
  if (slot == 0) return;

  const auto& f = in.frame;
  if (!e.link.empty() && f.from.name != e.link) {
    ++ctx_.stats.frames_forged;
    ctx_.out.rejected = frame_fault::forged;
    return;
  }
  own_life_.check_name_conflict(f, e.wall_us);
  if (f.from.name == ctx_.st.self().name || lives_.from_the_future(f, e.wall_us)) return;
  ctx_.touch(f.from.name);
  const auto [p, said_bye] = lives_.admit(f, !e.link.empty());
  if (said_bye) syncer_.excuse(f.from.name);
  if (!p) return;
  const auto* ours = find_clock(f.clocks, ctx_.st.self());
  if (f.clock_ahead || ours != nullptr) p->hears_us = !f.clock_ahead;
  if (f.clock_ahead) own_life_.hear_of_our_clock();
  if (ours != nullptr) own_life_.hear_ack();
  sender_.hear_ack(*p, f, ours);
  if (syncer_.hear_sync(*p, f, ours)) drain_transfer_.compare_leaving(f);
  if (auto clock = find_clock(f.clocks, f.from)) {
    puller_.hear_clock(*p, *clock);
    // A frame that names us was sent after we started.
    if (ours != nullptr && !p->life->sync_clock) p->life->sync_clock = *clock;
  }
  drain_transfer_.hear(*p, f);
  claims_.hear(*p, f);

  switch (f.kind) {
  case frame_kind::heartbeat:
    return receiver_.on_heartbeat(*p, f, e);
  case frame_kind::state:
    return receiver_.on_state(*p, f, e);
  case frame_kind::pull:
    return responder_.on_pull(*p, f);
  case frame_kind::bye:
    return; // admit has done it
  }
}

void gossip::impl::on(const flip_a_bit& e) {
  if (!ctx_.st.flip_a_bit(e.topic, e.key)) ctx_.out.code = errc::nopresence;
}

// -- the public face ----------------------------------------------------------

gossip::gossip(replica_id self, const tracker_options& opt, instant start, instant first_tick,
               std::uint64_t wall_us)
    : impl_(std::make_unique<impl>(std::move(self), opt, first_tick)) {
  impl_->ctx_.now = start;
  impl_->ctx_.hear_wall_clock(wall_us);
  assert(!validate(opt));
}

gossip::~gossip() = default;
gossip::gossip(gossip&&) noexcept = default;
gossip& gossip::operator=(gossip&&) noexcept = default;

actions gossip::step_unpublished(const event& ev, instant now) {
  auto& m = *impl_;
  m.ctx_.now = now;
  m.ctx_.out = {};
  m.ctx_.out.table = &m.ctx_.st.table();
  m.ctx_.out.reports = m.ctx_.spare_reports.take();
  m.ctx_.sweep_now = false;
  const bool closed = m.closed;
  m.drains_.notice_freezes();
  std::visit(
      [&]<class E>(const E& e) {
        if (!closed)
          m.on(e);
        else if constexpr (is_operation<E>) // after bye only reads are possible
          m.ctx_.out.code = errc::shutting_down;
      },
      ev);
  if (!closed) m.finish();
  return std::move(m.ctx_.out);
}

actions gossip::step(const event& ev, instant now) {
  auto todo = step_unpublished(ev, now);
  impl_->ctx_.st.publish();
  return todo;
}
void gossip::publish() { impl_->ctx_.st.publish(); }
void gossip::set_waiting_input(instant since) noexcept { impl_->ctx_.input_waits_since = since; }

void gossip::set_frozen_time(instant total, instant grace) noexcept {
  impl_->ctx_.frozen_time = total;
  impl_->ctx_.grace_after_freeze = grace;
}
bool gossip::draining() const noexcept { return impl_->drains_.is_draining(); }
bool gossip::drain_waits() const { return !impl_->closed && impl_->drains_.drain_waits(); }
std::string gossip::missing_drained() const { return impl_->drain_transfer_.missing(); }
bool gossip::has_unsent_changes() const noexcept { return impl_->sender_.has_unsent(); }
void gossip::take_back(actions x) noexcept { impl_->ctx_.take_back(x); }
const replica_id& gossip::self() const noexcept { return impl_->ctx_.st.self(); }
const crdt::store& gossip::state() const noexcept { return impl_->ctx_.st; }
const tracker_stats& gossip::stats() const noexcept { return impl_->ctx_.stats; }

std::vector<replica_info> gossip::replicas() const {
  std::vector<replica_info> all;
  all.push_back({impl_->ctx_.st.self(), replica_status::up, impl_->ctx_.st.clock()});
  all.back().is_outdated = impl_->own_life_.is_outdated();
  const auto& drained = impl_->drain_transfer_;
  for (auto& [name, p] : impl_->ctx_.peers) {
    if (!p.life) continue;
    const bool lacks_drained = drained.waits_for(*p.life);
    all.push_back({p.life->id, p.life->up ? replica_status::up : replica_status::down,
                   p.life->copy->prefix, p.link.up, p.hears_us, p.life->is_synced() && !lacks_drained,
                   p.link.is_receiving(impl_->ctx_.now) || (lacks_drained && drained.is_receiving())});
    all.back().presences = p.life->copy->living.size();
  }
  return all;
}

bool gossip::is_linked(std::string_view node) const {
  const auto found = impl_->ctx_.peers.find(node);
  return found != impl_->ctx_.peers.end() && found->second.link.up;
}

std::vector<incarnation> gossip::linked_incarnations() const {
  std::vector<incarnation> all;
  for (auto& [name, p] : impl_->ctx_.peers)
    // The node of a replica is unknown if its frames have come before the link was reported.
    if (p.link.up && p.life && (p.life->node == p.link.node || p.life->node == incarnation{}))
      all.push_back(p.life->id.inc);
  return all;
}

bool gossip::has_exited_in_drain(const replica_id& id) const {
  return !state().holds(id) && impl_->drains_.end_of_drain(id);
}

std::vector<std::string> gossip::peers_behind() const {
  std::vector<std::string> names;
  for (auto& [name, p] : impl_->ctx_.peers)
    if (impl_->lives_.is_behind(p)) names.push_back(name);
  return names;
}

gossip::held gossip::holdings() const noexcept {
  held h;
  h.peers = impl_->ctx_.peers.size();
  h.ended = impl_->lives_.ended_lives().size();
  h.untracks = impl_->local_.open_untracks() + impl_->local_.has_drained_presences();
  h.lives = impl_->ctx_.st.slices_held();
  for (auto& [name, p] : impl_->ctx_.peers) {
    h.answers += p.reply.has_value();
    h.pulls += p.pull.under_way();
    h.merging += p.pending != nullptr;
    h.most_outstanding = std::max(h.most_outstanding, p.flow.outstanding());
  }
  return h;
}

} // namespace rollcall::cluster
