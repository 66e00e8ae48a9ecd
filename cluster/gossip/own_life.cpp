#include "cluster/gossip/own_life.hpp"

#include <limits>
#include <utility>

namespace rollcall::cluster {

/// Rule "bump": a node that hears its own name with a higher incarnation begins a life
/// above it. Otherwise, after the host's clock went back, all others would take the new
/// life for an old one and never show it.
void own_life::check_name_conflict(const frame& f, std::uint64_t wall_us) {
  const auto& self = ctx_.st.self();
  const replica_id* above = f.from.name == self.name && f.from.inc > self.inc ? &f.from : nullptr;
  for (auto& [who, clock] : f.clocks)
    if (who.name == self.name && who.inc > self.inc && (!above || above->inc < who.inc))
      above = &who;
  if (!above) return;
  constexpr auto top = std::numeric_limits<std::uint64_t>::max();
  // No peer may drive us so far ahead that others refuse us.
  const auto most = wall_us == 0 ? top : wall_us + max_ahead_us;
  is_outdated_ = above->inc.start_us >= most;
  if (is_outdated_) {
    ++ctx_.stats.lives_refused;
    report_clock({tracker_event_kind::clock_ahead, *above, {}, true});
  } else if (lives_.ended_lives().may_be_reborn(ctx_.now)) {
    be_reborn(above->inc, most);
  } else if (!conflict_told_ || ctx_.now - *conflict_told_ >= ctx_.opt.broadcast_period) {
    // Two living nodes of one name would rise above each other for ever. Keep the
    // current life for now, and report the conflict.
    conflict_told_ = ctx_.now;
    ctx_.note(tracker_event_kind::name_conflict, *above);
  }
}

void own_life::be_reborn(const incarnation& above, std::uint64_t most_start_us) {
  // The last rebirth that need not wait leaps ahead: delayed frames may name one former
  // life of ours after the other, each higher than the one before, and a peer that
  // remembers the highest would ignore us. It leaves two hours for the clocks to differ.
  const bool leaps =
      lives_.ended_lives().was_last_rebirth() && most_start_us - above.start_us >= 3 * hour_us;
  const auto leap = leaps ? hour_us : 1;
  begin({above.start_us + leap, ctx_.st.self().inc.salt});
  ++ctx_.stats.rebirths;
  ctx_.note(tracker_event_kind::reborn, ctx_.st.self());
}

void own_life::on(const op_restart& e) {
  sender_.flush_unsent(); // The peers would otherwise show those who have left for `link_grace`.
  begin({std::max(e.life.start_us, ctx_.st.self().inc.start_us + 1), e.life.salt});
  sender_.note_restored();
  for (auto& [name, p] : ctx_.peers) p.greeted = p.link.up && p.up(); // The others got no flush.
}

void own_life::begin(const incarnation& next) {
  const auto old = ctx_.st.self();
  crdt::changes leaves, joins;
  ctx_.st.rebirth({old.name, next}, leaves, joins);
  if (drains_.is_draining()) {
    drains_.only_seen(leaves);
    drains_.only_seen(joins);
  }
  ctx_.report_of(old) = std::move(leaves);
  ctx_.report_of(ctx_.st.self()) = std::move(joins);
  // Peers ignore frames of the old life from now on, so its answers, bytes under way and
  // pulls are void.
  for (auto& [name, p] : ctx_.peers) p.forget_our_incarnation();
  sender_.start_over();
}

void own_life::hear_of_our_clock() {
  report_clock({tracker_event_kind::clock_ahead, ctx_.st.self()});
}

void own_life::report_clock(const replica_event& what) {
  if (ahead_told_ && ctx_.now - *ahead_told_ < ctx_.opt.permdown_period) return;
  ahead_told_ = ctx_.now;
  ctx_.out.events.push_back(what);
}

} // namespace rollcall::cluster
