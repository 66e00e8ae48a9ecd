// Events, ticks and packets; how links come up and end.
#include "cluster/mesh/membership.hpp"

#include "cluster/mesh/discovery.hpp"
#include "cluster/mesh/members.hpp"
#include "cluster/mesh/names.hpp"
#include "cluster/mesh/reports.hpp"
#include "cluster/mesh/warnings.hpp"

#include <algorithm>
#include <cassert>
#include <string>
#include <string_view>
#include <utility>

namespace rollcall::cluster::mesh {

namespace {

std::string in_ms(millis x) { return std::to_string(x.count()) + " ms"; }

/// Returns true if the link timed out or its connection was lost.
bool is_loss(link_end cause) { return cause == link_end::silent || cause == link_end::closed; }

} // namespace

struct membership::impl {
  impl(options x, instant start) : options_(std::move(x)), now_(start) {}

  actions step(const event&, instant now);
  std::string_view node_of(channel_id channel) const noexcept {
    const auto i = links_.find(channel);
    return i == links_.end() ? std::string_view{} : book_.all().at(i->second.peer).name;
  }

  /// A hello was sent after a successful dial; a welcome or a refusal must follow.
  struct greeting {
    attempt by;
    instant until;
  };

  // events, time
  void on(const tick&);
  void on(const looked_up& e) { planner_.on_looked_up(e); }
  void on(const verified& e) { checker_.on_verified(e); }
  void on(const resumed&);
  void absorb_lateness();
  instant earliest_need();
  void emit(action x) { out_.emit(std::move(x)); }

  // packets
  void on(const received&);
  void on_relay_packet(channel_id, packet_kind, const passage_note&);

  // hello and welcome
  void on(const dial_done&);
  void on(const dial_failed&);
  void on(const dial_self&);
  std::optional<attempt> take_greeting(channel_id);
  enum class greeting_end { refused, lost, timed_out };
  bool fail_greeting(channel_id, const refusal&, greeting_end = greeting_end::refused);
  void on_hello(channel_id, hello, bool welcome, std::string via);
  void establish(channel_id, const hello&, bool welcome, std::string via);
  void on_update(channel_id, const hello&);
  void compare(channel_id, const hello&);

  // how links end
  void on(const channel_lost&);
  enum class channel_after { forgotten, kept };
  void take_down(channel_id, link_end, const std::string& reason,
                 channel_after = channel_after::forgotten);
  void review_path(peer&, link_end, bool was_direct);
  void on_bye(channel_id);
  void on(const trackers_changed&);
  void on(const leave&);

  // refusals in both directions, loss of the own name
  void refuse(channel_id, const hello&, const refusal&);
  void on_refusal(channel_id, refusal);
  void on_name_refused(const refusal&);
  void lose_name(const refusal&);
  void settle_contest(name_arbiter::maybe_result);

  options options_;
  instant now_;
  instant last_tick_ = now_;
  instant tick_expected_ = now_;
  /// When a pause of this process has ended that peers may have noticed.
  instant resumed_at_ = instant::min();
  random_stream random_{options_.seed};
  peer_book book_{options_.backoff, options_.max_peers};
  std::vector<hello::tracker> trackers_;
  link_table links_;
  std::map<channel_id, greeting> greetings_;
  dial_table dials_{dial_throttle{options_.times}};
  bool ended_ = false;
  cluster_stats stats_; ///< the members that `stats` names; links_up is not used
  action_list out_{options_.say_again};

