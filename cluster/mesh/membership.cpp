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

/// Returns true if the link timed out or its connection was lost.
bool is_loss(link_end cause) { return cause == link_end::silent || cause == link_end::closed; }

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
      liveness_(options_.times),
      out_(options_.say_again) {
  assert(!options_.node.empty());
  assert(options_.times.hello > options_.times.probe);
  forget_at_ = start;
  tell_all_at_ = start + tell_all;
  add_seeds();
}

actions membership::step(const event& x, instant now) {
  if (ended_) return {};
  assert(now >= now_);
  now_ = now;
  if (now - options_.times.silence / 2 >= tick_expected_) resumed_at_ = now;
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
  if (!joined_ && now_ >= members_known_at_) joined_ = !awaits_members();
  if (!ended_ && may_be_sooner && tick_expected_ > std::max(now_, last_tick_ + options_.tick_period))
    tick_expected_ = std::min(tick_expected_, std::max(now_, earliest_need()));
  return out_.take();
}

step_context membership::context() {
  return {options_, now_, trackers_, links_, liveness_, book_, dials_, random_, stats_, out_};
}

// -- time ----------------------------------------------------------------------

/// A late tick means that this process did not run. That time must not count as silence of a
/// peer.
void membership::absorb_lateness() {
  const auto late = now_ - tick_expected_;
  if (late <= std::max(options_.tick_period, millis{100})) return;
  for (auto& [channel, x] : greetings_) x.until += late;
  liveness_.discount_pause(late, now_);
  names_.discount_pause(late);
}

