#include "cluster/mesh/relays.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::cluster::mesh {

namespace {

/// The number of peers that get one question.
constexpr std::size_t max_asked = 32;
/// The same after all peers were asked once, when the missing peers have most likely stopped.
constexpr std::size_t min_asked = 4;
/// How long a list of members counts as a response to our question.
constexpr millis response_window{2000};
constexpr std::size_t max_tickets = 8;
/// How long a ticket is used. The relay keeps it a little longer.
constexpr millis ticket_lifetime{4000};
/// How long the ticket of a relay that we have never connected to waits for a better one.
constexpr millis better_ticket_wait{250};
constexpr std::uint64_t ask_again_ms = 2000;
/// The far end may have dropped a ping because of its rate limit.
constexpr millis ping_retry{1000};
/// The number in the ping that a relay sends to the far end before it issues a ticket.
constexpr std::uint64_t relay_nonce = 0;

/// Returns true if this node cannot find any address of the peer. A relay may be able to.
bool has_no_address(const step_context& ctx, const peer& target) {
  if (ctx.peers.target(target, ctx.now)) return false;
  const auto* host = ctx.peers.name_of(target);
  if (host == nullptr) return true;
  const auto entry = ctx.peers.names.find(*host);
  return entry != ctx.peers.names.end() && !entry->second.reason.empty();
}

/// Returns where the peer on that link can be dialed. Returns nullopt if the link has ended.
std::optional<address> dial_address(const step_context& ctx, channel_id channel) {
  const auto i = ctx.links.find(channel);
  if (i == ctx.links.end()) return {};
  if (!i->second.reached.empty()) return i->second.reached;
  return ctx.peers.target(ctx.peer_on(channel), ctx.now);
}

} // namespace

void relay_finder::link_up(const step_context& ctx, channel_id channel, bool peer_relays) {
  searches_.erase(ctx.links.at(channel).peer);
  auto& state = links_[channel];
  state.peer_relays = peer_relays;
  // The first lists of members on a link count against the peer's `member_list_limit`.
  if (ctx.config.passages) state.ask_at = ctx.now + 2 * member_list_limit::interval;
}

bool relay_finder::can_relay(const step_context& ctx, channel_id channel) const {
  return links_.at(channel).peer_relays && ctx.peer_on(channel).via.empty();
}

bool relay_finder::has_candidate(const step_context& ctx) const {
  return ctx.config.passages && std::any_of(links_.begin(), links_.end(), [&](const auto& entry) {
           return can_relay(ctx, entry.first);
         });
}

// -- the node that needs a relay ----------------------------------------------

/// Returns when to ask for that peer, or `instant::max()` if it needs no relay.
instant relay_finder::question_due(const step_context& ctx, const peer& target) const {
  constexpr auto never = instant::max();
  if (target.name.empty() || target.has_a_way()) return never;
  if (!ctx.dials.throttle.allows_relay(target, ctx.now)) return never;
  // A peer that rejects us does so on any path. But a TLS error may also come from a firewall that
  // accepts connections and closes them.
  if (target.why != errc::unreachable && target.why != errc::bad_tls) return never;
  // A direct attempt comes first. A peer that had a link must be back soon, so its attempt need not
  // have failed yet, or even have started.
  const bool is_dialed = target.was_up && (target.dial != 0 || target.dial_at <= ctx.now);
  if (target.next_place == 0 && !is_dialed && !target.path.is_failing()
      && !has_no_address(ctx, target))
    return never;
  auto first = target.down_since + (target.was_up ? 1 : 4) * ctx.config.times.relay_after;
  if (ctx.config.node > target.name) first += ctx.config.second_dialer;
  const auto running = searches_.find(target.key);
  return running == searches_.end() ? first : std::max(first, running->second.next_question);
}

instant relay_finder::next_due(const step_context& ctx) const {
  auto first = instant::max();
  if (!ctx.config.passages || links_.empty()) return first;
  for (const auto& [channel, state] : links_) first = std::min(first, state.ask_at);
  for (const auto& [key, target] : ctx.peers.all()) {
    if (target.has_a_way()) continue;
    const auto running = searches_.find(key);
    if (running != searches_.end() && !running->second.tickets.empty()) return instant{0};
    first = std::min(first, question_due(ctx, target));
  }
  return first;
}