  // A part uses only parts above it.
  link_liveness liveness_{options_.times};
  const step_context ctx_{options_, now_,   trackers_, links_, liveness_,
                          book_,    dials_, random_,   stats_, out_};
  name_arbiter names_;
  relay_finder relays_;
  dial_planner planner_{ctx_, relays_};
  peer_discovery discovery_{ctx_, planner_};
  peer_exchange exchange_{ctx_, planner_};
  config_checker checker_{ctx_, links_, relays_, planner_};
};

// -- events -------------------------------------------------------------------

actions membership::impl::step(const event& x, instant now) {
  if (ended_) return {};
  assert(now >= now_);
  now_ = now;
  if (now - options_.times.silence / 2 >= tick_expected_) resumed_at_ = now;
  std::visit([this](const auto& e) { this->on(e); }, x);
  // Signs of life are frequent and make nothing due earlier. No tick comes sooner than
  // `tick_period` after the last one, or than now: else it would be late (`absorb_lateness`).
  const auto* packet = std::get_if<received>(&x);
  const bool may_be_sooner = packet == nullptr || packet->kind != packet_kind::alive;
  discovery_.finish_step();
  if (!ended_ && may_be_sooner && tick_expected_ > std::max(now_, last_tick_ + options_.tick_period))
    tick_expected_ = std::min(tick_expected_, std::max(now_, earliest_need()));
  return out_.take();
}

// -- time ----------------------------------------------------------------------

void membership::impl::on(const resumed& e) {
  if (now_ + e.frozen_for - options_.times.silence / 2 >= tick_expected_) resumed_at_ = now_;
  tick_expected_ = std::max(tick_expected_, now_); // What the clock has counted must stay counted.
  liveness_.advance_keepalives(e.frozen_for);
}

/// A late tick means that the driver was blocked. That time must not count as silence of a
/// peer.
void membership::impl::absorb_lateness() {
  const auto late = now_ - tick_expected_;
  if (late <= std::max(options_.tick_period, millis{100})) return;
  for (auto& [channel, x] : greetings_) x.until += late;
  liveness_.discount_pause(late, now_);
  names_.discount_pause(late);
}

/// Limits the pauses, and returns when the next tick is needed.
instant membership::impl::earliest_need() {
  auto first = discovery_.limit_pauses();
  for (const auto& [channel, x] : greetings_) first = std::min(first, x.until);
  first = std::min({first, last_tick_ + options_.times.keepalive, liveness_.next_due(),
                    names_.next_due(), relays_.next_due(ctx_), planner_.next_due(),
                    exchange_.next_due(), checker_.next_due()});
  return std::max(first, last_tick_ + options_.tick_period);
}

void membership::impl::on(const tick&) {
  absorb_lateness();
  last_tick_ = now_;
  tick_expected_ = instant::max();
  std::vector<channel_id> gone;
  for (auto& [channel, x] : greetings_)
    if (x.until <= now_) gone.push_back(channel);
  for (auto channel : gone)
    fail_greeting(channel,
                  {errc::unreachable, "it accepts connections, but did not answer within "
                                          + in_ms(options_.times.hello)},
                  greeting_end::timed_out);
  while (auto result = names_.take_expired(now_)) settle_contest(std::move(result));
  for (const auto channel : liveness_.tick(now_, out_))
    take_down(channel, link_end::silent, "silent for " + in_ms(liveness_.timeout(channel)));
  if (const auto why = names_.take_lost_name(ctx_)) lose_name(*why);
  if (ended_) return;
  planner_.expire();
  exchange_.tell_links();
  checker_.blame_paths();
  checker_.start_verifying();
  planner_.start_dials();
  discovery_.recall_departed();
  discovery_.explore_balancers();
  relays_.tick(ctx_);
  planner_.start_look_ups();
}

// -- packets ------------------------------------------------------------------
//
// Passes each packet to the function for its kind.

void membership::impl::on(const received& e) {
  const bool linked = liveness_.record_activity(e.channel, now_);
  const bool greeted = greetings_.count(e.channel) != 0;
  const auto read = [&](bool is_expected, auto decoder) {
    auto x = is_expected ? decoder(e.body) : std::nullopt;
    if (is_expected && !x) ++stats_.dropped_unknown;
    return x;
  };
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
             {errc::bad_frame, "the handshake message (hello) cannot be read"});
    } else if (e.kind == packet_kind::update) {
      on_update(e.channel, x.hello);
    } else {
      on_hello(e.channel, std::move(x.hello), e.kind == packet_kind::welcome, e.via);
    }
    return;
  }
  case packet_kind::refusal:
    if (auto x = read(linked || greeted, read_refusal)) on_refusal(e.channel, std::move(*x));
    return;
  case packet_kind::alive:
    if (!liveness_.on_keepalive(e.channel, e.body)) ++stats_.dropped_unknown;
    return;
  case packet_kind::ping:
    // A ping over a channel without a link gets no answer, so that the peer notices that
    // its link does not exist here.
    if (const auto x = read(linked, read_number)) {
      exchange_.before_pong(e.channel);
      relays_.on_ping(ctx_, e.channel, *x);
      emit(send{e.channel, pack_number(packet_kind::pong, *x)});
    }
    return;
  case packet_kind::pong:
    if (const auto x = read(linked, read_number)) {
      exchange_.on_pong(e.channel, *x);
      relays_.on_pong(ctx_, e.channel);
      settle_contest(names_.on_pong(std::string{node_of(e.channel)}, e.channel, *x));
    }
    return;
  case packet_kind::bye:
    if (linked) on_bye(e.channel);
    return;
  case packet_kind::ask_life:
    if (const auto x = read(linked, read_life)) names_.on_vouch_request(ctx_, e.channel, *x);
    return;
  case packet_kind::vouch:
  case packet_kind::testify:
    if (const auto x = read(linked, read_life))
      settle_contest(names_.on_vouch(e.channel, *x, e.kind == packet_kind::testify));
    return;
  case packet_kind::complaint:
    if (linked) checker_.on_complaint(e.channel, e.body);
    return;
  case packet_kind::ask_passage:
  case packet_kind::passage:
  case packet_kind::come:
    if (const auto x = read(linked, read_passage)) on_relay_packet(e.channel, e.kind, *x);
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

