#include "cluster/mesh/peers.hpp"

#include <algorithm>
#include <cassert>
#include <tuple>
#include <utility>

namespace rollcall::cluster::mesh {

// -- names --------------------------------------------------------------------

std::vector<address> in_dialing_order(std::vector<address> all) {
  std::vector<address> families[2];
  for (auto& x : all) {
    auto& of = families[x.host.find(':') == std::string::npos ? 1 : 0];
    if (std::find(of.begin(), of.end(), x) == of.end()) of.push_back(std::move(x));
  }
  std::vector<address> result;
  const auto most = std::min(families[0].size() + families[1].size(), max_addresses_of_name);
  for (std::size_t i = 0; result.size() < most; ++i)
    for (auto& of : families)
      if (i < of.size() && result.size() < most) result.push_back(std::move(of[i]));
  return result;
}

// -- peers --------------------------------------------------------------------

namespace {

/// Limit of the addresses of one peer, without those of seeds: hearsay may be wrong or old.
constexpr std::size_t most_places = 4;
/// A peer that was lost within this time is likely to return at any moment.
constexpr millis lately{60'000};
/// With more failures a lost peer is no longer in class fresh.
constexpr std::uint32_t few_failures = 4;
constexpr std::size_t most_own_addresses = 256;

} // namespace

bool peer::is_seed() const noexcept {
  return std::any_of(places.begin(), places.end(), [](const place& x) { return x.seed; });
}

peer& peer_book::insert(std::string name) {
  const auto key = ++last_key_;
  auto& x = peers_.emplace(key, peer{bounds_}).first->second;
  x.key = key;
  x.name = std::move(name);
  if (!x.name.empty()) by_name_[x.name] = key;
  return x;
}

const peer* peer_book::at(const address& where) const noexcept {
  const peer* found = nullptr;
  for (const auto& [key, x] : peers_)
    for (const auto& place : x.places)
      if (place.where == where && (found == nullptr || found->name.empty())) found = &x;
  return found;
}

peer& peer_book::add_seed(const address& where, instant now) {
  if (const auto* known = at(where)) {
    auto& x = peers_.at(known->key);
    for (auto& place : x.places) place.seed = place.seed || place.where == where;
    return x;
  }
  auto& x = insert({});
  x.places.push_back({where, true, false});
  x.down_since = x.dial_at = now;
  return x;
}

peer* peer_book::add(std::string_view name, instant now) {
  assert(!name.empty());
  if (auto* known = find(name)) return known;
  if (peers_.size() >= most_ && !make_room()) return nullptr;
  auto& x = insert(std::string{name});
  x.down_since = x.heard_of = now;
  x.dial_at = now;
  return &x;
}

bool peer_book::make_room() {
  auto oldest = peers_.end();
  for (auto i = peers_.begin(); i != peers_.end(); ++i) {
    const auto& x = i->second;
    if (!x.idle() || x.is_seed()) continue;
    if (oldest == peers_.end() || x.down_since < oldest->second.down_since) oldest = i;
  }
  if (oldest == peers_.end()) return false;
  erase(oldest->first);
  return true;
}

peer* peer_book::find(peer_key key) noexcept {
  const auto i = peers_.find(key);
  return i == peers_.end() ? nullptr : &i->second;
}

peer* peer_book::find(std::string_view name) noexcept {
  const auto i = by_name_.find(name);
  return i == by_name_.end() ? nullptr : find(i->second);
}

const peer* peer_book::find(std::string_view name) const noexcept {
  const auto i = by_name_.find(name);
  return i == by_name_.end() ? nullptr : &peers_.at(i->second);
}

bool peer_book::knows(std::string_view name, const std::string& address) const {
  const auto* x = find(name);
  return x != nullptr
         && (x->told_address == address
             || std::any_of(x->places.begin(), x->places.end(),
                            [&](const peer::place& p) { return to_string(p.where) == address; }));
}

void peer_book::place_belongs(const address& where, peer& owner, proof how) {
  bool seed = false;
  for (auto i = peers_.begin(); i != peers_.end() && how != proof::hearsay;) {
    auto& x = i->second;
    ++i; // before x may go
    if (x.key == owner.key) continue;
    // An advertised address may be wrong: it must not make us forget a seed, or a peer with
    // a link.
    if (how == proof::told && (!x.idle() || x.is_seed())) continue;
    const auto place = std::find_if(x.places.begin(), x.places.end(),
                                    [&](const peer::place& p) { return p.where == where; });
    if (place == x.places.end()) continue;
    seed = seed || place->seed;
    x.places.erase(place);
    if (x.places.empty() && x.link == 0 && x.greeted == 0) erase(x.key);
  }
  if (how == proof::told) {
    // The peer's own word replaces hearsay.
    owner.told_address = to_string(where);
    std::erase_if(owner.places, [](const peer::place& p) { return !p.seed && !p.reached; });
  }
  if (how == proof::reached) {
    // There is one such address: the peer may have left the previous one.
    for (auto& p : owner.places) p.reached = false;
    ours_.erase(where);
  }
  auto mine = std::find_if(owner.places.begin(), owner.places.end(),
                           [&](const peer::place& p) { return p.where == where; });
  if (mine == owner.places.end()) {
    const auto others = std::count_if(owner.places.begin(), owner.places.end(),
                                      [](const peer::place& p) { return !p.seed; });
    if (!seed && static_cast<std::size_t>(others) >= most_places) {
      // Not the one where it was reached: others may be wrong, or lie.
      const auto last = std::find_if(owner.places.rbegin(), owner.places.rend(),
                                     [](const peer::place& p) { return !p.seed && !p.reached; });
      owner.places.erase(std::next(last).base());
    }
    // A lost peer has moved there: it is the first one to try.
    const bool has_moved = how == proof::hearsay && owner.link == 0;
    if (has_moved) owner.next_place = 0;
    mine = owner.places.insert(has_moved ? owner.places.begin() : owner.places.end(),
                               {where, seed, false});
  }
  mine->seed = mine->seed || seed;
  mine->vacated = false;
  if (how != proof::reached) return;
  // Try this address first when the link is lost.
  mine->reached = true;
  std::rotate(owner.places.begin(), mine, std::next(mine));
}

void peer_book::place_is_ours(const address& where, instant until) {
  if (ours_.size() >= most_own_addresses) {
    ours_.erase(std::min_element(ours_.begin(), ours_.end(),
                                 [](const auto& a, const auto& b) { return a.second < b.second; }));
  }
  ours_[where] = until;
  std::optional<instant> seed_down_since;
  for (auto i = peers_.begin(); i != peers_.end();) {
    auto& x = i->second;
    ++i;
    std::erase_if(x.places, [&](const peer::place& p) {
      if (p.where != where || !p.seed) return p.where == where;
      if (x.name.empty() || x.link != 0) return false;
      seed_down_since = x.down_since;
      return true;
    });
    if (x.places.empty() && x.idle()) erase(x.key);
  }
  if (!seed_down_since) return;
  // A load balancer may lead to another node next time. It must not share a lost peer's backoff.
  auto& seed = add_seed(where, *seed_down_since);
  if (!seed.name.empty()) return;
  seed.contact = contact_state::unreachable;
  seed.reason = "it is this node's own address";
  seed.dial_at = until;
}

bool peer_book::is_ours(const address& where, instant now) const {
  const auto i = ours_.find(where);
  return i != ours_.end() && i->second > now;
}

void peer_book::seeds_are(const std::vector<address>& sorted) {
  for (auto i = peers_.begin(); i != peers_.end();) {
    auto& x = i->second;
    ++i;
    for (auto& p : x.places) p.seed = std::binary_search(sorted.begin(), sorted.end(), p.where);
    if (x.name.empty() && x.idle() && !x.is_seed())
      erase(x.key);
    else
      drop_vacated(x);
  }
}

void peer_book::vacate(peer& x) {
  // Other addresses are gossip, and may be those of its successor.
  for (auto& p : x.places)
    p.vacated = p.vacated || p.seed || p.reached || to_string(p.where) == x.told_address;
  drop_vacated(x);
}

void peer_book::drop_vacated(peer& x) {
  const auto dropped =
      std::erase_if(x.places, [](const peer::place& p) { return p.vacated && !p.seed; });
  if (dropped > 0 && x.places.empty() && !x.has_a_way()) erase(x.key);
}

bool peer_book::is_vacated(const address& where) const noexcept {
  const auto* x = at(where);
  return x != nullptr && x->link == 0
         && std::any_of(x->places.begin(), x->places.end(),
                        [&](const peer::place& p) { return p.vacated && p.where == where; });
}

void peer_book::erase(peer_key key) {
  const auto i = peers_.find(key);
  if (i == peers_.end()) return;
  if (!i->second.name.empty()) by_name_.erase(i->second.name);
  peers_.erase(i);
}

// -- whom to dial ----------------------------------------------------------------

std::optional<address> peer_book::target(const peer& x, instant now) const {
  std::vector<const address*> all;
  for (const auto& place : x.places) {
    if (is_numeric(place.where.host)) {
      all.push_back(&place.where);
    } else if (const auto i = names.find(place.where); i != names.end()) {
      for (const auto& one : i->second.addresses) all.push_back(&one);
    }
  }
  for (std::size_t i = 0; i < all.size(); ++i) {
    const auto& next = *all[(x.next_place + i) % all.size()];
    if (!is_ours(next, now)) return next;
  }
  return {};
}

const address* peer_book::name_of(const peer& x) const noexcept {
  for (const auto& place : x.places)
    if (!is_numeric(place.where.host)) return &place.where;
  return nullptr;
}

dial_class peer_book::class_of(const peer& x, instant now) {
  if (x.was_up && now - x.down_since < lately)
    return x.wait.failures() <= few_failures ? dial_class::fresh : dial_class::lost;
  return x.is_seed() ? dial_class::seed : dial_class::hearsay;
}

std::vector<peer_key> peer_book::due(instant now, const dial_slots& free,
                                     const filter& take) const {
  // A seed that a linked peer advertises comes after the first retry of the others, since it is
  // unlikely to bring a link. It must not wait for dead addresses forever.
  std::optional<std::vector<std::string>> advertised; // Only a seed that is due needs these.
  const auto is_probably_linked = [&](const peer& x) {
    if (!x.name.empty()) return false;
    if (!advertised) {
      advertised.emplace();
      for (const auto& entry : peers_)
        if (entry.second.link != 0) advertised->push_back(entry.second.told_address);
      std::ranges::sort(*advertised);
    }
    return std::ranges::binary_search(*advertised, to_string(x.places.front().where));
  };
  std::vector<std::tuple<dial_class, std::uint32_t, instant, peer_key>> found;
  for (const auto& [key, x] : peers_)
    if (x.may_dial() && x.dial_due() <= now && target(x, now))
      found.emplace_back(class_of(x, now), x.wait.failures() + (is_probably_linked(x) ? 2 : 0),
                         x.dial_at, key);
  std::sort(found.begin(), found.end());
  dial_slots taken{};
  std::vector<peer_key> result;
  for (const auto& [why, failures, at, key] : found) {
    const auto i = static_cast<std::size_t>(why);
    if (taken[i] >= free[i]) continue;
    if (!take(peers_.at(key))) continue;
    ++taken[i];
    result.push_back(key);
  }
  return result;
}

std::optional<instant> peer_book::next_due(instant now, const dial_slots& free,
                                           const filter& allows) const {
  std::optional<instant> first;
  for (const auto& [key, x] : peers_)
    if (x.may_dial() && (!first || x.dial_due() < *first)
        && free[static_cast<std::size_t>(class_of(x, now))] > 0 && allows(x)
        && target(x, std::max(now, x.dial_due())))
      first = x.dial_due();
  return first;
}

void peer_book::forget_gone(instant now, millis after) {
  for (auto i = peers_.begin(); i != peers_.end();) {
    const auto& x = i->second;
    ++i;
    if (!x.idle() || x.is_seed()) continue;
    if (x.name.empty() || now - x.heard_of >= after) erase(x.key);
  }
  std::erase_if(names, [&](const auto& entry) {
    const auto& [name, x] = entry;
    return !x.seed && x.asked == 0 && at(name) == nullptr;
  });
}

} // namespace rollcall::cluster::mesh