/// Limits the pauses, and returns when the next tick is needed.
instant membership::earliest_need() {
  const auto soon = last_tick_ + options_.tick_period;
  auto first = last_tick_ + options_.times.keepalive;
  const auto need = [&](instant at) { first = std::min(first, at); };
  const bool has_live_seed = seed_heard_at().has_value();
  limit_pauses(has_live_seed);
  if (!has_live_seed)
    for (const auto& [where, x] : departed_) need(x.dial_at);
  if (members_known_at_ > now_) need(members_known_at_);
  need(explore_at_);
  for (const auto& [channel, x] : greetings_) need(x.until);
  for (const auto& [channel, x] : links_) {
    need(x.verify_at);
    need(x.blame_path_at);
    need(x.their_trackers.next_due());
    if (x.tell_trackers || !x.tell_members.empty() || !x.tell_departed.empty()) need(soon);
  }
  need(liveness_.next_due());
  need(names_.next_due());
  need(relays_.next_due(context()));
  if (const auto at = book_.next_due(now_, free_slots())) need(*at);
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
                + in_ms(options_.times.hello));
  }
  while (auto result = names_.take_expired(now_)) settle_contest(std::move(result));
  for (const auto channel : liveness_.tick(now_, out_))
    take_down(channel, link_end::silent, "silent for " + in_ms(liveness_.timeout(channel)));
  if (const auto why = names_.take_lost_name(context())) lose_name(*why);
  if (ended_) return;
  if (forget_at_ <= now_) {
    book_.forget_gone(now_, forget_after());
    forget_at_ = now_ + std::clamp(forget_after() / 10, millis{100}, millis{10'000});
  }
  give_up_look_ups();
  tell_links();
  blame_paths();
  start_verifying();
  start_dials();
  if (!departed_.empty()) recall_departed(seed_heard_at());
  explore_balancers();
  relays_.tick(context());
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
  out_.report_refusal(about, {std::move(node), std::move(address), code, std::move(message)}, now_);
}

std::vector<cluster_peer> membership::peers() const {
  std::vector<cluster_peer> result;
  for (const auto& [key, x] : book_.all()) {
    const auto where = book_.target(x, now_);
    if (x.name.empty() && (!where || book_.was_ours(*where))) continue; // our own address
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
    if (x.path.is_blamed() && v.warning.empty()
        && (x.link == 0 || !x.via.empty() || now_ - x.up_since < options_.times.min_path_backoff))
      v.warning = describe_failing_path(x);
    v.version = x.release;
    v.via = x.via;
    result.push_back(std::move(v));
  }
  for (const auto& [name, x] : book_.names) {
    if (!x.seed || is_numeric(name.host)) continue;
    const auto known = std::count_if(x.addresses.begin(), x.addresses.end(),
                                     [&](const address& a) { return has_link(a); });
    if (known > 0) continue; // its addresses without a link are listed above
    // All nodes may share one list of seeds. Our own name in it is no problem once we have a link.
    if (!links_.empty() && !x.addresses.empty()
        && std::all_of(x.addresses.begin(), x.addresses.end(),
                       [&](const address& a) { return book_.was_ours(a); }))
      continue;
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

/// A seed that is this node has its advertised address, however it was spelled.
std::vector<peer_contact> membership::contacts() const {
  const auto is_unresolved = [this](const peer& x) {
    const auto* name = book_.name_of(x);
    return name != nullptr && book_.names.contains(*name) && !book_.names.at(*name).reason.empty()
           && !book_.target(x, now_);
  };
  std::vector<peer_contact> result;
  for (const auto& [key, x] : book_.all()) {
    auto where = book_.target(x, now_);
    if (!where && x.has_responded && !x.places.empty()) where = x.places.front().where;
    if (x.name.empty() && !where) {
      // This node is a seed. If it has restarted, its peers are about to dial it.
      result.push_back({{}, options_.address, contact_state::unreachable, "it is this node"});
      continue;
    }
    auto& v = result.emplace_back(peer_contact{x.name, where ? to_string(*where) : x.told_address,
                                               x.contact, x.reason, now_ - x.heard_of});
    if (x.name.empty() && book_.was_ours(*where) && !x.has_responded) v.address = options_.address;
    // An attempt that has lost a race shows that the peer runs.
    if (x.may_have_left && (x.next_place > x.races || is_unresolved(x)))
      v.state = contact_state::left;
    v.has_responded = x.link == 0 && x.has_responded;
    if (x.link == 0) continue;
    v.may_lack_members = now_ < members_known_at_;
    const auto& theirs = links_.at(x.link).trackers;
    v.state = contact_state::linked;
    v.absent_for = millis{0};
    v.shares_no_tracker = shares_no_tracker(theirs);
    for (const auto& tracker : theirs) v.trackers.push_back(tracker.name);
    v.missing_trackers = links_.at(x.link).their_trackers.missing();
  }
  for (const auto& [name, x] : book_.names) {
    if (!x.seed || is_numeric(name.host)) continue;
    const bool tried = x.answered || !x.reason.empty();
    const bool is_ours =
        !x.addresses.empty()
        && std::ranges::all_of(x.addresses, [this](const address& a) { return book_.was_ours(a); });
    result.push_back({{},
                      is_ours ? options_.address : to_string(name),
                      tried ? contact_state::unreachable : contact_state::untried});
  }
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
      refuse(e.channel, {},
             {errc::bad_frame, "the handshake message (hello) cannot be read", {}, false});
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
    if (!liveness_.on_keepalive(e.channel, e.body)) ++stats_.dropped_unknown;
    return;
  case packet_kind::ping:
    // A ping over a channel without a link gets no answer, so that the peer notices that
    // its link does not exist here.
    if (!linked) return;
    if (const auto x = read_number(e.body))
      on_ping(e.channel, *x);
    else
      ++stats_.dropped_unknown;
    return;
  case packet_kind::pong:
    if (!linked) return;
    if (const auto x = read_number(e.body)) {
      links_.at(e.channel).their_trackers.on_pong(*x);
      relays_.on_pong(context(), e.channel);
      settle_contest(names_.on_pong(std::string{node_of(e.channel)}, e.channel, *x));
    } else {
      ++stats_.dropped_unknown;
    }
    return;
  case packet_kind::bye:
    if (linked) on_bye(e.channel);
    return;
  case packet_kind::ask_life:
  case packet_kind::vouch:
    if (!linked) return;
    if (const auto x = read_life(e.body); !x)
      ++stats_.dropped_unknown;
    else if (e.kind == packet_kind::vouch)
      settle_contest(names_.on_vouch(e.channel, *x));
    else
      name_arbiter::on_vouch_request(context(), e.channel, *x);
    return;
  case packet_kind::complaint:
    if (linked) on_complaint(e.channel, e.body);
    return;
  case packet_kind::ask_passage:
  case packet_kind::passage:
  case packet_kind::come:
    if (!linked) return;
    if (const auto x = read_passage(e.body))
      on_relay_packet(e.channel, e.kind, *x);
    else
      ++stats_.dropped_unknown;
    return;
  case packet_kind::frame:
  case packet_kind::dispatch:
  case packet_kind::dispatch_batch:
  case packet_kind::dispatch_done:
  case packet_kind::unknown:
    ++stats_.dropped_unknown;
    return;
  }
}

void membership::on_ping(channel_id channel, std::uint64_t nonce) {
  // The pong confirms our list of trackers (tracker_check.hpp).
  if (links_.at(channel).tell_trackers) send_update(channel, own_hello());
  relays_.on_ping(context(), channel, nonce);
  emit(send{channel, pack_number(packet_kind::pong, nonce)});
}

void membership::on_relay_packet(channel_id channel, packet_kind kind, const passage_note& x) {
  if (kind == packet_kind::come) {
    relays_.on_come(context(), channel, x);
  } else if (kind == packet_kind::ask_passage) {
    if (const auto unverified = relays_.on_request(context(), channel, x))
      links_.at(*unverified).verify_at = now_;
  } else if (relays_.on_response(context(), channel, x)) {
    links_.at(channel).verify_at = now_;
    start_verifying();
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
    // The channel is kept for the welcome.
    take_down(channel, link_end::superseded, "it has changed its name", channel_after::kept);
  if (const auto* known = book_.find(x.node); known != nullptr && known->link != 0) {
    if (known->inc != x.inc) {
      if (const auto i = greetings_.find(channel); i != greetings_.end())
        i->second.until = now_ + options_.times.probe + options_.times.hello;
      settle_contest(
          names_.on_claim(context(), known->link, {channel, std::move(x), welcome, std::move(via)}));
      return;
    }
    if (known->link == channel && welcome) {
      // Both sent a hello at once: the peer's hello has already brought the link up.
      learn_members(x.members, x.node);
      if (links_.at(channel).lists_all_members) know_members_by(now_);
      answer_knowledge(channel, x);
      return;
    }
    // The peer has lost the link that is still up here, with all messages in flight. CAF may
    // have given it the same connection again: then the welcome goes over this very channel.
    take_down(known->link, link_end::closed, "it has reconnected",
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
                    + ": use the same pool size on all nodes",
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
  // Digests by bucket would reveal the newcomers, but a plain welcome only answers the old hello.
  if (we_dialed && welcome && x.known && x.known->buckets.empty())
    l.tell_members = std::move(greeted->second.tell_members);
  settle_greeting(channel, *p);
  names_.link_up(x.node);
  assert(p->link == 0);
  p->link = channel;
  const bool is_same_process = std::exchange(p->inc, x.inc) == x.inc;
  if (!is_same_process) p->path = {};
  if (p->path.is_failing()) l.blame_path_at = now_ + options_.times.pause_report;
  p->races = 0;
  p->up_since = now_;
  p->was_up = true;
  p->named_by.clear();
  p->may_have_left = false;
  p->via = std::move(via);
  p->no_dial_before = now_;
  // Both ends wait equally long, so one waits a little more. Otherwise their dials would cross.
  if (!p->via.empty() && p->path.is_failing())
    p->no_dial_before += p->path.next_retry_delay(options_.times)
                         + (options_.node > p->name ? 2 * options_.second_dialer : millis{0});
  if (p->via.empty())
    p->reason.clear();
  else
    retry_later(*p, options_.second_dialer);
  p->faults.clear();
  p->told_address.clear();
  p->release = printable(x.release, 32);
  if (const auto where = parse_address(x.address); !where.problem) {
    book_.place_belongs(where.value, *p, peer_book::proof::told);
    departed_.erase(where.value);
  }
  if (p->is_seed()) explore_at_ = now_;
  l.peer = p->key;
  l.listed_at = now_;
  // The node that a newcomer connects to checks its advertised address. Through a go-between there
  // is nothing to check: the address is known not to work.
  if (!we_dialed && !x.has_links() && p->via.empty()) l.verify_at = now_ + millis{1000};
  links_.emplace(channel, std::move(l));
  liveness_.link_up(channel, now_);
  relays_.link_up(context(), channel, x.passages);
  if (!welcome)
    emit(send{channel, pack(packet_kind::welcome, encode(with_discovery(welcome_for(x))))});
  emit(up{p->name, p->told_address, channel, p->release, p->via});
  if (std::exchange(p->lost_in_our_pause, false) && is_same_process) report_pause(channel);
  // A welcome counts the link that it makes.
  const bool first = !x.has_links() || (welcome && x.links == 1 && x.members.empty());
  if (news || first) tell_others(*p);
  learn_members(x.members, x.node);
  note_discovery(channel, x, welcome);
  compare(channel, x);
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
      relays_.on_attempt_failed(context(), *dialed, by.via, errc::unreachable,
                                "the relay connected us to " + printable(found.name, 64));
    else if (!dialed->name.empty() && dialed->link == 0)
      failed(*dialed, errc::unreachable,
             "the node at " + to_string(by.where) + " is " + printable(found.name, 64));
  }
  if (by.via.empty()) book_.place_belongs(by.where, found, peer_book::proof::reached);
}

void membership::compare(channel_id channel, const hello& x) {
  auto& l = links_.at(channel);
  l.trackers = x.trackers;
  l.their_trackers.compare(trackers_, l.trackers);
  auto& p = book_.all().at(l.peer);
  compare_trackers(p, l.trackers);
  compare_address(p, x.address);
  compare_members(x);
}

// -- links --------------------------------------------------------------------
//
// Links: how they end, and what the shell asks of them.

cluster_stats membership::stats(cluster_stats sum) const noexcept {
  sum.links_up += links_.size();
  for (const auto& [channel, x] : links_)
    if (!book_.all().at(x.peer).via.empty()) ++sum.links_via;
  sum.links_lost += stats_.links_lost;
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

std::string_view membership::relay_on_host(std::string_view host) {
  return node_of(relays_.find_active_relay(context(), host));
}

void membership::on_lost(const channel_lost& e) {
  const auto reason = printable(e.reason);
  if (auto i = greetings_.find(e.channel); i != greetings_.end()) {
    const auto x = i->second;
    greetings_.erase(i);
    emit(forget{e.channel});
    give_up(x, errc::unreachable, "lost during the handshake: " + reason, true);
  }
  for (auto& result : names_.on_channel_lost(e.channel)) settle_contest(std::move(result));
  const auto* linked = book_.find(node_of(e.channel));
  if (e.has_direct_connection && linked != nullptr && !linked->via.empty())
    take_down(e.channel, link_end::closed, "a direct link replaces the relayed one");
  else
    take_down(e.channel, link_end::closed, reason.empty() ? "connection lost" : reason);
}

void membership::take_down(channel_id channel, link_end cause, const std::string& reason,
                           channel_after then) {
  const auto i = links_.find(channel);
  if (i == links_.end()) return;
  auto& x = *book_.find(i->second.peer);
  assert(x.link == channel);
  const auto timeout = liveness_.timeout(channel);
  const bool awaits_blame = i->second.blame_path_at != instant::max();
  if (x.is_seed()) // The next tick cannot tell how long this seed has run.
    expire_departed(cause == link_end::peer_left ? now_ : liveness_.last_activity(channel));
  links_.erase(i);
  liveness_.link_down(channel);
  relays_.link_down(channel);
  names_.link_down(now_);
  x.link = 0;
  x.down_since = now_;
  x.heard_of = now_;
  x.contact = cause == link_end::peer_left ? contact_state::left : contact_state::unreachable;
  x.why = errc::unreachable;
  x.has_responded = cause == link_end::rejected;
  const bool was_direct = std::exchange(x.via, {}).empty();
  if (was_direct) x.next_place = 0; // the place where it was reached
  x.faults.clear();
  if (then == channel_after::forgotten) emit(forget{channel});
  // The peer has given the link up because this process was paused, which is not the path's fault.
  const bool was_paused = resumed_at_ >= x.up_since && now_ - resumed_at_ < timeout;
  if (was_paused && is_loss(cause)) x.lost_in_our_pause = true;
  if (was_direct && !was_paused && is_loss(cause)) {
    if (awaits_blame) blame_path(x);
    x.path.record_failure(now_ - x.up_since, timeout, options_.times);
    if (cause == link_end::silent) x.path.record_silence();
  }
  review_path(x, cause, was_direct);
  const bool stalled = was_direct && cause == link_end::silent && x.path.has_stalled();
  emit(down{x.name, x.told_address, channel, reason, cause, stalled});
  // A short link counts as a failure. Else two nodes that refuse each other's updates would
  // connect and disconnect without any wait.
  if (was_direct && now_ - x.up_since >= options_.backoff.most) x.wait.reset();
  if (x.places.empty()) {
    book_.erase(x.key);
    return;
  }
  x.reason = reason;
  look_up_soon(x);
  // The peer may have noticed the silence a keepalive interval earlier, so little of its
  // `link_grace` is left. It depends on our attempt if our address has changed, or if it blames
  // the path for our pauses.
  const bool hurry = was_paused || cause == link_end::silent;
  retry_later(x, hurry ? options_.second_dialer / 4 : options_.second_dialer);
}

/// Counts a link that has failed. If its path keeps failing, a relay is tried before the next dial.
void membership::review_path(peer& x, link_end cause, bool was_direct) {
  x.no_dial_before = now_;
  if (is_graceful(cause)) x.path = {};
  if (!is_loss(cause)) return;
  // A relayed link is also closed when a direct one replaces it.
  if (was_direct || cause == link_end::silent) ++stats_.links_lost;
  if (!was_direct || !x.path.is_failing()) return;
  if (relays_.has_candidate(context()))
    x.no_dial_before += options_.times.relay_after + options_.second_dialer + options_.times.relay_connect;
}

void membership::on_bye(channel_id channel) {
  const auto name = std::string{node_of(channel)};
  if (auto result = names_.on_holder_left(name)) return settle_contest(std::move(result));
  const hello::member gone{name, book_.find(name)->told_address};
  take_down(channel, link_end::peer_left, "it has left");
  note_departure(gone);
  if (auto* p = book_.find(name)) book_.vacate(*p);
}

void membership::on_trackers(const trackers_changed& e) {
  if (trackers_ == e.trackers) return;
  if (e.trackers.size() > max_hello_trackers && trackers_.size() <= max_hello_trackers)
    emit(warning{"this node announces only " + std::to_string(max_hello_trackers)
                 + " of its trackers, so a peer becomes ready late with a tracker that this node "
                   "does not run: use fewer trackers"});
  trackers_ = e.trackers;
  for (auto& [channel, x] : greetings_) x.tell_trackers = true;
  for (auto& [channel, x] : links_) {
    x.tell_trackers = true;
    x.their_trackers = {};
    x.their_trackers.compare(trackers_, x.trackers);
    compare_trackers(book_.all().at(x.peer), x.trackers);
  }
}

void membership::on_leave() {
  std::vector<channel_id> all;
  for (const auto& [channel, x] : links_) all.push_back(channel);
  for (auto channel : all) {
    emit(send{channel, pack(packet_kind::bye)});
    take_down(channel, link_end::node_left, "this node is shutting down");
  }
  for (const auto& [channel, x] : greetings_) {
    emit(send{channel, pack(packet_kind::bye)}); // Our hello may have brought its link up.
    emit(forget{channel});
  }
  greetings_.clear();
  dials_.running.clear();
  names_ = {};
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
    take_down(channel, link_end::rejected, "refused: " + why.message);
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
  take_down(channel, link_end::rejected, "it refused us: " + x.message);
  if (x.code == errc::name_in_use) on_name_refused(x);
}

// -- node names ---------------------------------------------------------------
//
// Applies the decisions of `name_arbiter` to the links.

void membership::on_name_refused(const refusal& why) {
  if (names_.on_own_name_rejected(context(), why)) lose_name(why);
}

void membership::lose_name(const refusal& why) {
  if (options_.wait_for_name) {
    if (out_.is_news("name", why.message, now_)) emit(name_lost{why.message});
    return;
  }
  emit(name_lost{why.message});
  on_leave();
  emit(fatal{why.code, why.message});
}

void membership::settle_contest(name_arbiter::maybe_result result) {
  if (!result) return;
  auto& claim = result->claim;
  const auto name = claim.hello.node;
  // The holder may have answered, and lost its link since.
  const auto* holder = result->holder_responded ? book_.find(name) : nullptr;
  if (holder != nullptr && holder->link == result->holder) {
    if (!result->claimant_vouched) {
      learn_members(claim.hello.members); // its peers belong to this cluster all the same
      refuse(claim.channel, claim.hello, name_in_use(name, holder->inc, true));
      return;
    }
    hello loser;
    loser.node = name;
    loser.address = holder->told_address;
    refuse(result->holder, loser, name_in_use(name, claim.hello.inc, true));
  }
  const bool given_up = claim.is_welcome && greetings_.count(claim.channel) == 0;
  // A suspended holder reads this when it wakes. Otherwise it would take its links for living ones,
  // and show its users a cluster that does not see them, until they have been silent for long.
  if (!given_up && links_.count(result->holder) != 0)
    emit(send{result->holder, pack_refusal(name_in_use(name, claim.hello.inc, true))});
  take_down(result->holder, link_end::superseded,
            "it does not respond, and a new incarnation of it has connected");
  if (given_up) return;
  on_hello(claim.channel, std::move(claim.hello), claim.is_welcome, std::move(claim.via));
}

} // namespace rollcall::cluster::mesh
