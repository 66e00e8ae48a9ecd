// Events, ticks and packets; how links come up and end.
#include "cluster/mesh/membership.hpp"

#include "base/instant.hpp"
#include "cluster/wire/packet.hpp"

#include <algorithm>
#include <cassert>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>

namespace rollcall::cluster::mesh {

namespace {

std::string in_ms(millis x) { return std::to_string(x.count()) + " ms"; }

/// Makes a refusal with `name_in_use`. `has_links`: whether the life that holds the name,
/// `incumbent`, has links, as far as the refusing node knows.
refusal name_in_use(std::string_view name, incarnation incumbent, bool has_links) {
  return {errc::name_in_use,
          "another living node has the name " + printable(name, 64) + ": choose another", incumbent,
          false, has_links};
}

} // namespace

// -- events -------------------------------------------------------------------

membership::membership(options x, instant start)
    : options_(std::move(x)),
      now_(start),
      last_tick_(start),
      tick_expected_(start),
      random_(options_.seed),
      book_(options_.backoff, options_.max_peers),
      notices_(options_.say_again) {
  assert(!options_.node.empty());
  assert(options_.handshake_timeout > options_.probe_timeout);
  forget_at_ = start;
  tell_all_at_ = start + tell_all;
  add_seeds();
}

actions membership::step(const event& x, instant now) {
  if (ended_) return {};
  assert(now >= now_);
  now_ = now;
  struct visitor {
    membership& self;
    void operator()(const tick&) const { self.on_tick(); }
    void operator()(const dial_done& e) const { self.on_dial_done(e); }
    void operator()(const dial_failed& e) const { self.on_dial_failed(e); }
    void operator()(const dial_self& e) const { self.on_dial_self(e); }
    void operator()(const looked_up& e) const { self.on_looked_up(e); }
    void operator()(const verified& e) const { self.on_verified(e); }
    void operator()(const received& e) const { self.on_packet(e); }
    void operator()(const channel_lost& e) const { self.on_lost(e); }
    void operator()(const trackers_changed& e) const { self.on_trackers(e); }
    void operator()(const heard_of& e) const {
      self.learn_members({hello::member{e.name, e.address}});
    }
    void operator()(const leave&) const { self.on_leave(); }
  };
  std::visit(visitor{*this}, x);
  // Signs of life are frequent and make nothing due earlier. No tick comes sooner than
  // `tick_period` after the last one, or than now: else it would be late (`absorb_lateness`).
  const auto* packet = std::get_if<received>(&x);
  const bool may_be_sooner = packet == nullptr || packet->kind != packet_kind::alive;
  if (may_be_sooner && tick_expected_ > std::max(now_, last_tick_ + options_.tick_period))
    tick_expected_ = std::min(tick_expected_, std::max(now_, earliest_need()));
  return std::exchange(out_, {});
}

void membership::emit(action x) { out_.push_back(std::move(x)); }

// -- time ----------------------------------------------------------------------

/// A late tick means that this process did not run. That time must not count as silence of a
/// peer.
void membership::absorb_lateness() {
  const auto late = now_ - tick_expected_;
  if (late <= std::max(options_.tick_period, millis{100})) return;
  for (auto& [channel, x] : links_) x.heard = std::min(x.heard + late, now_);
  for (auto& [channel, x] : greetings_) x.until += late;
  for (auto& [name, x] : contests_) x.until += late;
  if (doubt_) doubt_->since += late, doubt_->until += late;
}

/// Returns the time between two signs of life on each of the links there are.
millis membership::alive_interval() const noexcept {
  const auto shared =
      millis{1000} * links_.size() / std::max<std::size_t>(1, options_.alive_per_second);
  return std::clamp<millis>(shared, options_.alive_interval,
                            std::max(options_.alive_interval, options_.most_alive_interval));
}

/// The peer has many links and promises its next sign of life for later than usual.
void membership::on_alive(channel_id channel, std::string_view promised) {
  const auto i = links_.find(channel);
  if (i == links_.end()) return;
  auto& limit = i->second.silence;
  limit = options_.silence;
  const auto x = read_alive(promised);
  if (!x) {
    ++stats_.dropped_unknown;
    return;
  }
  const auto most = static_cast<std::uint64_t>(options_.most_alive_interval.count());
  limit = std::max(limit, millis{std::min(*x, most)} * 5 / 2);
}

/// Returns when the next tick is needed.
instant membership::earliest_need() const {
  const auto soon = last_tick_ + options_.tick_period;
  auto first = last_tick_ + options_.alive_interval;
  const auto need = [&](instant at) { first = std::min(first, at); };
  for (const auto& [channel, x] : greetings_) need(x.until);
  for (const auto& [name, x] : contests_) need(x.until);
  for (const auto& [channel, x] : links_) {
    need(x.alive_at);
    need(x.heard + x.silence);
    need(x.verify_at);
    need(x.ask_at);
    if (x.tell_trackers || !x.tell_members.empty()) need(soon);
  }
  if (doubt_) need(doubt_->until);
  if (const auto at = book_.next_due(now_, free_slots())) need(*at);
  if (options_.passages && !links_.empty())
    for (const auto& [key, x] : book_.all())
      need(x.tickets.empty() || x.has_a_way() ? passage_due(x) : soon);
  for (const auto& [name, x] : book_.names) {
    if (x.asked != 0 && !x.late) need(x.asked_at + options_.lookup_timeout);
    if (x.asked == 0 && x.seed) need(x.ask_at);
  }
  return std::max(first, soon);
}

void membership::on_tick() {
  absorb_lateness();
  last_tick_ = now_;
  tick_expected_ = instant::max();
  std::vector<channel_id> gone;
  for (auto& [channel, x] : greetings_)
    if (x.until <= now_) gone.push_back(channel);
  for (auto channel : gone) {
    const auto x = greetings_.extract(channel).mapped();
    emit(forget{channel});
    give_up(x, errc::unreachable,
            "it accepts connections, but did not answer within "
                + in_ms(options_.handshake_timeout));
  }
  std::vector<std::string> silent_holders;
  for (auto& [name, x] : contests_)
    if (x.until <= now_) silent_holders.push_back(name);
  for (const auto& name : silent_holders) end_contest(name);
  gone.clear();
  const auto interval = alive_interval();
  const auto promised =
      interval == options_.alive_interval ? 0 : static_cast<std::uint64_t>(interval.count());
  const bool one_is_due = std::any_of(links_.begin(), links_.end(),
                                      [&](const auto& x) { return x.second.alive_at <= now_; });
  for (auto& [channel, x] : links_) {
    if (now_ - x.heard >= x.silence) {
      gone.push_back(channel);
    } else if (one_is_due && x.alive_at <= now_ + interval / 2) {
      // Also if we have just heard from the peer: this keeps the link alive on its side while its
      // own traffic is queued behind a long transfer. Signs of life that are due soon are sent as
      // well, so that one tick serves all links.
      x.alive_at = now_ + interval;
      emit(send{channel, pack_alive(promised)});
    }
  }
  for (auto channel : gone) take_down(channel, "silent for " + in_ms(links_.at(channel).silence));
  if (doubt_ && doubt_->until <= now_) settle_doubt();
  if (ended_) return;
  if (forget_at_ <= now_) {
    book_.forget_gone(now_, forget_after());
    forget_at_ = now_ + std::clamp(forget_after() / 10, millis{100}, millis{10'000});
  }
  give_up_look_ups();
  tell_links();
  start_verifying();
  start_dials();
  seek_passages();
  start_look_ups();
}

/// Returns how long a lost peer is remembered: as long as any tracker remembers its replica.
millis membership::forget_after() const {
  auto result = trackers_.empty() ? options_.forget_after : millis{0};
  for (const auto& x : trackers_) result = std::max(result, x.permdown_period);
  return result;
}

/// Reports a refusal, unless the same one was reported recently.
void membership::notice(peer* about, std::string node, std::string address, errc code,
                        std::string message) {
  // By peer and not by address, so that a peer with two addresses is reported once.
  const auto subject = about != nullptr ? "#" + std::to_string(about->key) : node + " " + address;
  if (!notices_.news(subject, message, now_)) return;
  emit(refused{std::move(node), std::move(address), code, std::move(message)});
}

std::vector<cluster_peer> membership::peers() const {
  std::vector<cluster_peer> result;
  for (const auto& [key, x] : book_.all()) {
    const auto where = book_.target(x, now_);
    if (x.name.empty() && !where) continue; // our own address
    cluster_peer v;
    v.name = x.name;
    v.address = x.link != 0 || !where ? x.told_address : to_string(*where);
    if (v.address.empty() && !x.places.empty()) v.address = to_string(x.places.front().where);
    v.state = x.link != 0                             ? peer_state::up
              : x.greeted != 0                        ? peer_state::handshaking
              : x.dial != 0                           ? peer_state::dialing
              : !where && book_.name_of(x) != nullptr ? peer_state::looking_up
                                                      : peer_state::waiting;
    if (x.link == 0 || !x.via.empty()) v.reason = x.reason;
    if (x.link == 0) v.code = x.why;
    if (!x.faults.empty()) v.warning = x.faults.begin()->second;
    v.version = x.release;
    v.via = x.via;
    result.push_back(std::move(v));
  }
  for (const auto& [name, x] : book_.names) {
    if (!x.seed || is_numeric(name.host)) continue;
    const auto known = std::count_if(x.addresses.begin(), x.addresses.end(),
                                     [&](const address& a) { return has_link(a); });
    if (known > 0) continue; // its addresses without a link are listed above
    result.push_back({{},
                      to_string(name),
                      x.asked != 0 && !x.late ? peer_state::looking_up : peer_state::waiting,
                      describe_seed(x),
                      {},
                      {}});
  }
  std::sort(result.begin(), result.end(), [](const cluster_peer& a, const cluster_peer& b) {
    return std::tie(a.name, a.address) < std::tie(b.name, b.address);
  });
  return result;
}

// -- packets ------------------------------------------------------------------
//
// Passes each packet to the function for its kind.

void membership::on_packet(const received& e) {
  const bool linked = heard(e.channel, now_);
  const bool greeted = greetings_.count(e.channel) != 0;
  switch (e.kind) {
  case packet_kind::hello:
  case packet_kind::welcome:
  case packet_kind::update: {
    if (e.kind == packet_kind::welcome && !linked && !greeted) return; // came too late
    if (e.kind == packet_kind::update && !linked) return;
    auto x = decode_hello(e.body);
    if (x.code != errc::none) {
      ++stats_.dropped_unknown;
      refuse(e.channel, {}, {errc::bad_frame, "that hello cannot be read", {}, false});
    } else if (e.kind == packet_kind::update) {
      on_update(e.channel, x.hello);
    } else {
      on_hello(e.channel, std::move(x.hello), e.kind == packet_kind::welcome, e.via);
    }
    return;
  }
  case packet_kind::refusal:
    if (!linked && !greeted) return;
    if (auto x = read_refusal(e.body))
      on_refusal(e.channel, std::move(*x));
    else
      ++stats_.dropped_unknown;
    return;
  case packet_kind::alive:
    return on_alive(e.channel, e.body);
  case packet_kind::ping:
    // A ping over a channel without a link gets no answer, so that the peer notices that
    // its link does not exist here.
    if (!linked) return;
    if (const auto x = read_number(e.body))
      emit(send{e.channel, pack_number(packet_kind::pong, *x)});
    else
      ++stats_.dropped_unknown;
    return;
  case packet_kind::pong:
    if (!linked) return;
    if (const auto x = read_number(e.body))
      on_pong(e.channel, *x);
    else
      ++stats_.dropped_unknown;
    return;
  case packet_kind::bye:
    if (linked) on_bye(e.channel);
    return;
  case packet_kind::ask_life:
  case packet_kind::vouch:
    if (!linked) return;
    if (const auto x = read_life(e.body))
      e.kind == packet_kind::vouch ? on_vouch(e.channel, *x) : on_ask_life(e.channel, *x);
    else
      ++stats_.dropped_unknown;
    return;
  case packet_kind::complaint:
    if (linked) on_complaint(e.channel, e.body);
    return;
  case packet_kind::ask_passage:
  case packet_kind::passage:
  case packet_kind::come:
    if (!linked) return;
    if (const auto x = read_passage(e.body); !x)
      ++stats_.dropped_unknown;
    else if (e.kind == packet_kind::ask_passage)
      on_ask_passage(e.channel, *x);
    else
      e.kind == packet_kind::passage ? on_passage(e.channel, *x) : on_come(e.channel, *x);
    return;
  case packet_kind::frame:
  case packet_kind::dispatch:
  case packet_kind::dispatch_done:
  case packet_kind::unknown:
    ++stats_.dropped_unknown;
    return;
  }
}

// -- hello and welcome --------------------------------------------------------
//
// Hello and welcome: who may have a link, and what happens when it comes up.

void membership::on_hello(channel_id channel, hello x, bool welcome, std::string via) {
  if (const auto why = check(x); why.code != errc::none || why.self) {
    refuse(channel, x, why);
    // If only the other life has links, it has the name; if neither has, the older one. If
    // we have links, the word of the other life alone does not end us.
    if (why.code == errc::name_in_use && links_.empty() && (x.has_links() || x.inc < options_.inc))
      on_name_refused(name_in_use(x.node, x.inc, x.has_links()));
    return;
  }
  if (const auto name = node_of(channel); !name.empty() && name != x.node)
    take_down(channel, "it has changed its name", channel_after::kept); // for the welcome
  if (const auto* known = book_.find(x.node); known != nullptr && known->link != 0) {
    if (known->inc != x.inc) {
      claim(known->link, channel, std::move(x), welcome, std::move(via));
      return;
    }
    if (known->link == channel && welcome) {
      // Both sent a hello at once: the peer's hello has already brought the link up.
      learn_members(x.members);
      answer_knowledge(channel, x);
      return;
    }
    // The peer has lost the link that is still up here, with all messages in flight. CAF may
    // have given it the same connection again: then the welcome goes over this very channel.
    take_down(known->link, "it has connected again",
              known->link == channel ? channel_after::kept : channel_after::forgotten);
  }
  establish(channel, x, welcome, std::move(via));
}

refusal membership::check(const hello& x) const {
  const auto who = printable(x.node, 64);
  if (common_version(x) == 0)
    return {errc::version_mismatch,
            "the protocol of " + who + " is version " + std::to_string(x.version_min) + " to "
                + std::to_string(x.version) + ", that of " + options_.node + " is "
                + std::to_string(wire_version_min) + " to " + std::to_string(wire_version)
                + ": upgrade the older one",
            {},
            false};
  if (x.cluster != options_.cluster)
    return {errc::cluster_mismatch,
            who + " belongs to cluster \"" + printable(x.cluster, 64) + "\", " + options_.node
                + " to \"" + printable(options_.cluster, 64)
                + "\": give both the same cluster name, or remove the address from the seeds",
            {},
            false};
  if (x.node == options_.node) {
    if (x.inc == options_.inc) return {errc::none, "it is this node itself", options_.inc, true};
    return name_in_use(x.node, options_.inc, !links_.empty());
  }
  for (const auto& theirs : x.trackers)
    for (const auto& ours : trackers_)
      if (theirs.name == ours.name && theirs.pool_size != ours.pool_size)
        return {errc::pool_mismatch,
                "tracker " + printable(ours.name, 64) + " has pool size "
                    + std::to_string(theirs.pool_size) + " on " + who + " and "
                    + std::to_string(ours.pool_size) + " on " + options_.node
                    + ": give it the same on all nodes",
                {},
                false};
  return {};
}

void membership::establish(channel_id channel, const hello& x, bool welcome, std::string via) {
  const bool news = !book_.knows(x.node, x.address);
  auto* p = book_.add(x.node, now_);
  if (p == nullptr) {
    refuse(channel, x,
           {errc::limit_reached,
            options_.node + " has links to " + std::to_string(options_.max_peers)
                + " nodes, and accepts no more",
            {},
            false});
    return;
  }
  const auto greeted = greetings_.find(channel);
  const bool we_dialed = greeted != greetings_.end();
  link l;
  if (we_dialed && greeted->second.by.via.empty()) l.reached = greeted->second.by.where;
  l.tell_trackers = we_dialed && greeted->second.tell_trackers;
  settle_greeting(channel, *p);
  contests_.erase(x.node);
  assert(p->link == 0);
  p->link = channel;
  p->inc = x.inc;
  p->up_since = now_;
  p->was_up = true;
  p->via = std::move(via);
  p->asked = 0;
  p->tickets.clear();
  p->ask_wait.reset();
  if (p->via.empty())
    p->reason.clear();
  else
    retry_later(*p);
  p->faults.clear();
  p->told_address.clear();
  p->release = printable(x.release, 32);
  if (const auto where = parse_address(x.address); !where.problem)
    book_.place_belongs(where.value, *p, peer_book::proof::told);
  l.peer = p->key;
  l.heard = now_;
  l.silence = options_.silence;
  l.alive_at = now_ + options_.alive_interval;
  // The node that a newcomer connects to checks its advertised address. Through a go-between there
  // is nothing to check: the address is known not to work.
  if (!we_dialed && !x.has_links() && p->via.empty()) l.verify_at = now_ + millis{1000};
  links_.emplace(channel, std::move(l));
  if (!welcome) emit(send{channel, pack(packet_kind::welcome, encode(welcome_for(x)))});
  emit(up{p->name, p->told_address, channel, p->release, p->via});
  // A welcome counts the link that it makes.
  const bool first = !x.has_links() || (welcome && x.links == 1 && x.members.empty());
  if (news || first) tell_others(*p);
  learn_members(x.members);
  compare(channel, x);
  // A node of release 0.4 does not answer soon after its first list of members.
  if (options_.passages) links_.at(channel).ask_at = now_ + 2 * between_answers;
  if (welcome) answer_knowledge(channel, x);
}

/// The node that answered on a dialed channel is `found`, which need not be the peer that was
/// dialed.
void membership::settle_greeting(channel_id channel, peer& found) {
  const auto done = greetings_.extract(channel);
  if (done.empty()) return;
  const auto& by = done.mapped().by;
  if (auto* dialed = book_.find(by.dialed)) {
    dialed->greeted = 0;
    if (dialed->key == found.key) return;
    if (!by.via.empty())
      passage_failed(*dialed, by.via, errc::unreachable,
                     "at the far end is " + printable(found.name, 64));
    else if (!dialed->name.empty() && dialed->link == 0)
      failed(*dialed, errc::unreachable,
             "at " + to_string(by.where) + " is " + printable(found.name, 64));
  }
  if (by.via.empty()) book_.place_belongs(by.where, found, peer_book::proof::reached);
}

void membership::compare(channel_id channel, const hello& x) {
  auto& l = links_.at(channel);
  l.trackers = x.trackers;
  l.passages = x.passages;
  auto& p = book_.all().at(l.peer);
  compare_trackers(p, l.trackers);
  compare_address(p, x.address);
  compare_members(x);
}

// -- links --------------------------------------------------------------------
//
// Links: how they end, and what the shell asks of them.

bool membership::heard(channel_id channel, instant now) noexcept {
  const auto i = links_.find(channel);
  if (i == links_.end()) return false;
  i->second.heard = std::max(i->second.heard, now);
  return true;
}

cluster_stats membership::stats(cluster_stats sum) const noexcept {
  sum.links_up += links_.size();
  for (const auto& [channel, x] : links_)
    if (!book_.all().at(x.peer).via.empty()) ++sum.links_via;
  sum.dials += stats_.dials;
  sum.dials_failed += stats_.dials_failed;
  sum.handshakes_refused += stats_.handshakes_refused;
  sum.dropped_unknown += stats_.dropped_unknown;
  sum.refused += stats_.refused;
  return sum;
}

channel_id membership::link_to(std::string_view node) const noexcept {
  const auto* x = book_.find(node);
  return x == nullptr ? 0 : x->link;
}

incarnation membership::life_of(std::string_view node) const noexcept {
  const auto* x = book_.find(node);
  return x == nullptr ? incarnation{} : x->inc;
}

std::string_view membership::node_of(channel_id channel) const noexcept {
  const auto i = links_.find(channel);
  if (i == links_.end()) return {};
  return book_.all().at(i->second.peer).name;
}

void membership::on_lost(const channel_lost& e) {
  const auto reason = printable(e.reason);
  if (auto i = greetings_.find(e.channel); i != greetings_.end()) {
    const auto x = i->second;
    greetings_.erase(i);
    emit(forget{e.channel});
    give_up(x, errc::unreachable, "lost during the handshake: " + reason);
  }
  std::vector<std::string> held;
  for (auto i = contests_.begin(); i != contests_.end();) {
    if (i->second.claimant == e.channel) {
      i = contests_.erase(i);
      continue;
    }
    if (i->second.holder == e.channel) held.push_back(i->first);
    ++i;
  }
  for (const auto& name : held) {
    contests_.at(name).holder_lives = false;
    end_contest(name);
  }
  take_down(e.channel, reason.empty() ? "connection lost" : reason);
}

void membership::take_down(channel_id channel, const std::string& reason, channel_after then) {
  const auto i = links_.find(channel);
  if (i == links_.end()) return;
  auto& x = *book_.find(i->second.peer);
  assert(x.link == channel);
  links_.erase(i);
  x.link = 0;
  x.down_since = now_;
  x.heard_of = now_;
  last_link_lost_ = now_;
  x.asked = 0;
  x.asked_of = 0;
  x.ask_at = now_;
  x.why = errc::unreachable;
  const bool was_direct = std::exchange(x.via, {}).empty();
  if (was_direct) x.next_place = 0; // the place where it was reached
  x.faults.clear();
  if (then == channel_after::forgotten) emit(forget{channel});
  emit(down{x.name, x.told_address, channel, reason});
  // A short link counts as a failure. Else two nodes that refuse each other's updates would
  // connect and disconnect without any wait.
  if (was_direct && now_ - x.up_since >= options_.backoff.most) x.wait.reset();
  if (x.places.empty()) {
    book_.erase(x.key);
    return;
  }
  x.reason = reason;
  look_up_soon(x);
  retry_later(x);
}

void membership::on_bye(channel_id channel) {
  const auto name = std::string{node_of(channel)};
  if (contests_.count(name) != 0) {
    contests_.at(name).holder_lives = false;
    end_contest(name);
    return;
  }
  take_down(channel, "it has left");
  // Forget where it was: it returns by itself, or through a node that has it as a seed.
  auto* p = book_.find(name);
  if (p == nullptr || p->is_seed() || !p->idle()) return;
  std::erase_if(p->places, [&](const peer::place& x) {
    return x.reached || to_string(x.where) == p->told_address;
  });
  if (p->places.empty()) book_.erase(p->key);
}

void membership::on_trackers(const trackers_changed& e) {
  assert(e.trackers.size() <= max_hello_trackers);
  if (trackers_ == e.trackers) return;
  trackers_ = e.trackers;
  for (auto& [channel, x] : greetings_) x.tell_trackers = true;
  for (auto& [channel, x] : links_) {
    x.tell_trackers = true;
    compare_trackers(book_.all().at(x.peer), x.trackers);
  }
}

void membership::on_leave() {
  std::vector<channel_id> all;
  for (const auto& [channel, x] : links_) all.push_back(channel);
  for (auto channel : all) {
    emit(send{channel, pack(packet_kind::bye)});
    take_down(channel, "this node leaves");
  }
  for (const auto& [channel, x] : greetings_) emit(forget{channel});
  greetings_.clear();
  contests_.clear();
  dials_.clear();
  doubt_.reset();
  for (auto& [key, x] : book_.all()) x.dial = x.greeted = x.passage = 0;
  ended_ = true;
}

// -- refusals -----------------------------------------------------------------
//
// Refusals, in both directions, and the loss of our own name.

void membership::refuse(channel_id channel, const hello& x, const refusal& why) {
  ++stats_.handshakes_refused;
  if (!why.self) ++stats_.refused[why.code];
  emit(send{channel, pack_refusal(why)});
  if (const auto i = greetings_.find(channel); i != greetings_.end()) {
    const auto ours = i->second;
    greetings_.erase(i);
    emit(forget{channel});
    if (why.self) {
      if (auto* p = book_.find(ours.by.dialed)) p->greeted = 0;
      forget_own_address(ours.by);
    } else {
      give_up(ours, why.code, why.message);
    }
    return;
  }
  if (!why.self) notice(nullptr, x.node, printable(x.address), why.code, why.message);
  if (links_.count(channel) != 0)
    take_down(channel, "refused: " + why.message);
  else
    emit(forget{channel});
}

void membership::on_refusal(channel_id channel, refusal x) {
  if (x.message.empty()) x.message = describe(x.code);
  const auto i = greetings_.find(channel);
  const bool greeted = i != greetings_.end();
  greeting ours;
  if (greeted) {
    ours = i->second;
    greetings_.erase(i);
    emit(forget{channel});
  }
  if (x.self) {
    if (!greeted) return;
    if (auto* p = book_.find(ours.by.dialed)) p->greeted = 0;
    forget_own_address(ours.by);
    return;
  }
  if (greeted) {
    give_up(ours, x.code, x.message);
    if (x.code == errc::name_in_use) on_name_refused(x);
    return;
  }
  const auto name = std::string{node_of(channel)};
  if (const auto* p = book_.find(name)) notice(nullptr, name, p->told_address, x.code, x.message);
  take_down(channel, "it refused us: " + x.message);
  if (x.code == errc::name_in_use) on_name_refused(x);
}

/// A peer refused us since another life has our name. Without links the name is lost. With
/// links, ping them: within `probe_timeout` it shows whether one is alive. Links that broke
/// a moment ago have the same time to come back.
void membership::on_name_refused(const refusal& x) {
  if (links_.empty() && !lost_links_lately()) {
    // If two newcomers greet each other, the younger one ends.
    if (x.has_links || x.incumbent < options_.inc) lose_name(x);
    return;
  }
  if (doubt_) return;
  doubt_ = doubt{x, now_, now_ + options_.probe_timeout};
  for (const auto& [channel, l] : links_)
    emit(send{channel, pack_number(packet_kind::ping, random_.next())});
}

bool membership::lost_links_lately() const noexcept {
  return last_link_lost_ && now_ - *last_link_lost_ < options_.probe_timeout;
}

/// Ends the wait for our links after a refusal: without a living one the name is lost.
void membership::settle_doubt() {
  const auto x = *std::exchange(doubt_, {});
  const bool alive = std::any_of(links_.begin(), links_.end(),
                                 [&](const auto& l) { return l.second.heard > x.since; });
  if (!alive) lose_name(x.why);
}

void membership::lose_name(const refusal& why) {
  doubt_.reset();
  if (options_.wait_for_name) {
    if (notices_.news("name", why.message, now_)) emit(name_lost{why.message});
    return;
  }
  emit(name_lost{why.message});
  end(why);
}

void membership::end(const refusal& why) {
  on_leave();
  emit(fatal{why.code, why.message});
}

// -- two lives of one name ----------------------------------------------------
//
// Two lives of one name: which of them has the link.

void membership::claim(channel_id holder, channel_id claimant, hello x, bool welcome,
                       std::string via) {
  if (const auto i = greetings_.find(claimant); i != greetings_.end())
    i->second.until = now_ + options_.probe_timeout + options_.handshake_timeout;
  const auto name = x.node;
  const auto old = contests_.find(name);
  if (old != contests_.end()) {
    if (old->second.claimant != claimant) emit(forget{old->second.claimant});
    const auto asked = old->second.hello.inc;
    old->second.claimant = claimant;
    old->second.hello = std::move(x);
    old->second.welcome = welcome;
    old->second.via = std::move(via);
    // Nobody has vouched yet for a life other than the one that was asked about.
    old->second.may_win = old->second.may_win && asked == old->second.hello.inc;
    old->second.vouched = old->second.vouched && old->second.may_win;
    if (old->second.holder_lives && !old->second.may_win) end_contest(name);
    return;
  }
  const auto nonce = random_.next();
  // A holder that answers loses the name only to an older life with links, and only if one of our
  // peers has a link with that life: the life's own word proves nothing.
  const auto& held = *book_.find(name);
  const bool may_win = options_.islands_merge && x.has_links() && x.inc < held.inc;
  if (may_win)
    for (const auto& [channel, l] : links_)
      if (channel != holder && channel != claimant)
        emit(send{channel, pack_life(packet_kind::ask_life, {name, x.inc})});
  contest c;
  c.holder = holder;
  c.claimant = claimant;
  c.hello = std::move(x);
  c.welcome = welcome;
  c.via = std::move(via);
  c.nonce = nonce;
  c.until = now_ + options_.probe_timeout;
  c.may_win = may_win;
  contests_.emplace(name, std::move(c));
  emit(send{holder, pack_number(packet_kind::ping, nonce)});
}

void membership::on_pong(channel_id channel, std::uint64_t nonce) {
  auto& l = links_.at(channel);
  l.answered = now_;
  answer_askers(l);
  const auto i = contests_.find(std::string{node_of(channel)});
  if (i == contests_.end()) return;
  auto& x = i->second;
  if (x.holder != channel || x.nonce != nonce) return;
  x.holder_lives = true;
  if (!x.may_win || x.vouched) end_contest(std::string{i->first});
}

void membership::on_ask_life(channel_id channel, const named_life& x) {
  const auto* p = book_.find(x.name);
  if (p != nullptr && p->link != 0 && p->link != channel && p->inc == x.inc)
    emit(send{channel, pack_life(packet_kind::vouch, x)});
}

void membership::on_vouch(channel_id channel, const named_life& x) {
  const auto i = contests_.find(x.name);
  if (i == contests_.end() || i->second.hello.inc != x.inc || !i->second.may_win) return;
  if (channel == i->second.holder || channel == i->second.claimant) return;
  i->second.vouched = true;
  if (i->second.holder_lives) end_contest(x.name);
}

void membership::end_contest(const std::string& name) {
  auto done = contests_.extract(name);
  if (done.empty()) return;
  auto& x = done.mapped();
  // The holder may have answered, and lost its link since.
  const auto* holder = x.holder_lives ? book_.find(name) : nullptr;
  if (holder != nullptr && holder->link == x.holder) {
    if (!x.vouched) {
      learn_members(x.hello.members); // its peers belong to this cluster all the same
      refuse(x.claimant, x.hello, name_in_use(name, holder->inc, true));
      return;
    }
    hello loser;
    loser.node = name;
    loser.address = holder->told_address;
    refuse(x.holder, loser, name_in_use(name, x.hello.inc, true));
  }
  const bool given_up = x.welcome && greetings_.count(x.claimant) == 0;
  // A suspended holder reads this when it wakes. Otherwise it would take its links for living ones,
  // and show its users a cluster that does not see them, until they have been silent for long.
  if (!given_up && links_.count(x.holder) != 0)
    emit(send{x.holder, pack_refusal(name_in_use(name, x.hello.inc, true))});
  take_down(x.holder, "another life of it has connected, and this one does not answer");
  if (given_up) return;
  on_hello(x.claimant, std::move(x.hello), x.welcome, std::move(x.via));
}

} // namespace rollcall::cluster::mesh
