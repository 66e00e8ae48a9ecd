#include "cluster/gossip/local_presences.hpp"

#include <algorithm>
#include <limits>
#include <utility>

namespace rollcall::cluster {

namespace {

constexpr int most_pieces = 64; ///< in one step

} // namespace

/// Frees room for an operation that a limit refuses, which is then tried again: presences of actors
/// that died go first; if the limit is that on all presences, then those of a replica that is not
/// up. Returns false if there is nothing to free, or if a step has freed enough: `pieces` batches.
bool local_presences::free_room(int& pieces) {
  if (pieces == 0) return false;
  if (!untracks_.empty()) {
    --pieces;
    untrack_piece();
    return true;
  }
  if (!ctx_.st.full() || !(ctx_.st.sweeping() || lives_.evict_presences())) return false;
  for (; pieces > 0 && ctx_.st.sweeping() && ctx_.st.full(); --pieces) ctx_.sweep_piece();
  return true;
}

void local_presences::on(const op_track& e) {
  if (drains_.is_draining()) {
    ctx_.out.code = errc::draining;
    return;
  }
  finish_untracks(e.actor);
  auto did = ctx_.spare_changes.take();
  auto pieces = most_pieces;
  do ctx_.out.code = ctx_.st.track(e, did);
  while (ctx_.out.code == errc::limit_reached && free_room(pieces));
  if (ctx_.out.code != errc::none) return;
  ctx_.out.ref = rollcall::ref{ctx_.st.self().inc, ctx_.st.clock()};
  report_changes(std::move(did));
}

/// The join has the earlier clock, so the key stays present wherever a frame ends.
void local_presences::on(const op_claim& e) {
  if (e.since_us && (*e.since_us == 0 || *e.since_us > e.wall_us + max_ahead_us)) {
    ctx_.out.code = errc::bad_option;
    return;
  }
  if (e.since_us) finish_untracks(e.actor); // Otherwise it could count as tracked already.
  const auto [rank, earlier, winner] = claims_.prepare(e);
  if (winner != 0 && !drains_.is_draining()) {
    ctx_.out.ref.emplace();
    ctx_.out.replaced.push_back(
        {std::string{e.topic}, std::string{e.key}, e.actor, ctx_.st.table().view(winner).who()});
    return;
  }
  const auto loser = earlier != 0 ? ctx_.st.table().view(earlier).actor() : e.actor;
  op_track claim = static_cast<const op_track&>(e);
  claim.rank = rank;
  on(claim);
  if (ctx_.out.code != errc::none || loser == e.actor) return;
  untrack_loser({std::string{e.topic}, std::string{e.key}, loser, {ctx_.st.self(), e.actor}});
  // In a report, a join follows the presences that it replaces.
  auto& changes = ctx_.report_of(ctx_.st.self());
  std::swap(*std::ranges::find_if(changes, &crdt::change::join), changes.back());
}

void local_presences::untrack_losers() {
  for (auto left = ctx_.opt.limits.batch; left != 0 && claims_.has_losers(); --left)
    if (auto loser = claims_.take_loser()) untrack_loser(std::move(*loser));
}

void local_presences::untrack_loser(replacement loser) {
  on(op_untrack{{loser.topic, loser.key, loser.actor}});
  ctx_.out.replaced.push_back(std::move(loser));
}

void local_presences::on(const op_track_many& e) {
  if (drains_.is_draining()) {
    ctx_.out.code = errc::draining;
    return;
  }
  finish_untracks(e.actor);
  auto pieces = most_pieces;
  do {
    crdt::changes did;
    ctx_.out.code =
        ctx_.st.track_many({0, e.topic, {}, e.actor, e.meta}, e.keys, ctx_.out.tracked, did);
    report_changes(std::move(did));
  } while (ctx_.out.code == errc::limit_reached && free_room(pieces));
}

void local_presences::on(const op_update& e) {
  finish_untracks(e.actor);
  if (e.rank != 0 && !claims_.can_renew(e)) {
    ctx_.out.code = errc::already_tracked;
    return;
  }
  auto did = ctx_.spare_changes.take();
  ctx_.out.code = ctx_.st.update(e.topic, e.key, e.actor, e.meta, did, e.rank);
  if (ctx_.out.code != errc::none) return;
  ctx_.out.ref = rollcall::ref{ctx_.st.self().inc, ctx_.st.clock()};
  ctx_.out.prev_ref = ctx_.st.table().view(did.back().what).prev_ref();
  report_changes(std::move(did));
}

void local_presences::on(const op_restore& e) {
  finish_untracks(e.what.actor);
  crdt::changes did;
  auto pieces = most_pieces;
  do ctx_.out.code = ctx_.st.track(e.what, did);
  while (ctx_.out.code == errc::limit_reached && free_room(pieces));
  if (ctx_.out.code != errc::none) return;
  ctx_.out.ref = e.what.ref;
  ctx_.out.prev_ref = e.what.prev_ref;
  report_changes(std::move(did));
  sender_.note_restored();
}

void local_presences::on(const op_untrack& e) {
  auto did = ctx_.spare_changes.take();
  const auto code = ctx_.st.untrack(e.topic, e.key, e.actor, did);
  if (code == errc::none) report_changes(std::move(did));
  if (code != errc::nopresence) ctx_.out.code = code; // untracking an absent presence is no error
}

void local_presences::on(const op_untrack_all& e) {
  untrack_batch({&e.actor, 1}, leave_reason::untracked);
}

void local_presences::on(const op_actors_gone& e) {
  if (drains_.is_draining())
    return; // their connections end because we drain: no leave before the lease ends
  untrack_batch(e.actors, leave_reason::ended);
}

/// Untracks as many presences of these actors as a step may. Actors that have more are left in
/// `untracks`.
void local_presences::untrack_batch(std::span<const std::uint64_t> actors, leave_reason why) {
  crdt::changes did;
  ctx_.st.untrack_all(actors, ctx_.opt.limits.batch, did, why);
  report_changes(std::move(did));
  for (const auto actor : actors)
    if (ctx_.st.table().count_of_actor(actor) != 0) {
      untracks_.try_emplace(actor, why);
    } else {
      untracks_.erase(actor);
      ctx_.out.untracked.push_back(actor);
    }
}

void local_presences::untrack_piece() {
  const auto why = untracks_.begin()->second;
  std::vector<std::uint64_t> some;
  std::size_t presences = 0;
  for (auto i = untracks_.begin();
       i != untracks_.end() && i->second == why && presences < ctx_.opt.limits.batch; ++i) {
    some.push_back(i->first);
    presences += ctx_.st.table().count_of_actor(i->first);
  }
  untrack_batch(some, why);
}

/// The actor tracks again while its earlier presences are still being untracked: they
/// must go first, so that the new one stays.
void local_presences::finish_untracks(std::uint64_t actor) {
  const auto i = untracks_.find(actor);
  if (i == untracks_.end()) return;
  crdt::changes did;
  ctx_.st.untrack_all(actor, std::numeric_limits<std::size_t>::max(), did, i->second);
  untracks_.erase(i);
  ctx_.out.untracked.push_back(actor);
  report_changes(std::move(did));
}

bool local_presences::has_drained_presences() const {
  return drains_.is_drained() && !ctx_.st.find(ctx_.st.self())->living.empty();
}

/// Our lease is over and this node still runs: presences that no other node took over
/// leave.
void local_presences::drop_drained_piece() {
  crdt::changes did;
  std::vector<std::uint64_t> actors;
  ctx_.st.untrack_any(ctx_.opt.limits.batch, leave_reason::node_left, did, actors);
  report_changes(std::move(did));
  for (auto actor : actors)
    if (ctx_.st.table().count_of_actor(actor) == 0) {
      untracks_.erase(actor);
      ctx_.out.untracked.push_back(actor);
    }
}

void local_presences::report_changes(crdt::changes did) {
  if (did.empty()) return;
  sender_.note_changes();
  if (drains_.is_draining()) drains_.only_seen(did);
  auto& all = ctx_.report_of(ctx_.st.self());
  if (all.empty())
    all = std::move(did);
  else
    all.insert(all.end(), did.begin(), did.end());
}

} // namespace rollcall::cluster