void relay_finder::tick(const step_context& ctx) {
  if (!ctx.config.passages) return;
  std::erase_if(searches_,
                [&](const auto& entry) { return !ctx.peers.all().contains(entry.first); });
  for (const auto& [key, running] : searches_)
    if (!running.tickets.empty()
        && running.tickets.front().received + better_ticket_wait <= ctx.now)
      use_ticket(ctx, ctx.peers.all().at(key));

  std::vector<const peer*> missing;
  bool any_is_due = false;
  for (const auto& [key, target] : ctx.peers.all()) {
    const auto due = question_due(ctx, target);
    if (due == instant::max()) continue;
    any_is_due = any_is_due || due <= ctx.now;
    // To save questions, one also covers the peers that are due soon, and those for which some
    // links have not had their turn yet.
    const auto soon =
        ctx.now + std::max(member_list_limit::interval, (ctx.now - target.down_since) / 8);
    const auto asked = searches_[key].links_asked;
    if (due <= soon || (asked != 0 && asked < links_.size())) missing.push_back(&target);
  }
  for (auto& [channel, state] : links_)
    if (state.ask_at <= ctx.now) ask_one(ctx, channel, state);
  if (any_is_due && !links_.empty()) ask_in_turn(ctx, missing);
}

/// Asks the next few peers whether they have links to the missing ones.
void relay_finder::ask_in_turn(const step_context& ctx, const std::vector<const peer*>& missing) {
  auto unasked = min_asked;
  for (const auto* target : missing) {
    const auto asked = std::min(links_.size(), searches_[target->key].links_asked);
    unasked = std::max(unasked, links_.size() - asked);
  }
  const auto question = make_question(ctx, missing);
  std::size_t visited = 0;
  std::size_t sent = 0;
  bool rate_limited = false;
  for (auto i = links_.upper_bound(last_asked_);
       sent < std::min(unasked, max_asked) && visited < links_.size(); ++visited, ++i) {
    if (i == links_.end()) i = links_.begin();
    last_asked_ = i->first;
    if (!can_relay(ctx, i->first)) continue;
    if (i->second.requests.try_consume(ctx.now)) {
      ctx.out.emit(send{i->first, question});
      ++sent;
    } else {
      rate_limited = true;
    }
  }
  for (const auto* target : missing) {
    auto& running = searches_[target->key];
    // The peer that was skipped may be the only possible relay, so the round starts again.
    running.links_asked = rate_limited ? 0 : running.links_asked + visited;
    running.next_question =
        ctx.now
        + (rate_limited && sent == 0 ? request_limit::interval : running.wait.next(ctx.random));
  }
}

/// Asks a peer that has just connected, or that told us to ask again. The question includes peers
/// with a running attempt through another relay, since that may fail long before the next question.
void relay_finder::ask_one(const step_context& ctx, channel_id channel, link_state& state) {
  state.ask_at = instant::max();
  const bool is_new = ctx.now - ctx.peer_on(channel).up_since < ctx.config.second_dialer;
  std::vector<const peer*> missing;
  for (const auto& [key, target] : ctx.peers.all()) {
    if (target.passage == 0 && question_due(ctx, target) == instant::max()) continue;
    // The relay may be new to the missing peer as well. If both ends asked at once, there would be
    // two links, and one would be closed.
    if (is_new && ctx.config.node > target.name)
      state.ask_at = ctx.now + ctx.config.second_dialer;
    else
      missing.push_back(&target);
  }
  if (missing.empty() || !can_relay(ctx, channel) || !state.requests.try_consume(ctx.now)) return;
  ctx.out.emit(send{channel, make_question(ctx, missing)});
}

/// Returns an update that asks for the members in the digest buckets of these peers.
std::string relay_finder::make_question(const step_context& ctx,
                                        const std::vector<const peer*>& missing) {
  auto question = ctx.own_hello();
  auto& asks = question.asks.emplace();
  asks.of = max_hello_buckets;
  for (const auto* target : missing) {
    auto& running = searches_[target->key];
    if (running.id == 0) running.id = ++last_search_id_;
    running.responses_until = ctx.now + response_window;
    running.requests = 0;
    const auto add_bucket = [&](std::string_view where) {
      const auto bucket = bucket_of(member_hash(target->name, where), max_hello_buckets);
      asks.buckets.push_back(static_cast<std::uint16_t>(bucket));
    };
    // The peer may have moved, and others may know it by any of its addresses.
    if (!target->told_address.empty()) add_bucket(target->told_address);
    for (const auto& place : target->places) add_bucket(to_string(place.where));
  }
  std::sort(asks.buckets.begin(), asks.buckets.end());
  asks.buckets.erase(std::unique(asks.buckets.begin(), asks.buckets.end()), asks.buckets.end());
  return pack(packet_kind::update, encode(question));
}