void membership::impl::on_relay_packet(channel_id channel, packet_kind kind, const passage_note& x) {
  if (kind == packet_kind::come) {
    relays_.on_come(ctx_, channel, x);
  } else if (kind == packet_kind::ask_passage) {
    if (const auto unverified = relays_.on_request(ctx_, channel, x))
      checker_.verify_soon(*unverified);
  } else if (relays_.on_response(ctx_, channel, x)) {
    checker_.verify_soon(channel);
    checker_.start_verifying();
  }
}

// -- hello and welcome --------------------------------------------------------
//
// Hello and welcome: who may have a link, and what happens when it comes up.

void membership::impl::on(const dial_done& e) {
  const auto done = planner_.end_dial(e.dial);
  if (!done) return;
  const auto& by = *done;
  auto* x = book_.find(by.dialed);
  if (links_.contains(e.channel)) planner_.note_duration(by);
  const auto greet = [&](std::string_view name) {
    greetings_.emplace(e.channel, greeting{by, now_ + options_.times.hello});
    exchange_.hello_sent(e.channel);
    const auto ours = discovery_.with_discovery(exchange_.hello_to(name, 0));
    emit(send{e.channel, pack(packet_kind::hello, encode(ours))});
  };
  if (!by.explores.empty() && !links_.contains(e.channel) && !greetings_.contains(e.channel))
    greet({});
  if (x == nullptr) return; // forgotten in the meantime
  if (const auto i = links_.find(e.channel); i != links_.end()) {
    // There is a link to the node at this address already.
    auto& owner = *book_.find(i->second.peer);
    if (!by.via.empty()) return;
    i->second.reached = by.where;
    if (owner.key == x->key) return;
    if (!x->name.empty() && x->link == 0)
      planner_.failed(*x,
                      {0, "the node at " + to_string(by.where) + " is " + printable(owner.name)});
    book_.place_belongs(by.where, owner, peer_book::proof::reached);
    discovery_.explore_soon();
    return;
  }
  if (x->link != 0) return; // it connected to us in the meantime
  if (greetings_.count(e.channel) != 0) {
    if (!by.via.empty()) return;
    planner_.failed(
        *x, {0, "a handshake with that node is already in progress", errc::unreachable, true});
    return;
  }
  x->greeted = e.channel;
  greet(x->name);
}

