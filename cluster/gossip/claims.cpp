#include "cluster/gossip/claims.hpp"

#include <algorithm>
#include <set>

namespace rollcall::cluster {

namespace {

/// A peer without a link still shows the loser for `link_grace`.
bool confirms_claims(const peer& p) { return p.up() && p.link.knows_keys; }

crdt::clock_value shown_by(const peer& p, const replica_id& whose) {
  if (p.life && p.life->id.name == whose.name) return crdt::no_clock;
  const auto* clock = find_clock(p.shown, whose);
  return clock != nullptr ? *clock : 0;
}

} // namespace

/// Rule "claim_seen": hidden and dropped claims count, too, since their node may come back.
claims::new_claim claims::prepare(const op_claim& e) const {
  const auto& table = ctx_.st.table();
  auto seen = ctx_.st.highest_dropped_rank();
  crdt::handle own = 0;
  table.each_of_key(e.topic, e.key, [&](crdt::handle h) {
    seen = std::max(seen, table.rank_of(h));
    if (table.rank_of(h) != 0 && table.view(h).replica() == ctx_.st.self()) own = h;
  });
  return {std::min(std::max(e.wall_us, seen + 1), crdt::max_rank), own};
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
        if (change.join && ctx_.st.table().rank_of(change.what) != 0) note_join(change.what);
  if (!ctx_.deadlines.take_if_due(due::claims, ctx_.now)) return;
  confirm();
  if (by_winner_.empty()) {
    for (auto& [name, p] : ctx_.peers) p.shown.clear(); // It may hide that slice by the next time.
    return;
  }
  if (ctx_.now >= next_round_) ask_peers();
  ctx_.deadlines.set(due::claims, next_round_);
}

void claims::note_join(crdt::handle rival) {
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
  defeats.try_emplace(table.dot_of(rival),
                      defeat{{std::string{winner.topic()}, std::string{winner.key()},
                              table.view(own).actor(), winner.who()},
                             table.rank_of(own),
                             table.rank_of(rival),
                             ctx_.now + behind_after});
  ctx_.deadlines.set(due::claims, ctx_.now);
}

crdt::clock_value claims::shown_by_all(const replica_id& whose) const {
  auto lowest = crdt::no_clock;
  if (ctx_.st.any_copy(whose) == nullptr) return lowest; // No peer will get it any more.
  for (const auto& [name, p] : ctx_.peers)
    if (confirms_claims(p)) lowest = std::min(lowest, shown_by(p, whose));
  return lowest;
}

/// The winner may have lost in turn, before a peer that was away could see either of them.
crdt::handle claims::later_winner(const defeat& x) const {
  const auto& table = ctx_.st.table();
  const crdt::standing winner{x.winning_rank, x.what.winner.replica.name, x.what.winner.actor};
  crdt::handle found = 0;
  table.each_of_key(x.what.topic, x.what.key, [&](crdt::handle h) {
    if (table.visible(h) && winner < table.standing_of(h) && ctx_.st.holds(table.view(h).replica()))
      found = h;
  });
  return found;
}

/// Rule "claim_shown". A peer that cannot reach the winner must not keep two owners alive, so the
/// wait ends when that peer's copy counts as behind.
void claims::confirm() {
  std::vector<crdt::handle> successors;
  for (auto& [whose, defeats] : by_winner_) {
    if (const auto* copy = ctx_.st.any_copy(whose); copy != nullptr && !copy->shown) {
      // This side of the partition keeps its owners. If the winners return, they join again.
      defeats.clear();
      for (auto& [name, p] : ctx_.peers) p.shown.clear();
    }
    const auto shown = shown_by_all(whose);
    for (auto i = defeats.begin();
         i != defeats.end() && (i->first <= shown || i->second.deadline <= ctx_.now);
         i = defeats.erase(i))
      if (const auto next = later_winner(i->second); next != 0 && ctx_.now < i->second.deadline)
        successors.push_back(next);
      else
        confirmed_.push_back(std::move(i->second));
  }
  for (const auto next : successors) note_join(next);
  std::erase_if(by_winner_, [](const auto& entry) { return entry.second.empty(); });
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

void claims::ask_peers() {
  const instant spacing{ctx_.peers.size() * 1000 / ctx_.opt.max_frames_per_second};
  next_round_ = ctx_.now + std::max(max_lag, spacing);
  clock_list needed;
  for (const auto& [whose, defeats] : by_winner_)
    if (needed.size() < format::max_merged_clocks)
      needed.emplace_back(whose, defeats.rbegin()->first);
  for (auto& entry : ctx_.peers.in_order()) {
    auto& p = entry.second;
    const auto has = [&p](const auto& x) { return shown_by(p, x.first) >= x.second; };
    if (!p.link.up || !confirms_claims(p) || ctx_.now < p.ask_shown_at
        || std::ranges::all_of(needed, has))
      continue;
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
    ctx_.deadlines.set(due::claims, ctx_.now);
  }
  if (f.shown_request.empty() || !p.link.up) return;
  auto response = sender_.heartbeat_to(p);
  for (const auto& [whose, needed] : f.shown_request) {
    if (!ctx_.st.holds(whose)) continue;
    const auto clock = lives_.visible_clock(ctx_.peers.find(whose.name)->second);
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
  const auto& table = ctx_.st.table();
  const auto own = own_claim(next.what.topic, next.what.key);
  if (own == 0 || table.rank_of(own) != next.rank || table.view(own).actor() != next.what.actor)
    return std::nullopt;
  return std::move(next.what);
}

} // namespace rollcall::cluster