void relay_finder::on_update(const step_context& ctx, channel_id channel, const hello& update) {
  auto& state = links_.at(channel);
  state.peer_relays = update.passages;
  if (!ctx.config.passages || !can_relay(ctx, channel)) return;
  std::vector<const peer*> found;
  for (const auto& member : update.members) {
    const auto* target = ctx.peers.find(member.name);
    if (target == nullptr || target->link != 0 || target->greeted != 0) continue;
    if (const auto i = searches_.find(target->key); i != searches_.end() && i->second.id != 0)
      found.push_back(target);
  }
  if (found.empty()) return;
  // If all relays were asked for the same few peers, the rate limit would leave none for the
  // others.
  const auto max_requests = std::max(min_asked, max_asked / found.size());
  for (const auto* target : found) {
    auto& running = searches_.at(target->key);
    running.links_asked = 0; // The peer is alive, so all links are asked again if this fails.
    if (ctx.now > running.responses_until) {
      // The update is unsolicited. If the peer has just come back, a direct link is coming up.
      const auto at =
          std::max(ctx.now + response_window, running.responses_until + 4 * response_window);
      running.next_question = std::min(running.next_question, at);
    } else if (running.requests >= max_requests) {
      continue;
    } else if (state.requests.try_consume(ctx.now)) {
      ++running.requests;
      ctx.out.emit(send{channel, pack_passage(packet_kind::ask_passage,
                                              {running.id, target->name, {}, errc::none, {}})});
    } else if (running.requests == 0) {
      running.wait.reset();
      const auto at = ctx.now + request_limit::burst / 2 * request_limit::interval;
      running.next_question = std::min(running.next_question, at);
    }
  }
}