void membership::impl::on(const dial_failed& e) {
  const auto by = planner_.end_dial(e.dial);
  if (!by) return;
  discovery_.note_failure(*by, e.code);
  ++stats_.dials_failed;
  planner_.on_failure(*by, e, /*in_handshake=*/false);
}

void membership::impl::on(const dial_self& e) {
  if (const auto by = planner_.end_dial(e.dial))
    planner_.forget_own_address(*by, discovery_.balancer_pause());
}

std::optional<attempt> membership::impl::take_greeting(channel_id channel) {
  const auto done = greetings_.extract(channel);
  if (done.empty()) return std::nullopt;
  if (auto* dialed = book_.find(done.mapped().by.dialed)) dialed->greeted = 0;
  return done.mapped().by;
}

/// Returns false if no hello awaits a response on the channel.
bool membership::impl::fail_greeting(channel_id channel, const refusal& why, greeting_end how) {
  const auto by = take_greeting(channel);
  if (!by) return false;
  exchange_.hello_failed(channel);
  emit(forget{channel});
  if (why.self) {
    planner_.forget_own_address(*by, discovery_.balancer_pause());
  } else {
    discovery_.note_failure(*by, why.code);
    planner_.on_failure(*by,
                        {.dial = 0,
                         .reason = why.message,
                         .code = why.code,
                         .may_be_race = how == greeting_end::lost,
                         .has_responded = true,
                         .has_timed_out = how == greeting_end::timed_out},
                        /*in_handshake=*/true);
  }
  return true;
}

void membership::impl::on_hello(channel_id channel, hello x, bool welcome, std::string via) {
  if (const auto why = checker_.check(x); why.code != errc::none || why.self) {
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
          names_.on_claim(ctx_, known->link, {channel, std::move(x), welcome, std::move(via)}));
      return;
    }
    if (known->link == channel && welcome) {
      // Both sent a hello at once: the peer's hello has already brought the link up.
      exchange_.learn_members(x.members, x.node);
      discovery_.on_members(channel);
      exchange_.answer_knowledge(channel, x);
      return;
    }
    // The peer has lost the link that is still up here, with all messages in flight. CAF may
    // have given it the same connection again: then the welcome goes over this very channel.
    take_down(known->link, link_end::closed, "it has reconnected",
              known->link == channel ? channel_after::kept : channel_after::forgotten);
  }
  establish(channel, x, welcome, std::move(via));
}

void membership::impl::establish(channel_id channel, const hello& x, bool welcome, std::string via) {
  const bool news = !book_.knows(x.node, x.address);
  auto* p = book_.add(x.node, now_);
  if (p == nullptr) {
    refuse(channel, x,
           {errc::limit_reached,
            options_.node + " has links to " + std::to_string(options_.max_peers)
                + " nodes, and accepts no more"});
    return;
  }
  const auto dialed = take_greeting(channel);
  link l;
  if (dialed && dialed->via.empty()) l.reached = dialed->where;
  if (dialed) planner_.on_reached(*dialed, *p);
  exchange_.link_up(channel, x, welcome);
  names_.link_up(ctx_, {x.node, x.inc});
  out_.forget_refusals();
  assert(p->link == 0);
  p->link = channel;
  const bool is_same_process = std::exchange(p->inc, x.inc) == x.inc;
  if (!is_same_process) p->path = {};
  // The node that a newcomer connects to checks its advertised address. Through a go-between there
  // is nothing to check: the address is known not to work.
  checker_.link_up(channel, *p, !dialed && !x.has_links() && via.empty());
  p->races = 0;
  p->has_timed_out = false;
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
    planner_.retry_later(*p, options_.second_dialer);
  p->faults.clear();
  p->told_address.clear();
  p->release = printable(x.release, 32);
  if (const auto where = parse_address(x.address); where)
    book_.place_belongs(*where, *p, peer_book::proof::told);
  l.peer = p->key;
  links_.emplace(channel, std::move(l));
  liveness_.link_up(channel, now_);
  relays_.link_up(ctx_, channel, x.passages);
  if (!welcome)
    emit(send{channel, pack(packet_kind::welcome,
                            encode(discovery_.with_discovery(exchange_.welcome_for(x))))});
  emit(up{p->name, p->told_address, channel, p->release, p->via});
  if (std::exchange(p->lost_in_our_pause, false) && is_same_process)
    emit(send{channel, pack_pause(options_.node)});
  // A welcome counts the link that it makes.
  const bool first = !x.has_links() || (welcome && x.links == 1 && x.members.empty());
  if (news || first) exchange_.tell_others(*p);
  exchange_.learn_members(x.members, x.node);
  discovery_.link_up(channel, x, welcome);
  compare(channel, x);
  if (welcome) exchange_.answer_knowledge(channel, x);
}

