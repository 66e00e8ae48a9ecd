#include "cluster/mesh/discovery.hpp"

#include <algorithm>

namespace rollcall::cluster::mesh {

// -- the node that starts ------------------------------------------------------

bool peer_discovery::awaits_members() const {
  return std::ranges::any_of(ctx_.peers.all(), [this](const auto& entry) {
    const auto& x = entry.second;
    return !x.name.empty() && x.link == 0 && x.contact != contact_state::left
           && ctx_.now - x.down_since < failure_times::alone_after;
  });
}

/// Completes a hello or a welcome.
hello peer_discovery::with_discovery(hello x) const {
  if (joined_) return x;
  x.discovery_left = std::max(started_ + failure_times::discovery - ctx_.now,
                              awaits_members() ? failure_times::redial : millis{0});
  // Comparing digests would take longer than the peer's presences do. Even a node that has joined
  // omits a member whose link it is just replacing, so each peer is asked.
  if (x.known && x.known->count != 0) x.asks = {1, {0}};
  return x;
}

void peer_discovery::link_up(channel_id channel, const hello& x, bool welcome) {
  const auto& sender = ctx_.peer_on(channel);
  if (const auto where = parse_address(x.address); where) departed_.erase(*where);
  if (sender.is_seed()) explore_soon();
  if (joined_) return;
  const bool is_seed =
      sender.is_seed() || std::ranges::any_of(ctx_.peers.names, [&](const auto& entry) {
        return entry.second.seed && advertises(sender, entry.first);
      });
  if (!x.discovery_left || (is_seed && *x.discovery_left == millis{0})) {
    // A hello has no members. They follow in an update.
    lists_all_members_.insert(channel);
    if (welcome || !x.has_links()) know_members_by(ctx_.now);
    know_members_by(ctx_.now + failure_times::discovery);
  } else if (is_seed) {
    know_members_by(ctx_.now + std::min(*x.discovery_left, failure_times::discovery));
  } else if (members_known_at_ == instant::max()) {
    know_members_by(started_ + failure_times::discovery); // It has dialed us as its seed.
  }
}

// -- the nodes that stayed up --------------------------------------------------

/// Returns when a linked seed was last heard; nullopt if no seed has a link. A node that is a seed
/// or needs none hears itself.
std::optional<instant> peer_discovery::seed_heard_at() const {
  if (ctx_.config.seeds.empty()) return ctx_.now;
  std::optional<instant> latest;
  for (const auto& [key, x] : ctx_.peers.all())
    for (const auto& place : x.places) {
      if (!place.seed) continue;
      if (ctx_.peers.was_ours(place.where)) return ctx_.now;
      if (x.link != 0)
        latest = std::max(latest, std::optional{ctx_.liveness.last_activity(x.link)});
    }
  return latest;
}

/// Cuts short every backoff that could lose the race against the readiness of a node that returns.
instant peer_discovery::limit_pauses() {
  const bool has_live_seed = seed_heard_at().has_value();
  const auto limit = [this](instant& next) {
    if (next > ctx_.now + failure_times::redial)
      next = ctx_.now + ctx_.jittered(failure_times::redial);
  };
  const auto is_live = [this](const address& x) {
    return ctx_.peers.was_ours(x) || ctx_.has_link(x);
  };
  for (auto& [name, x] : ctx_.peers.names)
    if (x.seed && !is_numeric(name.host) && std::ranges::none_of(x.addresses, is_live))
      limit(x.ask_at);
  for (auto& [key, x] : ctx_.peers.all()) {
    if (x.link != 0 || x.why != errc::unreachable) continue;
    if (!x.is_seed() && (has_live_seed || !x.was_up)) continue;
    // The first pause is short, and keeps the dials of the two ends apart.
    if (x.next_place > 0) limit(x.dial_at);
    if (const auto* name = ctx_.peers.name_of(x)) limit(ctx_.peers.names[*name].ask_at);
  }
  auto first =
      members_known_at_ > ctx_.now ? std::min(explore_at_, members_known_at_) : explore_at_;
  if (!has_live_seed)
    for (const auto& [where, x] : departed_) first = std::min(first, x.dial_at);
  return first;
}

void peer_discovery::link_down(channel_id channel, link_end cause) {
  lists_all_members_.erase(channel);
  if (ctx_.peer_on(channel).is_seed()) // The next tick cannot tell how long this seed has run.
    expire_departed(cause == link_end::peer_left ? ctx_.now : ctx_.liveness.last_activity(channel));
}

void peer_discovery::note_departure(const hello::member& gone) {
  if (const auto where = parse_address(gone.address);
      where && departed_.size() < ctx_.config.max_peers)
    departed_[*where] = {ctx_.now, ctx_.now + ctx_.jittered(failure_times::redial)};
}

/// A peer that a seed has outlived is forgotten, because it may have been taken out of the cluster.
void peer_discovery::expire_departed(std::optional<instant> seed_heard) {
  std::erase_if(departed_, [&, longest = ctx_.forget_after()](const auto& entry) {
    const auto left_at = entry.second.left_at;
    return seed_heard > left_at + failure_times::redial || ctx_.now - left_at > longest;
  });
}

/// Without a live seed, a peer that restarts cannot find us, so we dial it.
void peer_discovery::recall_departed() {
  if (departed_.empty()) return;
  const auto seed_heard = seed_heard_at();
  expire_departed(seed_heard);
  if (seed_heard) return;
  std::vector<std::pair<instant, address>> due; // longest wait first
  for (const auto& [where, x] : departed_)
    if (x.dial_at <= ctx_.now) due.emplace_back(x.dial_at, where);
  std::sort(due.begin(), due.end());
  due.resize(
      std::min(due.size(), planner_.free_slots()[static_cast<std::size_t>(dial_class::lost)]));
  for (const auto& [at, where] : due) {
    departed_.at(where).dial_at = ctx_.now + ctx_.jittered(failure_times::redial);
    if (ctx_.peers.at(where) != nullptr) continue; // It is dialed as a seed or a member.
    if (is_numeric(where.host)) {
      explore(where, where, dial_class::lost);
      continue;
    }
    const auto& name = ctx_.peers.names[where];
    if (name.seed) continue;
    if (!name.addresses.empty())
      explore(name.addresses[ctx_.random.up_to(name.addresses.size() - 1)], where,
              dial_class::lost);
    if (name.asked == 0) planner_.ask(where, true);
  }
}

// -- seeds that may be load balancers ------------------------------------------

bool peer_discovery::advertises(const peer& x, const address& where) const {
  if (x.told_address == to_string(where)) return true;
  const auto name = ctx_.peers.names.find(parse_address(x.told_address).value_or(address{}));
  return name != ctx_.peers.names.end() && std::ranges::count(name->second.addresses, where) != 0;
}

/// Returns the longest pause between dials of an address that may lead to another node each time.
/// Groups form while nodes start, so the pause grows with the time since then.
millis peer_discovery::balancer_pause() const {
  const auto since = members_known_at_ == instant::max() ? started_ + failure_times::alone_after
                                                         : members_known_at_;
  return std::max(ctx_.config.tick_period,
                  std::min((ctx_.now - since) / 8, ctx_.config.look_up_again));
}

/// Dials one of the seeds at which a peer has responded that advertises another address.
void peer_discovery::explore_balancers() {
  if (explore_at_ > ctx_.now) return;
  std::vector<address> all;
  bool has_relayed_link = false; // A direct connection would replace it, and then be dropped.
  for (const auto& [channel, l] : ctx_.links) {
    const auto& x = ctx_.peers.all().at(l.peer);
    has_relayed_link = has_relayed_link || !x.via.empty();
    for (const auto& place : x.places)
      if (place.seed && !advertises(x, place.where)) all.push_back(place.where);
  }
  explore_at_ = all.empty() ? instant::max() : ctx_.now + ctx_.jittered(balancer_pause());
  if (all.empty() || has_relayed_link) return;
  const auto& where = all[ctx_.random.up_to(all.size() - 1)];
  explore(where, where, dial_class::seed);
}

/// Dials an address at which no particular peer is expected. A failure is not reported.
void peer_discovery::explore(const address& where, const address& known_as, dial_class why) {
  if (planner_.free_slots()[static_cast<std::size_t>(why)] == 0
      || std::ranges::any_of(ctx_.dials.running,
                             [&](const auto& x) { return x.second.explores == known_as; }))
    return;
  ctx_.dials.running.emplace(++ctx_.dials.last_id, attempt{0, where, ctx_.now, why, {}, known_as});
  ++ctx_.stats.dials;
  ctx_.out.emit(dial{.id = ctx_.dials.last_id, .where = where, .explores = true});
}

} // namespace rollcall::cluster::mesh