bool relay_finder::on_response(const step_context& ctx, channel_id channel,
                               const passage_note& response) {
  auto* target = ctx.peers.find(response.node);
  if (target == nullptr || target->link != 0 || response.number == 0) return false;
  const auto running = searches_.find(target->key);
  if (running == searches_.end() || running->second.id != response.number) return false;
  if (response.ticket.empty()) {
    if (response.again_ms != 0) {
      auto& at = links_.at(channel).ask_at;
      at =
          std::min(at, ctx.now + millis{std::clamp<std::uint64_t>(response.again_ms, 250, 60'000)});
    }
    // The usual response is that the relay has no link either, which is not worth a report.
    if (response.code != errc::unreachable)
      on_attempt_failed(ctx, *target, ctx.peer_on(channel).name, response.code, response.message);
    return false;
  }
  auto& tickets = running->second.tickets;
  if (tickets.size() >= max_tickets) return false;
  tickets.push_back({response.ticket, channel, ctx.now});
  const auto& relay = ctx.links.at(channel);
  if (!relay.reached.empty()) {
    use_ticket(ctx, *target);
    return false;
  }
  // The relay may be behind a NAT, and each attempt to dial such a node takes a second. So the
  // addresses of all relays are checked in parallel, and the first one that works is used.
  return relay.verify == 0 && relay.verify_failed == 0;
}

void relay_finder::on_address_verified(const step_context& ctx, channel_id channel) {
  for (const auto& [key, running] : searches_) {
    const bool has_ticket = std::any_of(running.tickets.begin(), running.tickets.end(),
                                        [&](const ticket& x) { return x.relay == channel; });
    if (auto* target = ctx.peers.find(key); has_ticket && target != nullptr)
      use_ticket(ctx, *target);
  }
}

/// Dials through the relay that is most likely to be reachable. The other tickets are kept.
void relay_finder::use_ticket(const step_context& ctx, peer& target) {
  const auto running = searches_.find(target.key);
  if (running == searches_.end() || target.has_a_way()) return;
  auto& tickets = running->second.tickets;
  std::erase_if(tickets, [&](const ticket& x) {
    return x.received + ticket_lifetime <= ctx.now || !dial_address(ctx, x.relay);
  });
  if (tickets.empty() || !ctx.dials.throttle.allows_relay(target, ctx.now)) return;
  const auto risk = [&](const ticket& x) {
    const auto& relay = ctx.links.at(x.relay);
    return std::pair{relay.reached.empty(), relay.reached.empty() && relay.verify_failed != 0};
  };
  const auto best =
      std::min_element(tickets.begin(), tickets.end(),
                       [&](const ticket& a, const ticket& b) { return risk(a) < risk(b); });
  const auto where = dial_address(ctx, best->relay).value_or(address{});
  const auto& via = ctx.peer_on(best->relay).name;
  target.passage = ++ctx.dials.last_id;
  ctx.dials.running.emplace(target.passage, attempt{target.key, where, ctx.now,
                                                    peer_book::class_of(target, ctx.now), via});
  ++ctx.stats.dials;
  ctx.out.emit(dial{target.passage, where, std::move(best->secret), via});
  tickets.erase(best);
}

void relay_finder::on_attempt_failed(const step_context& ctx, peer& target, const std::string& via,
                                     errc code, const std::string& reason) {
  use_ticket(ctx, target);
  ctx.report({target.name, "through " + printable(via, 64), code, reason});
}

// -- the relay ----------------------------------------------------------------

std::optional<channel_id> relay_finder::on_request(const step_context& ctx, channel_id channel,
                                                   const passage_note& request) {
  const auto reject = [&](errc code, const char* why, std::uint64_t again_ms = 0) {
    const passage_note response{request.number, request.node,          {},
                                code,           ctx.config.node + why, again_ms};
    ctx.out.emit(send{channel, pack_passage(packet_kind::passage, response)});
    return std::nullopt;
  };
  if (!ctx.config.passages)
    return reject(errc::limit_reached, " does not relay links (passages = no)");
  const auto* target = ctx.peers.find(request.node);
  if (target == nullptr || target->link == 0 || target->link == channel)
    return reject(errc::unreachable, " has no link to it");
  if (!target->via.empty() || !ctx.peer_on(channel).via.empty())
    return reject(errc::unreachable, " does not have direct links to both nodes");
  // The target may have just restarted. Its direct link would then replace the relayed one at once.
  if (const auto left = target->up_since + ctx.config.times.relay_after - ctx.now; left > millis{0})
    return reject(errc::unreachable, " cannot relay yet: its own link to that node is too new",
                  static_cast<std::uint64_t>(left.count()));
  if (ctx.now - ctx.liveness.last_activity(target->link)
      > ctx.liveness.timeout(target->link) * 3 / 5)
    return reject(errc::unreachable, " has not heard from it for a while", ask_again_ms);
  auto& far_end = links_.at(target->link);
  if (const auto& far_link = ctx.links.at(target->link);
      far_link.reached.empty() && !far_end.peer_relays) {
    // The target ignores `come`, so we must dial it. Its advertised address is used
    // only after it has responded there: otherwise any member could make us dial any address.
    reject(errc::unreachable, " is checking its address", ask_again_ms);
    return far_link.verify == 0 ? std::optional{target->link} : std::nullopt;
  }
  // Our own link to the target may have just failed without our knowing. Without the ping, the
  // requester would lose a second on each such relay.
  const bool is_pinged = !far_end.waiting.empty() && ctx.now - far_end.last_ping < ping_retry;
  far_end.waiting[channel] = request.number;
  if (ctx.now - far_end.last_pong < request_limit::interval) {
    grant_waiting(ctx, target->link, far_end);
  } else if (!is_pinged) {
    far_end.last_ping = ctx.now;
    ctx.out.emit(send{target->link, pack_number(packet_kind::ping, relay_nonce)});
  }
  return std::nullopt;
}

void relay_finder::on_pong(const step_context& ctx, channel_id channel) {
  auto& state = links_.at(channel);
  state.last_pong = ctx.now;
  grant_waiting(ctx, channel, state);
}

void relay_finder::grant_waiting(const step_context& ctx, channel_id far_end, link_state& state) {
  for (const auto& [requester, id] : std::exchange(state.waiting, {}))
    if (ctx.links.contains(requester))
      ctx.out.emit(open_passage{id, requester, ctx.peer_on(requester).name,
                                ctx.peer_on(far_end).name, ctx.links.at(far_end).reached});
}

// -- the far end --------------------------------------------------------------

/// Connects only to an address where the relay has responded before, and only within the rate
/// limit. Otherwise a peer could make us dial any address any number of times.
void relay_finder::on_come(const step_context& ctx, channel_id channel, const passage_note& note) {
  auto where = ctx.links.at(channel).reached;
  // If both ends dialed at once, neither may count as the one that dialed this link.
  if (where.empty())
    for (const auto& place : ctx.peer_on(channel).places)
      if (place.reached && is_numeric(place.where.host)) where = place.where;
  if (ctx.config.passages && !note.ticket.empty() && !where.empty()
      && links_.at(channel).requests.try_consume(ctx.now))
    ctx.out.emit(fetch_passage{std::move(where), note.ticket});
  else
    ++ctx.stats.dropped_unknown;
}

void relay_finder::on_ping(const step_context& ctx, channel_id channel, std::uint64_t nonce) {
  if (nonce != relay_nonce) return;
  links_.at(channel).relaying_until = ctx.now + ticket_lifetime + ctx.config.times.handshake;
}

channel_id relay_finder::find_active_relay(const step_context& ctx, std::string_view host) const {
  // This is how a socket that listens on [::] reports an IPv4 peer.
  constexpr std::string_view mapped_ipv4 = "::ffff:";
  if (host.starts_with(mapped_ipv4)) host.remove_prefix(mapped_ipv4.size());
  for (const auto& [channel, state] : links_) {
    if (state.relaying_until <= ctx.now) continue;
    if (const auto where = dial_address(ctx, channel); where && where->host == host) return channel;
  }
  return 0;
}

} // namespace rollcall::cluster::mesh