void membership::impl::on_update(channel_id channel, const hello& x) {
  if (node_of(channel) != x.node) {
    ++stats_.dropped_unknown;
    return;
  }
  if (const auto why = checker_.check(x); why.code != errc::none || why.self) {
    refuse(channel, x, why);
    return;
  }
  exchange_.learn_members(x.members, x.node);
  exchange_.forget_departed(x.departed);
  discovery_.on_members(channel);
  relays_.on_update(ctx_, channel, x);
  compare(channel, x);
  exchange_.answer_knowledge(channel, x);
}

void membership::impl::compare(channel_id channel, const hello& x) {
  auto& l = links_.at(channel);
  const bool has_new = has_new_tracker(l.trackers, x.trackers);
  l.trackers = x.trackers;
  exchange_.compare_trackers(channel);
  auto& p = book_.all().at(l.peer);
  checker_.compare_trackers(p, l.trackers, has_new);
  checker_.compare_address(p, x.address);
  checker_.compare_members(x);
}

// -- links --------------------------------------------------------------------
//
// Links: how they end.

void membership::impl::on(const channel_lost& e) {
  const auto reason = printable(e.reason);
  fail_greeting(e.channel, {errc::unreachable, "lost during the handshake: " + reason},
                greeting_end::lost);
  for (auto& result : names_.on_channel_lost(e.channel)) settle_contest(std::move(result));
  const auto* linked = book_.find(node_of(e.channel));
  if (e.has_direct_connection && linked != nullptr && !linked->via.empty())
    take_down(e.channel, link_end::closed, "a direct link replaces the relayed one");
  else
    take_down(e.channel, link_end::closed, reason.empty() ? "connection lost" : reason);
}

