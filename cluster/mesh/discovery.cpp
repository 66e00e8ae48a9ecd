// How a node that starts and the nodes that stayed up find each other.
//
// A node that stayed up dials its missing seeds every `redial`, because their own seeds may not
// name it. It also dials its former peers, unless it has a live seed, where they learn of it. So a
// seed knows all members `discovery` after its start, and any other node knows them when a seed
// does. A node has *joined* once it also has a link to each, or has tried for `alone_after`. Its
// list of members then ends the wait of a new peer at once.
#include "cluster/mesh/membership.hpp"

#include <algorithm>

namespace rollcall::cluster::mesh {

// -- the node that starts ------------------------------------------------------

bool membership::awaits_members() const {
  return std::ranges::any_of(book_.all(), [this](const auto& entry) {
    const auto& x = entry.second;
    return !x.name.empty() && x.link == 0 && x.contact != contact_state::left
           && now_ - x.down_since < failure_times::alone_after;
  });
}

/// Completes a hello or a welcome.
hello membership::with_discovery(hello x) const {
  if (joined_) return x;
  x.discovery_left = std::max(started_ + failure_times::discovery - now_,
                              awaits_members() ? failure_times::redial : millis{0});
  // Comparing digests would take longer than the peer's presences do. Even a node that has joined
  // omits a member whose link it is just replacing, so each peer is asked.
  if (x.known && x.known->count != 0) x.asks = {1, {0}};
  return x;
}

void membership::note_discovery(channel_id channel, const hello& x, bool welcome) {
  if (joined_) return;
  auto& l = links_.at(channel);
  const auto& sender = book_.all().at(l.peer);
  const bool is_seed = sender.is_seed() || std::ranges::any_of(book_.names, [&](const auto& entry) {
                         return entry.second.seed && advertises(sender, entry.first);
                       });
  if (!x.discovery_left || (is_seed && *x.discovery_left == millis{0})) {
    // A hello has no members. They follow in an update.
    l.lists_all_members = true;
    if (welcome || !x.has_links()) know_members_by(now_);
    know_members_by(now_ + failure_times::discovery);
  } else if (is_seed) {
    know_members_by(now_ + std::min(*x.discovery_left, failure_times::discovery));
  } else if (members_known_at_ == instant::max()) {
    know_members_by(started_ + failure_times::discovery); // It has dialed us as its seed.
  }
}

// -- the nodes that stayed up --------------------------------------------------

/// Returns when a linked seed was last heard; nullopt if no seed has a link. A node that is a seed
/// or needs none hears itself.
std::optional<instant> membership::seed_heard_at() const {
  if (options_.seeds.empty()) return now_;
  std::optional<instant> latest;
  for (const auto& [key, x] : book_.all())
    for (const auto& place : x.places) {
      if (!place.seed) continue;
      if (book_.was_ours(place.where)) return now_;
      if (x.link != 0) latest = std::max(latest, std::optional{liveness_.last_activity(x.link)});
    }
  return latest;
}

/// Cuts short every backoff that could lose the race against the readiness of a node that returns.
void membership::limit_pauses(bool has_live_seed) {
  const auto limit = [this](instant& next) {
    if (next > now_ + failure_times::redial) next = now_ + jittered(failure_times::redial);
  };
  const auto is_live = [this](const address& x) { return book_.was_ours(x) || has_link(x); };
  for (auto& [name, x] : book_.names)
    if (x.seed && !is_numeric(name.host) && std::ranges::none_of(x.addresses, is_live))
      limit(x.ask_at);
  for (auto& [key, x] : book_.all()) {
    if (x.link != 0 || x.why != errc::unreachable) continue;
    if (!x.is_seed() && (has_live_seed || !x.was_up)) continue;
    // The first pause is short, and keeps the dials of the two ends apart.
    if (x.next_place > 0) limit(x.dial_at);
    if (const auto* name = book_.name_of(x)) limit(book_.names[*name].ask_at);
  }
}

/// The peer has shut down. Nobody waits for it, or for the members that only it has named.
void membership::note_departure(const hello::member& gone) {
  for (auto& [key, x] : book_.all())
    if (x.named_by == gone.name) x.may_have_left = true;
  for (auto& [channel, x] : links_)
    if (now_ - x.listed_at < failure_times::alone_after
        && x.tell_departed.size() < max_hello_members)
      x.tell_departed.push_back(gone);
  if (const auto where = parse_address(gone.address);
      !where.problem && departed_.size() < options_.max_peers)
    departed_[where.value] = {now_, now_ + jittered(failure_times::redial)};
}

void membership::forget_departed(const std::vector<hello::member>& all) {
  for (const auto& gone : all) {
    auto* x = book_.find(gone.name);
    if (x == nullptr || x->link != 0) continue;
    x->contact = contact_state::left;
    x->told_address = gone.address;
    book_.vacate(*x);
  }
}

/// A peer that a seed has outlived is forgotten, because it may have been taken out of the cluster.
void membership::expire_departed(std::optional<instant> seed_heard) {
  std::erase_if(departed_, [&, longest = forget_after()](const auto& entry) {
    const auto left_at = entry.second.left_at;
    return seed_heard > left_at + failure_times::redial || now_ - left_at > longest;
  });
}

/// Without a live seed, a peer that restarts cannot find us, so we dial it.
void membership::recall_departed(std::optional<instant> seed_heard) {
  expire_departed(seed_heard);
  if (seed_heard) return;
  std::vector<std::pair<instant, address>> due; // longest wait first
  for (const auto& [where, x] : departed_)
    if (x.dial_at <= now_) due.emplace_back(x.dial_at, where);
  std::sort(due.begin(), due.end());
  due.resize(std::min(due.size(), free_slots()[static_cast<std::size_t>(dial_class::lost)]));
  for (const auto& [at, where] : due) {
    departed_.at(where).dial_at = now_ + jittered(failure_times::redial);
    if (book_.at(where) != nullptr) continue; // It is dialed as a seed or a member.
    if (is_numeric(where.host)) {
      explore(where, where, dial_class::lost);
      continue;
    }
    const auto& name = book_.names[where];
    if (name.seed) continue;
    if (!name.addresses.empty())
      explore(name.addresses[random_.up_to(name.addresses.size() - 1)], where, dial_class::lost);
    if (name.asked == 0) ask(where, true);
  }
}

// -- seeds that may be load balancers ------------------------------------------

bool membership::advertises(const peer& x, const address& where) const {
  if (x.told_address == to_string(where)) return true;
  const auto name = book_.names.find(parse_address(x.told_address).value);
  return name != book_.names.end() && std::ranges::count(name->second.addresses, where) != 0;
}

/// Returns the pause before an address is dialed again that may lead to another node each time.
/// Groups form while nodes start, so the pause grows with the time since then.
millis membership::balancer_pause() {
  const auto since = members_known_at_ == instant::max() ? started_ + failure_times::alone_after
                                                         : members_known_at_;
  return jittered(
      std::max(options_.tick_period, std::min((now_ - since) / 8, options_.look_up_again)));
}

/// Dials one of the seeds at which a peer has responded that advertises another address.
void membership::explore_balancers() {
  if (explore_at_ > now_) return;
  std::vector<address> all;
  bool has_relayed_link = false; // A direct connection would replace it, and then be dropped.
  for (const auto& [channel, l] : links_) {
    const auto& x = book_.all().at(l.peer);
    has_relayed_link = has_relayed_link || !x.via.empty();
    for (const auto& place : x.places)
      if (place.seed && !advertises(x, place.where)) all.push_back(place.where);
  }
  explore_at_ = all.empty() ? instant::max() : now_ + balancer_pause();
  if (all.empty() || has_relayed_link) return;
  const auto& where = all[random_.up_to(all.size() - 1)];
  explore(where, where, dial_class::seed);
}

/// Dials an address at which no particular peer is expected. A failure is not reported.
void membership::explore(const address& where, const address& known_as, dial_class why) {
  if (free_slots()[static_cast<std::size_t>(why)] == 0
      || std::ranges::any_of(dials_.running,
                             [&](const auto& x) { return x.second.explores == known_as; }))
    return;
  dials_.running.emplace(++dials_.last_id, attempt{0, where, why, {}, known_as});
  ++stats_.dials;
  emit(dial{.id = dials_.last_id, .where = where, .explores = true});
}

millis membership::jittered(millis most) {
  return most - millis{random_.up_to(static_cast<std::uint64_t>((most / 4).count()))};
}

} // namespace rollcall::cluster::mesh
