// Look-ups and dials: which name to look up, which address to dial, and when to try again.
#include "cluster/mesh/membership.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::cluster::mesh {

namespace {

/// Longest wait between direct attempts while a go-between passes on the link.
constexpr millis beside_a_passage{10'000};
/// How long the address that this node advertises is not dialed.
constexpr millis ours_again{20'000};
/// Longest wait for an address of a seed's name if another of its addresses has a link. As
/// long as the interval of look-ups.
constexpr millis beside_a_link{30'000};
/// The wait for a lost peer is at most this fraction of the time since it was lost.
constexpr int part_of_absence = 2;
constexpr int part_of_long_absence = 20;
/// A name is not looked up again for a peer within this time.
constexpr millis fresh_enough{10'000};
/// Connections that cross or replace each other are normal, but not more often than this in a row.
constexpr unsigned max_races = 3;

/// Counts an attempt that may have lost a race. Returns true if it need not be reported.
bool excuse_race(peer& x) {
  if (x.races == max_races) return false;
  ++x.races;
  return true;
}

std::string list(const std::vector<address>& all) {
  constexpr std::size_t shown = 8;
  std::string result;
  for (std::size_t i = 0; i < std::min(all.size(), shown); ++i)
    result += (i == 0 ? "" : ", ") + to_string(all[i]);
  if (all.size() > shown) result += " and " + std::to_string(all.size() - shown) + " more";
  return result;
}

} // namespace

// -- names -----------------------------------------------------------------------

void membership::add_seeds() {
  for (const auto& where : options_.seeds) {
    // Jitter, so that two nodes that start at once do not dial each other at once.
    const auto jitter = std::clamp(options_.backoff.first, millis{0}, millis{50});
    const auto at = now_ + millis{random_.up_to(static_cast<std::uint64_t>(jitter.count()))};
    auto& x = book_.names[where];
    if (x.seed) continue; // named twice
    x.seed = true;
    x.ask_at = at;
    if (!is_numeric(where.host)) continue;
    x.answered = true;
    x.addresses = {where};
    x.ask_at = instant::max();
    auto& seed = book_.add_seed(where, now_);
    seed.dial_at = at;
    seed.reason = "not tried yet";
    // All nodes may have the same list of seeds: do not dial our own address.
    if (to_string(where) == options_.address) {
      book_.place_is_ours(where, now_ + ours_again);
      seed.dial_at = now_ + ours_again;
    }
  }
}

bool membership::has_link(const address& where) const {
  if (book_.is_ours(where, now_)) return false;
  const auto* x = book_.at(where);
  return x != nullptr && x->link != 0;
}

std::string membership::describe_seed(const name_entry& x) const {
  if (!x.answered) return x.reason.empty() ? "not looked up yet" : x.reason;
  if (!x.reason.empty()) return x.reason + "; previously it resolved to " + list(x.addresses);
  const bool ours = std::all_of(x.addresses.begin(), x.addresses.end(),
                                [&](const address& a) { return book_.was_ours(a); });
  if (ours)
    return "it resolves to this node alone (" + list(x.addresses) + "); the lookup will be repeated";
  return "it resolves to " + list(x.addresses);
}

void membership::ask(const address& name, bool hearsay) {
  auto& x = book_.names[name];
  x.asked = ++last_look_up_;
  x.hearsay = hearsay;
  x.late = false;
  x.asked_at = now_;
  emit(look_up{x.asked, name});
}

void membership::start_look_ups() {
  std::size_t under_way[2] = {0, 0};
  for (const auto& [name, x] : book_.names)
    if (x.asked != 0) ++under_way[x.hearsay ? 1 : 0];
  const auto free = [&](bool hearsay) {
    const auto most =
        std::max<std::size_t>(hearsay ? options_.max_look_ups / 4 : options_.max_look_ups, 1);
    return under_way[hearsay ? 1 : 0] < most;
  };
  // Names of lost peers come before those of seeds: there are few.
  for (const auto wanted :
       {dial_class::fresh, dial_class::lost, dial_class::seed, dial_class::hearsay}) {
    const bool hearsay = wanted == dial_class::hearsay;
    for (const auto& [key, x] : book_.all()) {
      if (!free(hearsay)) break;
      // Also a peer that is being dialed: its address may be old, and then the next attempt
      // needs the new one.
      if ((x.link != 0 && x.via.empty()) || x.greeted != 0) continue;
      if (x.dial == 0 && x.dial_at > now_ + options_.tick_period) continue;
      const auto* name = book_.name_of(x);
      if (name == nullptr || peer_book::class_of(x, now_) != wanted) continue;
      const auto& entry = book_.names[*name];
      if (entry.asked != 0 || entry.ask_at > now_) continue;
      ask(address{*name}, hearsay);
      ++under_way[hearsay ? 1 : 0];
    }
    if (wanted != dial_class::seed) continue;
    std::vector<std::pair<instant, const address*>> seeds; // longest wait first
    for (const auto& [name, x] : book_.names)
      if (x.seed && x.asked == 0 && x.ask_at <= now_) seeds.emplace_back(x.ask_at, &name);
    std::sort(seeds.begin(), seeds.end());
    for (const auto& [at, name] : seeds) {
      if (!free(false)) break;
      ask(address{*name}, false);
      ++under_way[0];
    }
  }
}

void membership::give_up_look_ups() {
  for (auto& [name, x] : book_.names) {
    if (x.asked == 0 || x.late || x.asked_at + options_.lookup_timeout > now_) continue;
    // The look-up cannot be cancelled. The name is not looked up again before it ends.
    x.late = true;
    x.reason = "the name " + printable(name.host, 128) + " was not resolved within "
               + std::to_string(options_.lookup_timeout.count())
               + " ms: check the name server";
    if (x.seed) notice(nullptr, {}, to_string(name), errc::unreachable, x.reason);
  }
}

void membership::on_looked_up(const looked_up& e) {
  const auto i = std::find_if(book_.names.begin(), book_.names.end(),
                              [&](const auto& n) { return n.second.asked == e.look_up; });
  if (i == book_.names.end() || e.look_up == 0) return;
  const auto name = i->first;
  auto& x = i->second;
  x.asked = 0;
  x.late = false;
  auto found = in_dialing_order(e.addresses);
  if (found.empty()) {
    x.reason = printable(e.reason);
    x.ask_at = now_ + x.wait.next(random_);
    if (x.seed) notice(nullptr, {}, to_string(name), errc::unreachable, x.reason);
    // Known addresses outlast a failed lookup, unless both the node and its name are gone.
    const auto is_vacated = [&](const address& a) { return book_.is_vacated(a); };
    if (e.no_such_name && std::erase_if(x.addresses, is_vacated) > 0) {
      x.answered = !x.addresses.empty();
      mark_seeds();
    }
    return;
  }
  x.reason.clear();
  const bool changed =
      !x.answered
      || !std::is_permutation(found.begin(), found.end(), x.addresses.begin(), x.addresses.end());
  x.answered = true;
  if (changed) x.wait.reset();
  x.addresses = found;
  // Peers at this name are dialed at once; another look-up would bring nothing new.
  x.ask_at = now_ + fresh_enough;
  if (x.seed) seed_answered(name, x, changed);
}

/// Dials each address of a seed's name. The name is looked up again soon while none of them
/// has a link, else every `look_up_again`, since its addresses may change.
void membership::seed_answered(const address& name, name_entry& x, bool changed) {
  if (changed) emit(resolved{to_string(name), "it resolves to " + list(x.addresses)});
  mark_seeds();
  auto at = now_;
  for (const auto& where : x.addresses) {
    auto& seed = book_.add_seed(where, now_);
    if (seed.name.empty() && seed.reason.empty()) {
      seed.reason = "not tried yet";
      seed.dial_at = at;
      at += options_.stagger;
    }
  }
  const bool known = std::any_of(x.addresses.begin(), x.addresses.end(),
                                 [&](const address& a) { return has_link(a); });
  const auto most = options_.look_up_again;
  const auto jitter = random_.up_to(static_cast<std::uint64_t>((most / 4).count()));
  x.ask_at = now_ + (known ? most - millis{jitter} : std::min(x.wait.next(random_), most));
}

void membership::mark_seeds() {
  std::vector<address> all;
  for (const auto& [name, x] : book_.names)
    if (x.seed) all.insert(all.end(), x.addresses.begin(), x.addresses.end());
  std::sort(all.begin(), all.end());
  book_.seeds_are(all);
}

// -- attempts --------------------------------------------------------------------

dial_slots membership::free_slots() const {
  auto result = options_.slots;
  const auto take = [&](dial_class why) {
    auto& n = result[static_cast<std::size_t>(why)];
    if (n > 0) --n;
  };
  for (const auto& [id, x] : dials_.running)
    if (x.via.empty()) take(x.why);
  for (const auto& [channel, x] : links_)
    if (x.verify != 0) take(dial_class::hearsay);
  return result;
}

void membership::start_dials() {
  for (auto key : book_.due(now_, free_slots())) {
    auto& x = *book_.find(key);
    const auto where = *book_.target(x, now_);
    x.dial = ++dials_.last_id;
    dials_.running.emplace(x.dial, attempt{key, where, peer_book::class_of(x, now_), {}});
    ++stats_.dials;
    emit(dial{x.dial, where});
  }
}

void membership::on_dial_done(const dial_done& e) {
  const auto done = dials_.running.extract(e.dial);
  if (done.empty()) return;
  const auto& by = done.mapped();
  auto* x = book_.find(by.dialed);
  const auto greet = [&](std::string_view name) {
    greetings_.emplace(e.channel, greeting{by, now_ + options_.times.hello});
    emit(send{e.channel, pack(packet_kind::hello, encode(with_discovery(hello_to(name, 0))))});
  };
  if (!by.explores.empty() && !links_.contains(e.channel) && !greetings_.contains(e.channel))
    greet({});
  if (x == nullptr) return; // forgotten in the meantime
  (by.via.empty() ? x->dial : x->passage) = 0;
  if (const auto i = links_.find(e.channel); i != links_.end()) {
    // There is a link to the node at this address already.
    auto& owner = *book_.find(i->second.peer);
    if (!by.via.empty()) return;
    i->second.reached = by.where;
    if (owner.key == x->key) return;
    if (!x->name.empty() && x->link == 0)
      failed(*x, errc::unreachable,
             "the node at " + to_string(by.where) + " is " + printable(owner.name));
    book_.place_belongs(by.where, owner, peer_book::proof::reached);
    explore_at_ = now_;
    return;
  }
  if (x->link != 0) return; // it connected to us in the meantime
  if (greetings_.count(e.channel) != 0) {
    if (!by.via.empty()) return;
    failed(*x, errc::unreachable, "a handshake with that node is already in progress", true);
    return;
  }
  x->greeted = e.channel;
  greet(x->name);
}

void membership::on_dial_failed(const dial_failed& e) {
  const auto done = dials_.running.extract(e.dial);
  if (done.empty()) return;
  ++stats_.dials_failed;
  if (e.code != errc::unreachable) departed_.erase(done.mapped().explores); // A stranger is there.
  auto* x = book_.find(done.mapped().dialed);
  if (x == nullptr) return;
  const auto& by = done.mapped();
  (by.via.empty() ? x->dial : x->passage) = 0;
  if (!by.via.empty())
    relay_failed(*x, by.via, e.code, printable(e.reason), e.may_be_race);
  else if (x->link == 0 || !x->via.empty())
    failed(*x, e.code, printable(e.reason), e.may_be_race, e.has_responded);
}

void membership::on_dial_self(const dial_self& e) {
  const auto done = dials_.running.extract(e.dial);
  if (done.empty()) return;
  const auto& by = done.mapped();
  if (auto* x = book_.find(by.dialed)) (by.via.empty() ? x->dial : x->passage) = 0;
  forget_own_address(by);
}

void membership::forget_own_address(const attempt& x) {
  if (!x.via.empty()) return; // the address is that of the go-between
  if (!x.explores.empty()) return;
  const bool is_advertised = to_string(x.where) == options_.address;
  // A load balancer may lead to this node in between. The refusal of the others then counts until
  // they have been absent for as long as a seed may be.
  bool is_refused = false;
  if (auto* seed = book_.find(x.dialed); seed != nullptr && seed->has_responded && !is_advertised) {
    seed->is_ours_since = seed->is_ours_since.value_or(now_);
    is_refused = links_.empty() && now_ - *seed->is_ours_since < failure_times::alone_after;
  }
  const auto until = now_
                     + (is_advertised ? jittered(ours_again)
                        : is_refused  ? options_.tick_period
                                      : balancer_pause());
  book_.place_is_ours(x.where, until);
  auto* left = book_.find(x.dialed);
  if (left == nullptr || !left->idle()) return;
  if (left->name.empty()) {
    left->dial_at = until;
    if (is_refused) return;
    left->contact = contact_state::unreachable;
    left->has_responded = false;
    left->reason = "it is this node's own address";
    return;
  }
  // The peer that was said to be there is elsewhere, and may still connect to us.
  failed(*left, errc::unreachable, to_string(x.where) + " is our own address");
}

void membership::give_up(const greeting& x, errc code, const std::string& reason, bool may_be_race) {
  if (code != errc::unreachable) departed_.erase(x.by.explores); // A stranger is there.
  auto* p = book_.find(x.by.dialed);
  if (p == nullptr) return;
  p->greeted = 0;
  if (!x.by.via.empty())
    relay_failed(*p, x.by.via, code, reason, may_be_race);
  else if (p->link == 0)
    failed(*p, code, reason, may_be_race, /*has_responded=*/true);
}

void membership::relay_failed(peer& x, const std::string& via, errc code, const std::string& reason,
                              bool may_be_race) {
  if (x.link != 0 || (may_be_race && excuse_race(x)))
    relays_.on_attempt_superseded(context(), x);
  else
    relays_.on_attempt_failed(context(), x, via, code, reason);
}

/// Handles a failed attempt: reports it, and sets the time of the next one.
void membership::failed(peer& x, errc code, const std::string& reason, bool may_be_race,
                        bool has_responded) {
  // Failures of class hearsay are reported once; later `peers` shows them.
  const bool tell =
      !(may_be_race && excuse_race(x)) && (!x.name.empty() || !has_linked_sibling(x))
      && (x.wait.failures() <= x.races || peer_book::class_of(x, now_) != dial_class::hearsay);
  x.reason = reason;
  x.why = code;
  if (code != errc::unreachable && code != errc::bad_frame)
    x.contact = contact_state::rejected;
  else if (x.contact != contact_state::left)
    x.contact = contact_state::unreachable;
  x.has_responded = has_responded || may_be_race || x.contact == contact_state::rejected;
  x.is_ours_since.reset();
  if (tell) {
    const auto where = book_.target(x, now_);
    notice(&x, x.name, where ? to_string(*where) : x.told_address, code, reason);
  }
  ++x.next_place;
  retry_later(x, options_.second_dialer);
}

/// Sets the time of the next attempt. A peer that was lost recently may return at any moment,
/// so its wait is at most half of the time since it was lost. The node with the larger name waits
/// longer by `head_start`.
void membership::retry_later(peer& x, millis head_start) {
  const auto usual = options_.backoff.most;
  const auto gone = now_ - x.down_since;
  auto most = usual;
  if (!x.via.empty()) {
    x.dial_at = now_ + x.wait.next(random_, std::max(usual, beside_a_passage));
    return;
  }
  switch (peer_book::class_of(x, now_)) {
  case dial_class::fresh:
  case dial_class::lost:
    most = std::min(usual, std::max(options_.backoff.first, gone / part_of_absence));
    break;
  case dial_class::seed:
    if (has_linked_sibling(x)) most = beside_a_link;
    break;
  case dial_class::hearsay:
    most = options_.hearsay_most;
    if (x.was_up) most = std::clamp(gone / part_of_long_absence, std::min(usual, most), most);
    break;
  }
  x.dial_at = now_ + x.wait.next(random_, most);
  if (!x.name.empty() && options_.node > x.name) x.dial_at += head_start;
}

/// A lost peer may return at another address of a seed's name: look that name up soon.
void membership::look_up_soon(const peer& x) {
  for (auto& [name, entry] : book_.names) {
    if (!entry.seed || is_numeric(name.host)) continue;
    const auto& all = entry.addresses;
    if (std::any_of(x.places.begin(), x.places.end(), [&](const peer::place& p) {
          return std::find(all.begin(), all.end(), p.where) != all.end();
        }))
      entry.ask_at = std::min(entry.ask_at, now_ + fresh_enough / 10);
  }
}

/// Returns true if another address of the same seed's name has a link.
bool membership::has_linked_sibling(const peer& x) const {
  if (links_.empty()) return false; // Without a link, dials fail at the highest rate.
  return std::any_of(book_.names.begin(), book_.names.end(), [&](const auto& entry) {
    const auto& all = entry.second.addresses;
    return entry.second.seed
           && std::any_of(x.places.begin(), x.places.end(),
                          [&](const peer::place& p) {
                            return std::find(all.begin(), all.end(), p.where) != all.end();
                          }) // before `has_link`, which walks over all peers
           && std::any_of(all.begin(), all.end(), [&](const address& a) { return has_link(a); });
  });
}

} // namespace rollcall::cluster::mesh