void membership::impl::take_down(channel_id channel, link_end cause, const std::string& reason,
                                 channel_after then) {
  const auto i = links_.find(channel);
  if (i == links_.end()) return;
  auto& x = *book_.find(i->second.peer);
  assert(x.link == channel);
  const auto timeout = liveness_.timeout(channel);
  // If nothing has followed its hello, the peer has not read our welcome in time.
  x.has_timed_out = cause == link_end::silent && liveness_.last_activity(channel) == x.up_since;
  discovery_.link_down(channel, cause);
  exchange_.link_down(channel);
  links_.erase(i);
  liveness_.link_down(channel);
  relays_.link_down(channel);
  names_.link_down(ctx_, {x.name, x.inc}, cause);
  x.link = 0;
  x.down_since = now_;
  x.heard_of = now_;
  x.contact = cause == link_end::peer_left ? contact_state::left : contact_state::unreachable;
  x.why = errc::unreachable;
  x.has_responded = cause == link_end::rejected;
  x.is_port_closed = false;
  const bool was_direct = std::exchange(x.via, {}).empty();
  if (was_direct) x.next_place = 0; // the place where it was reached
  x.faults.clear();
  if (then == channel_after::forgotten) emit(forget{channel});
  // The peer has given the link up because this process was paused, which is not the path's fault.
  const bool was_paused = resumed_at_ >= x.up_since && now_ - resumed_at_ < timeout;
  if (was_paused && is_loss(cause)) x.lost_in_our_pause = true;
  const bool has_path_failed = was_direct && !was_paused && is_loss(cause);
  checker_.link_down(channel, x, has_path_failed);
  if (has_path_failed) {
    x.path.record_failure(now_ - x.up_since, timeout, options_.times);
    if (cause == link_end::silent) x.path.record_silence();
  }
  review_path(x, cause, was_direct);
  const bool stalled = was_direct && cause == link_end::silent && x.path.has_stalled();
  emit(down{x.name, x.told_address, channel, reason, cause, stalled, timeout});
  // A short link counts as a failure. Else two nodes that refuse each other's updates would
  // connect and disconnect without any wait.
  if (was_direct && now_ - x.up_since >= options_.backoff.most) x.wait.reset();
  if (x.places.empty()) {
    book_.erase(x.key);
    return;
  }
  x.reason = reason;
  planner_.look_up_soon(x);
  // The peer may have noticed the silence a keepalive interval earlier, so little of its
  // `link_grace` is left. It depends on our attempt if our address has changed, or if it blames
  // the path for our pauses.
  const bool hurry = was_paused || cause == link_end::silent;
  planner_.retry_later(x, hurry ? options_.second_dialer / 4 : options_.second_dialer);
}

/// Counts a link that has failed. If its path keeps failing, a relay is tried before the next dial.
void membership::impl::review_path(peer& x, link_end cause, bool was_direct) {
  x.no_dial_before = now_;
  if (is_graceful(cause)) x.path = {};
  if (!is_loss(cause)) return;
  // A relayed link is also closed when a direct one replaces it.
  if (was_direct || cause == link_end::silent) ++stats_.links_lost;
  if (!was_direct || !x.path.is_failing()) return;
  if (relays_.has_candidate(ctx_))
    x.no_dial_before += options_.times.relay_after + options_.second_dialer + options_.times.relay_connect;
}

void membership::impl::on_bye(channel_id channel) {
  const auto name = std::string{node_of(channel)};
  if (auto result = names_.on_holder_left(name)) return settle_contest(std::move(result));
  const hello::member gone{name, book_.find(name)->told_address};
  take_down(channel, link_end::peer_left, "it has left");
  exchange_.note_departure(gone);
  discovery_.note_departure(gone);
  if (auto* p = book_.find(name)) book_.vacate(*p);
}

void membership::impl::on(const trackers_changed& e) {
  if (trackers_ == e.trackers) return;
  if (e.trackers.size() > max_hello_trackers && trackers_.size() <= max_hello_trackers)
    emit(warning{"this node announces only " + std::to_string(max_hello_trackers)
                 + " of its trackers, so a peer becomes ready late with a tracker that this node "
                   "does not run: use fewer trackers"});
  const bool has_new = has_new_tracker(trackers_, e.trackers);
  trackers_ = e.trackers;
  exchange_.on_own_trackers();
  for (const auto& [channel, x] : links_)
    checker_.compare_trackers(ctx_.peer_on(channel), x.trackers, has_new);
}

