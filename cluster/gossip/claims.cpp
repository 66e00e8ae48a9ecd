#include "cluster/gossip/claims.hpp"

#include <algorithm>
#include <set>

namespace rollcall::cluster {

namespace {

crdt::clock_value shown_by(const peer& p, const replica_id& whose) {
  if (p.life && p.life->id.name == whose.name) return crdt::no_clock;
  const auto* clock = find_clock(p.shown, whose);
  return clock != nullptr ? *clock : 0;
}

bool shows_slice(const crdt::store& state, const replica_id& whose) {
  const auto* copy = state.any_copy(whose);
  return copy != nullptr && copy->shown;
}

} // namespace

/// Rule "claim_seen": hidden and dropped claims count, too, since their node may come back.
claims::new_claim claims::prepare(const op_claim& e) const {
  if (e.since_us) return prepare_since(e, *e.since_us);
  const auto& table = ctx_.st.table();
  auto seen = ctx_.st.highest_dropped_rank();
  if (const auto rank = ctx_.st.highest_superseded_rank(); rank >= e.wall_us)
    for (const auto& [name, p] : ctx_.peers)
      if (p.life && !p.life->is_synced()) seen = std::max(seen, rank);
  crdt::handle own = 0;
  table.each_of_key(e.topic, e.key, [&](crdt::handle h) {
    seen = std::max(seen, table.rank_of(h));
    if (table.rank_of(h) != 0 && table.view(h).replica() == ctx_.st.self()) own = h;
  });
  return {std::min(std::max(e.wall_us, seen + 1), crdt::max_rank), own};
}

claims::new_claim claims::prepare_since(const op_claim& e, crdt::claim_rank rank) const {
  const auto& table = ctx_.st.table();
  new_claim result{rank, own_claim(e.topic, e.key), best_rival(e, rank)};
  if (result.loses_to == 0) return result;
  table.each_of_key(e.topic, e.key, [&](crdt::handle h) {
    if (table.view(h).replica() == ctx_.st.self() && table.view(h).actor() == e.actor)
      result.loses_to = 0; // The track fails with `already_tracked`.
  });
  return result;
}

bool claims::can_renew(const op_update& e) const {
  const auto& table = ctx_.st.table();
  const auto own = own_claim(e.topic, e.key);
  return own != 0 && table.view(own).actor() == e.actor && table.rank_of(own) < e.rank
         && best_rival(e, e.rank) == 0;
}

/// Returns the best listed claim, if it beats that rank. A hidden claim wins later, by its join.
crdt::handle claims::best_rival(const crdt::birth& claim, crdt::claim_rank rank) const {
  const auto& table = ctx_.st.table();
  crdt::standing best{rank, ctx_.st.self().name, claim.actor};
  crdt::handle found = 0;
  table.each_of_key(claim.topic, claim.key, [&](crdt::handle h) {
    const auto& whose = table.view(h).replica();
    const bool competes = whose == ctx_.st.self() || (table.visible(h) && ctx_.st.holds(whose));
    if (!competes || table.standing_of(h) < best) return;
    best = table.standing_of(h);
    found = h;
  });
  return found;
}

crdt::handle claims::own_claim(std::string_view topic, std::string_view key) const {
  const auto& table = ctx_.st.table();
  crdt::handle found = 0;
  table.each_of_key(topic, key, [&](crdt::handle h) {
    if (table.rank_of(h) != 0 && table.view(h).replica() == ctx_.st.self()) found = h;
  });
  return found;
}

void claims::finish_step() {
  if (!ctx_.st.has_claimed()) return;
  for (const auto& one : ctx_.out.reports)
    if (one.whose.name != ctx_.st.self().name)
      for (const auto& change : one.changes)
        if (change.join && ctx_.st.table().rank_of(change.what) != 0)
          wait_for(change.what, ctx_.now + behind_after);
  if (!ctx_.deadlines.take_if_due(due::claims, ctx_.now)) return;
  confirm();
  if (by_winner_.empty()) {
    for (auto& [name, p] : ctx_.peers) p.shown.clear(); // It may hide that slice by the next time.
    return;
  }
  if (ctx_.now >= next_round_) ask_peers();
  ctx_.deadlines.set(due::claims, next_round_);
}

/// Does nothing unless the rival beats an own claim.
void claims::wait_for(crdt::handle rival, instant deadline) {
  const auto& table = ctx_.st.table();
  const auto winner = table.view(rival);
  const auto own = own_claim(winner.topic(), winner.key());
  // The drained claims of a node that has exited replace nobody.
  if (own == 0 || table.standing_of(rival) < table.standing_of(own)
      || !ctx_.st.holds(winner.replica()))
    return;
  auto& defeats = by_winner_[winner.replica()];
  // Each update of a winner adds an entry. At this limit the oldest one stops waiting.
  if (defeats.size() >= ctx_.opt.limits.max_presences_per_replica)
    confirmed_.push_back(std::move(defeats.extract(defeats.begin()).mapped()));
  const auto [entry, is_new] = defeats.try_emplace(
      table.dot_of(rival), defeat{{std::string{winner.topic()}, std::string{winner.key()},
                                   table.view(own).actor(), winner.who()},
                                  table.rank_of(own),
                                  table.rank_of(rival),
                                  deadline});
  entry->second.deadline = std::min(entry->second.deadline, deadline);
  ctx_.deadlines.set(due::claims, ctx_.now);
}

crdt::clock_value claims::shown_by_all(const replica_id& whose) const {
  auto lowest = crdt::no_clock;
  // A peer without a link counts, too, since it still shows the loser for `link_grace`.
  for (const auto& [name, p] : ctx_.peers)
    if (p.up()) lowest = std::min(lowest, shown_by(p, whose));
  return lowest;
}

/// Rule "claim_shown". A peer that cannot reach the winner must not keep two owners alive, so the
/// wait ends when that peer's copy counts as behind.
void claims::confirm() {
  std::vector<defeat> ended;
  for (auto& [whose, defeats] : by_winner_) {
    const bool is_hidden = !shows_slice(ctx_.st, whose);
    if (is_hidden && ctx_.st.sweeping()) continue; // Some of its claims may still be listed.
    if (is_hidden)
      for (auto& [name, p] : ctx_.peers) p.shown.clear();
    const auto shown = is_hidden ? crdt::no_clock : shown_by_all(whose);
    for (auto i = defeats.begin();
         i != defeats.end() && (i->first <= shown || i->second.deadline <= ctx_.now);
         i = defeats.erase(i))
      ended.push_back(std::move(i->second));
  }
  for (auto& one : ended) decide(std::move(one));
  std::erase_if(by_winner_, [](const auto& entry) { return entry.second.empty(); });
}

/// The key may have changed during the wait, so the table decides.
void claims::decide(defeat x) {
  if (!is_current(x)) return;
  const auto& table = ctx_.st.table();
  const auto& home = x.what.winner.replica;
  const crdt::standing winner{x.winning_rank, home.name, x.what.winner.actor};
  bool is_away = !ctx_.st.holds(home) || !shows_slice(ctx_.st, home);
  crdt::handle best = 0;
  table.each_of_key(x.what.topic, x.what.key, [&](crdt::handle h) {
    const auto& whose = table.view(h).replica();
    if (!table.reported(h))
      is_away = is_away || (whose == home && table.standing_of(h) == winner);
    else if (ctx_.st.holds(whose) && (best == 0 || table.standing_of(best) < table.standing_of(h)))
      best = h;
  });
  const auto own = own_claim(x.what.topic, x.what.key);
  const bool has_rival = best != 0 && table.standing_of(own) < table.standing_of(best);
  // Another claim may have taken the winner's place, before a peer could see either of them.
  if (has_rival && (is_away || winner < table.standing_of(best)) && ctx_.now < x.deadline)
    return wait_for(best, x.deadline);
  if (has_rival && is_away) x.what.winner = table.view(best).who();
  // Otherwise our claim is the best one on this side. If the winner returns, it joins again.
  if (has_rival || !is_away || !table.visible(own)) confirmed_.push_back(std::move(x));
}

bool claims::is_current(const defeat& x) const {
  const auto& table = ctx_.st.table();
  const auto own = own_claim(x.what.topic, x.what.key);
  return own != 0 && table.rank_of(own) == x.rank && table.view(own).actor() == x.what.actor;
}

void claims::stop_waiting() {
  for (auto& [whose, defeats] : std::exchange(by_winner_, {}))
    for (auto& [dot, one] : defeats) confirmed_.push_back(std::move(one));
}

/// The losers are only told. They leave with the node, or move as other drained presences do.
void claims::on(const say_bye&) {
  stop_waiting();
  std::set<std::pair<std::string, std::string>> told;
  while (has_losers())
    if (auto loser = take_loser(); loser && told.emplace(loser->topic, loser->key).second)
      ctx_.out.replaced.push_back(std::move(*loser));
}

/// A peer that has confirmed may lose its link to the winner. It then shows the winner for
/// `link_grace`, so it is asked again well within that time.
void claims::ask_peers() {
  const instant spacing{ctx_.peers.size() * 1000 / ctx_.opt.max_frames_per_second};
  next_round_ = ctx_.now + std::max(max_lag, spacing);
  clock_list needed;
  for (const auto& [whose, defeats] : by_winner_)
    if (needed.size() < format::max_merged_clocks)
      needed.emplace_back(whose, defeats.rbegin()->first);
  const instant valid_for = ctx_.opt.link_grace.value_or(ctx_.opt.effective_down_period()) / 2;
  for (auto& entry : ctx_.peers.in_order()) {
    auto& p = entry.second;
    if (!p.link.up || !p.up() || ctx_.now < p.ask_shown_at) continue;
    const auto is_shown = [&](const auto& x) { return shown_by(p, x.first) >= x.second; };
    if (ctx_.now - p.shown_at < valid_for && std::ranges::all_of(needed, is_shown)) continue;
    auto request = sender_.heartbeat_to(p);
    request.shown_request = needed;
    ctx_.box.send(entry.first, request);
    p.ask_shown_at = ctx_.now + ctx_.opt.broadcast_period;
  }
}

void claims::hear(peer& p, const frame& f) {
  if (!f.shown_response.empty() && p.ask_shown_at != instant{0}) {
    p.ask_shown_at = {};
    p.shown = f.shown_response;
    p.shown_at = ctx_.now;
    ctx_.deadlines.set(due::claims, ctx_.now);
  }
  if (f.shown_request.empty() || !p.link.up) return;
  auto response = sender_.heartbeat_to(p);
  for (const auto& [whose, needed] : f.shown_request) {
    if (!ctx_.st.holds(whose)) continue;
    const auto& owner = ctx_.peers.find(whose.name)->second;
    // Without a link, that slice may be hidden before the loser's leave arrives.
    // A copy that is catching up may have passed a winner that was updated.
    const auto clock =
        owner.link.up ? std::min(lives_.visible_clock(owner), owner.life->copy->whole_at) : 0;
    if (find_clock(response.shown_response, whose) == nullptr)
      response.shown_response.emplace_back(whose, clock);
  }
  if (response.shown_response.empty()) // An empty list would not be sent.
    response.shown_response.emplace_back(f.shown_request.front().first, 0);
  ctx_.box.send(f.from.name, response);
}

std::optional<replacement> claims::take_loser() {
  auto next = std::move(confirmed_.front());
  confirmed_.pop_front();
  if (!is_current(next)) return std::nullopt;
  return std::move(next.what);
}

} // namespace rollcall::cluster