void membership::impl::on(const leave&) {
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

void membership::impl::refuse(channel_id channel, const hello& x, const refusal& why) {
  ++stats_.handshakes_refused;
  if (!why.self) ++stats_.refused[why.code];
  emit(send{channel, pack_refusal(why)});
  if (fail_greeting(channel, why)) return;
  if (!why.self) ctx_.report({x.node, printable(x.address), why.code, why.message});
  if (links_.count(channel) != 0)
    take_down(channel, link_end::rejected, "refused: " + why.message);
  else
    emit(forget{channel});
}

void membership::impl::on_refusal(channel_id channel, refusal x) {
  if (x.message.empty()) x.message = describe(x.code);
  const bool greeted = fail_greeting(channel, x);
  if (x.self) return;
  if (!greeted) {
    const auto& p = ctx_.peer_on(channel);
    ctx_.report({p.name, p.told_address, x.code, x.message});
    take_down(channel, link_end::rejected, "it refused us: " + x.message);
  }
  if (x.code == errc::name_in_use) on_name_refused(x);
}

// -- node names ---------------------------------------------------------------
//
// Applies the decisions of `name_arbiter` to the links.

void membership::impl::on_name_refused(const refusal& why) {
  if (names_.on_own_name_rejected(ctx_, why)) lose_name(why);
}

void membership::impl::lose_name(const refusal& why) {
  if (options_.wait_for_name) return out_.report("name", name_lost{why.message}, now_, why.message);
  emit(name_lost{why.message});
  on(leave{});
  emit(fatal{why.code, why.message});
}

void membership::impl::settle_contest(name_arbiter::maybe_result result) {
  if (!result) return;
  auto& claim = result->claim;
  const auto name = claim.hello.node;
  // The holder may have answered, and lost its link since.
  const auto* holder = result->holder_responded ? book_.find(name) : nullptr;
  if (holder != nullptr && holder->link == result->holder) {
    if (!result->claimant_vouched) {
      exchange_.learn_members(claim.hello.members); // its peers belong to this cluster all the same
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

// -- the public interface -----------------------------------------------------

membership::membership(options x, instant start) : impl_(std::make_unique<impl>(std::move(x), start)) {
  assert(!impl_->options_.node.empty());
  assert(impl_->options_.times.hello > impl_->options_.times.probe);
}

membership::membership(membership&&) noexcept = default;
membership::~membership() = default;
actions membership::step(const event& x, instant now) { return impl_->step(x, now); }
instant membership::next_tick() const noexcept { return impl_->tick_expected_; }
std::string_view membership::node_of(channel_id x) const noexcept { return impl_->node_of(x); }
std::size_t membership::links() const noexcept { return impl_->links_.size(); }
bool membership::ended() const noexcept { return impl_->ended_; }
std::vector<cluster_peer> membership::peers() const { return report_peers(impl_->ctx_); }

std::vector<peer_contact> membership::contacts() const {
  return report_contacts(impl_->ctx_, impl_->exchange_, impl_->discovery_.knows_members());
}

bool membership::heard(channel_id channel, instant now) noexcept {
  return impl_->liveness_.record_activity(channel, now);
}

cluster_stats membership::stats(cluster_stats sum) const noexcept {
  sum.links_up += impl_->links_.size();
  for (const auto& [channel, x] : impl_->links_)
    if (!impl_->book_.all().at(x.peer).via.empty()) ++sum.links_via;
  sum.links_lost += impl_->stats_.links_lost;
  sum.dials += impl_->stats_.dials;
  sum.dials_failed += impl_->stats_.dials_failed;
  sum.handshakes_refused += impl_->stats_.handshakes_refused;
  sum.dropped_unknown += impl_->stats_.dropped_unknown;
  sum.refused += impl_->stats_.refused;
  return sum;
}

channel_id membership::link_to(std::string_view node) const noexcept {
  const auto* x = impl_->book_.find(node);
  return x == nullptr ? 0 : x->link;
}

incarnation membership::life_of(std::string_view node) const noexcept {
  const auto* x = impl_->book_.find(node);
  return x == nullptr ? incarnation{} : x->inc;
}

std::vector<std::string> membership::unlisted_trackers(channel_id channel) const {
  if (!impl_->links_.contains(channel)) return {};
  return impl_->exchange_.unlisted_trackers(channel);
}

std::string_view membership::relay_on_host(std::string_view host) {
  return node_of(impl_->relays_.find_active_relay(impl_->ctx_, host));
}

} // namespace rollcall::cluster::mesh
