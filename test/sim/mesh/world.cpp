// Implements world.hpp. This file has no tests.
#include "test/sim/mesh/world.hpp"

#include <algorithm>

namespace rollcall::cluster::mesh::test {

namespace {

constexpr millis no_answer{2000}; // duration of a dial to an address that drops packets
constexpr millis no_word{5000};   // and to one that accepts connections and sends nothing
constexpr millis syn_retry{1000}; // the kernel repeats the first packet of a connection

// Besides these threads, each dial of a node has its own.
constexpr std::int64_t gate_thread = -1;
constexpr std::int64_t network_thread = -2;
constexpr std::int64_t shard_thread = -3;

template <class... Fs>
struct overloaded : Fs... {
  using Fs::operator()...;
};
template <class... Fs>
overloaded(Fs...) -> overloaded<Fs...>;

} // namespace

life& world::start(const std::string& name, std::size_t place,
                   const std::vector<std::size_t>& seeds,
                   const std::function<void(options&)>& change) {
  auto& x = lives_.emplace_back();
  x.place = place;
  x.config.cluster = "test";
  x.config.node = name;
  x.config.inc = {static_cast<std::uint64_t>(now.count()), ++last_inc_};
  x.config.address = to_string(address_of(place));
  x.config.seed = random_.next();
  for (auto seed : seeds) x.config.seeds.push_back(address_of(seed));
  if (change) change(x.config);
  x.machine = std::make_unique<membership>(x.config, now);
  x.ticks_at = x.machine->next_tick();
  tick_of(x, x.ticks_at);
  return x;
}

/// Delivers a tick at that time, unless the machine has asked for an earlier one since.
void world::tick_of(life& x, millis when) {
  at(std::max(when, now), [this, &x, when] {
    deliver(x, [this, &x, when] {
      if (!x.alive || x.ticks_at != when) return;
      x.ticks_at = millis::max();
      ++x.ticks;
      step(x, tick{});
    });
  });
}

void world::step(life& x, const event& e) {
  if (!x.alive) return;
  std::visit(overloaded{
                 [&](const dial_done& d) { x.dialing.erase(d.dial); },
                 [&](const dial_failed& d) { x.dialing.erase(d.dial); },
                 [&](const dial_self& d) { x.dialing.erase(d.dial); },
                 [](const auto&) {},
             },
             e);
  const auto todo = x.machine->step(e, now);
  if (observer != nullptr) observer(*x.machine, todo);
  carry_out(x, todo);
  check(x);
  if (x.machine->ended() || x.machine->next_tick() >= x.ticks_at) return;
  x.ticks_at = x.machine->next_tick();
  tick_of(x, x.ticks_at);
}

void world::carry_out(life& x, const actions& todo) {
  for (const auto& one : todo)
    std::visit(overloaded{
                   [&](const dial& a) { dial_out(x, a); },
                   [&](const look_up& a) { resolve(x, a); },
                   [&](const verify& a) { look_at(x, a); },
                   [&](const resolved& a) { x.resolutions.push_back(a.message); },
                   [&](const name_lost& a) { x.lost_names.push_back(a.message); },
                   [&](const send& a) { packet(x, a.to, a.bytes); },
                   [&](const forget& a) { give_up(x, a.channel); },
                   [&](const up& a) {
                     tell(x, "has a link to " + a.node + (a.via.empty() ? "" : " via " + a.via));
                     if (!x.links.emplace(a.node, a.channel).second)
                       broken = "two links to " + a.node;
                     if (!a.via.empty()) x.via[a.node] = a.via;
                     if (const auto lost = x.lost_at.extract(a.node))
                       x.gaps[a.node] = std::max(x.gaps[a.node], now - lost.mapped());
                     else if (x.cpu)
                       x.unheard.insert(a.node);
                     if (x.cpu) send_first_frame(x, a.channel);
                     check_via(x, a);
                   },
                   [&](const down& a) {
                     tell(x, "has no link to " + a.node + " any more: " + a.reason);
                     const auto i = x.links.find(a.node);
                     if (i == x.links.end() || i->second != a.channel)
                       broken = "a link to " + a.node + " ends that did not exist";
                     else
                       x.links.erase(i);
                     x.via.erase(a.node);
                     if (x.unheard.erase(a.node) == 0) x.lost_at[a.node] = now;
                     x.downs.push_back(a.reason);
                     close_after(x, a);
                   },
                   [&](const open_passage& a) { open(x, a); },
                   [&](const fetch_passage& a) { fetch(x, a); },
                   [&](const refused& a) {
                     tell(x, "gets no link to " + a.node + " at " + a.address + ": " + a.message);
                     x.refusals.push_back(a);
                   },
                   [&](const warning& a) { x.warnings.push_back(a.message); },
                   [&](const fatal& a) { x.end = a; },
               },
               one);
}

void world::tell(const life& x, const std::string& what) const {
  if (story != nullptr) *story << now.count() << " ms: " << x.config.node << " " << what << "\n";
}

void world::tell_passage(const life& x, channel_id to, std::string_view bytes) const {
  const auto packet = open_packet(bytes);
  if (story == nullptr
      || (packet.kind != packet_kind::ask_passage && packet.kind != packet_kind::passage))
    return;
  const auto note = read_passage(packet.body);
  const std::string other{x.machine->node_of(to)};
  if (packet.kind == packet_kind::ask_passage)
    tell(x, "asks " + other + " for a passage to " + note->node);
  else if (note->ticket.empty())
    tell(x, "refuses " + other + " a passage to " + note->node + ": " + note->message);
}

void world::check(const life& x) {
  if (x.machine->links() != x.links.size())
    broken = "the links differ from those that were reported";
  for (const auto& [name, channel] : x.links) {
    if (x.machine->link_to(name) != channel)
      broken = "the link to " + name + " has another channel";
    if (x.machine->node_of(channel) != name)
      broken = "the channel of " + name + " belongs to another node";
    if (name == x.config.node) broken = "a link to ourselves";
  }
}

void world::check_via(const life& x, const up& a) {
  for (const connection& c : connections_of_[&x])
    for (std::size_t end : {0u, 1u})
      if (c.ends[end] == &x && c.ids[end] == a.channel
          && (c.via == nullptr ? std::string{} : c.via->config.node) != a.via)
        broken = "the link to " + a.node + " is said to pass through '" + a.via + "'";
}

void world::at(millis when, std::function<void()> f) {
  queue_.push({when, ++order_, std::move(f)});
}

void world::later(millis delay, std::function<void()> f) { at(now + delay, std::move(f)); }

void world::deliver(life& x, std::function<void()> f) {
  if (!x.alive) return;
  if (x.paused)
    x.held.push_back(std::move(f));
  else
    f();
}

void world::resume(life& x) {
  x.paused = false;
  auto held = std::exchange(x.held, {});
  for (auto& f : held) deliver(x, std::move(f));
}

life* world::listening(std::size_t place) {
  for (auto& x : lives_)
    if (x.alive && x.place == place && !x.machine->ended()) return &x;
  return nullptr;
}

life* world::answering(const life& from, std::size_t place) {
  auto* x = listening(place);
  const bool there =
      x != nullptr && closed.count(place) == 0 && !walled(from, *x) && !walled(*x, from);
  return there ? x : nullptr;
}

world::connection* world::between(const life& a, const life& b) {
  for (connection& c : connections_of_[&a])
    if (c.open && ((c.ends[0] == &a && c.ends[1] == &b) || (c.ends[0] == &b && c.ends[1] == &a)))
      return &c;
  return nullptr;
}

std::size_t world::place_of(const address& where) {
  const auto last = where.host.rfind('.');
  const auto third = where.host.rfind('.', last - 1);
  return 250 * std::stoul(where.host.substr(third + 1, last - third - 1))
         + std::stoul(where.host.substr(last + 1));
}

void world::resolve(life& x, const look_up& a) {
  ++x.look_ups;
  const auto found = names.find(a.name.host);
  looked_up answer{a.id, {}, "the name " + a.name.host + " cannot be resolved", !dead_resolver};
  if (!dead_resolver && found != names.end())
    for (auto place : found->second(x)) answer.addresses.push_back(address_of(place));
  later(dead_resolver ? millis{30'000} : look_up_takes,
        [this, &x, answer] { deliver(x, [this, &x, answer] { step(x, answer); }); });
}

void world::look_at(life& x, const verify& a) {
  const auto place = place_of(a.where);
  const auto* there = listening(place);
  verified answer{a.id, {}, "nobody is there"};
  if (answering(x, place) != nullptr && !there->paused) answer.node = there->config.node;
  later(answer.node.empty() ? no_answer : millis{30},
        [this, &x, answer] { deliver(x, [this, &x, answer] { step(x, answer); }); });
}

void world::dial_out(life& x, const dial& a) {
  ++x.dials;
  const auto place = place_of(a.where);
  ++x.dials_to[place];
  x.dialing[a.id] = place;
  auto routed = a;
  if (const auto balancer = balancers.find(place); a.ticket.empty() && balancer != balancers.end())
    if (const auto behind = balancer->second(x); !behind.empty())
      routed.where = address_of(behind[pick(behind.size())]);
  if (black.count(place) == 0) return connect_out(x, routed);
  later(syn_retry, [this, &x, a] { connect_out(x, a); });
}

void world::connect_out(life& x, const dial& a) {
  const auto place = place_of(a.where);
  auto fail = [this, &x, id = a.id](millis delay, bool is_accepted = false) {
    const dial_failed what{.dial = id, .reason = "nobody is there", .has_timed_out = is_accepted};
    later(delay, [this, &x, what] { deliver(x, [this, &x, what] { step(x, what); }); });
  };
  if (place == x.place) {
    later(millis{1},
          [this, &x, id = a.id] { deliver(x, [this, &x, id] { step(x, dial_self{id}); }); });
    return;
  }
  const auto& times = x.config.times;
  const auto connect_timeout = a.ticket.empty() ? times.connect : times.relay_connect;
  if (mute.count(place) != 0) return fail(no_word, true);
  if (black.count(place) != 0) return fail(no_answer - syn_retry);
  const auto* target = listening(place);
  if (target == nullptr) return fail(millis{1 + random_.up_to(20)});
  if (answering(x, place) == nullptr || target->paused) {
    if (closing_percent == 0 || random_.up_to(99) >= closing_percent)
      return fail(connect_timeout);
    return later(millis{1 + random_.up_to(20)}, [this, &x, id = a.id] {
      deliver(x, [this, &x, id] { step(x, dial_failed{id, "it closed it", errc::bad_tls}); });
    });
  }
  const auto connect = sites.tcp_connect(x.place, place);
  if (connect > connect_timeout) return fail(connect_timeout);
  // A relay gets only the ticket.
  const auto handshake =
      a.ticket.empty() ? sites.handshake(x.place, place) : sites.message(x.place, place);
  if (handshake > times.handshake) return fail(connect + times.handshake, true);
  if (a.ticket.empty()) dialing_.insert({&x, place});
  later(connect + handshake + millis{1 + random_.up_to(30)}, [this, &x, a] { connected(x, a); });
}

void world::connected(life& x, const dial& a) {
  const auto place = place_of(a.where);
  if (a.ticket.empty()) dialing_.erase({&x, place});
  if (!x.alive) return;
  auto* target = answering(x, place);
  if (target == nullptr) return end_dial(x, a.id, nullptr, "it has gone");
  if (!a.ticket.empty()) return pass(x, a.id, *target, a.ticket);
  if (auto failure = refusal ? refusal(x, *target) : std::nullopt) {
    failure->dial = a.id;
    return deliver(x, [this, &x, what = *failure] { step(x, what); });
  }
  shake_hands(x, a.id, *target, nullptr);
}

void world::slow_down(life& x, millis link_cost) {
  x.link_cost = link_cost;
  x.cpu = std::make_unique<processor>([this, &x](millis delay, std::function<void()> f) {
    later(delay, [this, &x, f = std::move(f)] { deliver(x, f); });
  });
}

void world::send_first_frame(life& x, channel_id channel) {
  x.cpu->run(shard_thread, {x.link_cost * 3 / 10,
                            [this, &x, channel] { packet(x, channel, pack(packet_kind::frame)); }});
}

/// The four steps of TLS alternate between the dialer and the gate of the target. Each takes a
/// quarter of the cost of a link. The network thread takes a fifth, roughly as in a profile of real
/// nodes, and the shard takes the rest.
struct world::slow_handshake {
  life& dialer;
  std::uint64_t dial;
  life& target;
  life* via;
  int steps_done = 0;
  bool has_ended = false;
};

void world::shake_hands(life& x, std::uint64_t id, life& target, life* via) {
  if (!x.cpu && !target.cpu) return admit(x, id, target, via);
  const auto shake = std::make_shared<slow_handshake>(slow_handshake{x, id, target, via});
  later(x.config.times.handshake, [this, &x, shake] {
    if (std::exchange(shake->has_ended, true)) return;
    const dial_failed failure{.dial = shake->dial, .reason = "it is slow", .has_timed_out = true};
    deliver(x, [this, &x, failure] { step(x, failure); });
  });
  take_handshake_step(shake);
}

void world::take_handshake_step(const std::shared_ptr<slow_handshake>& shake) {
  if (shake->has_ended) return;
  if (shake->steps_done == 4) {
    shake->has_ended = true;
    return admit(shake->dialer, shake->dial, shake->target, shake->via);
  }
  const bool is_dialer = shake->steps_done % 2 == 0;
  auto& x = is_dialer ? shake->dialer : shake->target;
  processor::job work{x.link_cost / 4, [this, shake] {
                        ++shake->steps_done;
                        take_handshake_step(shake);
                      }};
  if (!x.cpu) return work.done();
  if (is_dialer) return x.cpu->run(static_cast<std::int64_t>(shake->dial), std::move(work));
  // The gate finishes handshakes before it begins another, and skips callers that have hung up.
  if (shake->steps_done > 1) return x.cpu->run_next(gate_thread, std::move(work));
  work.is_dropped = [shake] { return shake->has_ended; };
  x.cpu->run(gate_thread, std::move(work));
}

winner world::winner_at(const life& end, const life& dialer, const life* via,
                        const connection& old) const {
  const auto& peer = old.ends[old.ends[0] == &end ? 1 : 0]->config.node;
  return pick_winner({.newer = {via != nullptr, &end == &dialer, now},
                      .older = {old.via != nullptr, &end == old.ends[0], old.since},
                      .has_link = end.links.contains(peer),
                      .has_smaller_name = end.config.node < peer},
                     end.config.times.silence, [&](millis timeout) {
                       return old.severed_at && now - *old.severed_at >= timeout;
                     });
}

/// The handshake of a dial is complete.
void world::admit(life& x, std::uint64_t id, life& target, life* via) {
  if (auto* old = between(x, target)) {
    const auto at_target = winner_at(target, x, via, *old);
    if (at_target == winner::older || winner_at(x, x, via, *old) == winner::older)
      return deliver(x, [this, &x, id] {
        step(x, dial_failed{id, "it has a better connection", errc::unreachable, true});
      });
    if (at_target == winner::undecided) // CAF keeps the older one.
      return end_dial(x, id, old->severed_at ? nullptr : old, "it keeps the old connection");
  }
  auto* c = &connect(x, target, via);
  if (via == nullptr && dialing_.count({&target, x.place}) != 0
      && random_.up_to(99) < collision_percent) {
    c->hole = true;
    later(millis{1000}, [this, c] { close(*c); });
  }
  end_dial(x, id, c, {});
}

void world::close_after(life& x, const down& a) {
  const auto loss = link_loss::of(a);
  if (loss.ends_relays) close_passages(x, a.node);
  for (auto& c : connections_)
    for (std::size_t end : {0u, 1u})
      if (c.ends[end] == &x && c.ids[end] == a.channel
          && loss.closes(x.config.times.silence, [&](millis) { return c.stalled; }))
        close(c);
}

/// Makes a connection. One that exists between the two is closed before: `from` hears of that at
/// once, and the other end soon.
world::connection& world::connect(life& from, life& to, life* via) {
  if (auto* old = between(from, to)) {
    const std::size_t end = old->ends[0] == &from ? 0 : 1;
    deliver(from, [this, &from, old, end] {
      old->dead_end[end] = true;
      step(from, channel_lost{old->ids[end], "replaced"});
    });
    close(*old);
  }
  tell(from, "connects to " + to.config.node + (via == nullptr ? "" : " via " + via->config.node));
  auto& c = connections_.emplace_back();
  c.ends[0] = &from;
  c.ends[1] = &to;
  c.ids[0] = ++last_channel_;
  c.ids[1] = ++last_channel_;
  connections_of_[&from].emplace_back(c);
  connections_of_[&to].emplace_back(c);
  c.via = via;
  c.since = now;
  stall_if_narrow(c);
  return c;
}

void world::drop_large_packets(std::size_t a, std::size_t b) {
  narrow_.insert(std::minmax(a, b));
  for (auto& c : connections_) stall_if_narrow(c);
}

void world::change_address(life& x, std::size_t new_place) {
  tell(x, "gets another address");
  black.insert(std::exchange(x.place, new_place));
  closed.insert(new_place);
  for (auto& c : connections_) {
    if (!c.open || (c.ends[0] != &x && c.ends[1] != &x && c.via != &x)) continue;
    c.hole = true;
    c.severed_at = now;
  }
}

void world::stall_if_narrow(connection& c) {
  if (c.via != nullptr || narrow_.count(std::minmax(c.ends[0]->place, c.ends[1]->place)) == 0) return;
  later(millis{200 + random_.up_to(800)}, [&c] { c.hole = c.stalled = true; });
}

void world::end_dial(life& x, std::uint64_t id, connection* c, const std::string& why) {
  // Reads the channel when the event is handled, since it may have changed until then.
  deliver(x, [this, &x, id, c, why] {
    if (c == nullptr) tell(x, "fails to connect: " + why);
    if (c != nullptr && c->open)
      step(x, dial_done{id, c->ids[c->ends[0] == &x ? 0 : 1]});
    else
      step(x, dial_failed{id, c != nullptr ? "lost at once" : why});
  });
}

void world::packet(life& from, channel_id channel, std::string bytes) {
  tell_passage(from, channel, bytes);
  const auto delayed = [this](millis& last, const life& sender, const life& receiver) {
    const auto far = sites.message(sender.place, receiver.place);
    return last = std::max(now + far + millis{1 + random_.up_to(40)}, last);
  };
  for (connection& c : connections_of_[&from]) {
    if (!c.open || c.hole) continue;
    for (std::size_t end : {0u, 1u}) {
      if (c.ends[end] != &from || c.ids[end] != channel) continue;
      if (c.via == nullptr) {
        at(delayed(c.last_arrival[end], from, *c.ends[1 - end]),
           [this, &c, end, bytes = std::move(bytes)] { arrive(c, end, bytes); });
        return;
      }
      const auto at_via = delayed(c.last_at_via[end], from, *c.via);
      at(at_via, [this, &c, end, &from, delayed, bytes = std::move(bytes)] {
        if (!c.open || walled(from, *c.via)) return;
        deliver(*c.via, [this, &c, end, delayed, bytes] {
          at(delayed(c.last_arrival[end], *c.via, *c.ends[1 - end]),
             [this, &c, end, bytes] { arrive(c, end, bytes); });
        });
      });
      return;
    }
  }
}

void world::arrive(connection& c, std::size_t end, const std::string& bytes) {
  auto* to = c.ends[1 - end];
  if (!c.open || walled(c.via == nullptr ? *c.ends[end] : *c.via, *to)) return;
  auto read = [this, &c, end, to, bytes] {
    if (c.dead_end[1 - end]) return;
    const auto x = open_packet(bytes);
    if (x.kind == packet_kind::frame) {
      if (to->machine->heard(c.ids[1 - end], now)) to->unheard.erase(c.ends[end]->config.node);
      return;
    }
    step(*to, received{c.ids[1 - end], x.kind, x.body,
                       c.via == nullptr ? std::string{} : c.via->config.node});
  };
  if (!to->cpu) return deliver(*to, std::move(read));
  const auto kind = open_packet(bytes).kind;
  const bool makes_link = kind == packet_kind::hello || kind == packet_kind::welcome;
  to->cpu->run(network_thread, {makes_link ? to->link_cost / 5 : millis{0}, std::move(read)});
}

void world::give_up(life& x, channel_id channel) {
  for (auto& c : connections_)
    for (std::size_t end : {0u, 1u})
      if (c.ends[end] == &x && c.ids[end] == channel) {
        c.ids[end] = ++last_channel_;
        if (c.stalled) close(c);
      }
}

// -- passages -------------------------------------------------------------------
//
// What the shells do for a link that a third node passes on, as membership.hpp describes it.

std::string world::new_secret(const ticket_holder& x) {
  auto secret = std::to_string(++last_ticket_);
  secret.resize(ticket_size, '.');
  holders_.emplace(secret, x);
  return secret;
}

std::optional<relay_ticket> world::use_ticket(const std::string& secret, const life& holder,
                                              life& at) {
  if (holders_.contains(secret) && holders_.at(secret).go_between->place != at.place)
    broken = "a ticket of another relay is used at " + at.config.node;
  auto used = at.tickets.redeem(secret, now);
  if (!used) return {};
  if (used->waiting == 0) at.tickets.release(used->asker); // `full_percent` stands for a busy relay.
  if (holders_.at(secret).holder != &holder)
    broken = "a ticket is used by " + holder.config.node + " at " + at.config.node;
  holders_.erase(secret);
  return used;
}

void world::open(life& c, const open_passage& a) {
  for (const auto& end : {a.asker, a.node})
    if (c.links.count(end) == 0 || c.via.count(end) != 0)
      broken = "a passage through " + c.config.node + ", which has no direct link with " + end;
  tell(c, "opens a passage of " + a.asker + " to " + a.node);
  passage_note answer{a.number, a.node, {}, errc::none, {}};
  life* asker = nullptr;
  for (auto& x : connections_)
    for (std::size_t end : {0u, 1u})
      if (x.ends[end] == &c && x.ids[end] == a.to_asker) asker = x.ends[1 - end];
  if (asker == nullptr) return;
  const auto secret = new_secret({&c, asker});
  if (random_.up_to(99) < full_percent || c.tickets.issue({secret, a.asker, a.node, a.where}, now)) {
    answer.code = errc::limit_reached;
    answer.message = "no room";
    answer.again_ms = ticket_limits::ask_again_ms;
  } else {
    answer.ticket = secret;
  }
  packet(c, a.to_asker, pack_passage(packet_kind::passage, answer));
}

/// The asker has connected to the go-between `c`.
void world::pass(life& asker, std::uint64_t id, life& c, const std::string& name) {
  auto x = use_ticket(name, asker, c);
  if (!x) return end_dial(asker, id, nullptr, "the ticket is not valid");
  const auto passage_patience = c.config.times.relay_connect;
  if (!x->where.empty()) {
    const auto connect = sites.tcp_connect(c.place, place_of(x->where));
    auto* far = connect > passage_patience ? nullptr : answering(c, place_of(x->where));
    later(far == nullptr ? passage_patience : connect + millis{1 + random_.up_to(30)},
          [this, &asker, id, &c, far] { shake_hands_through(asker, id, c, far); });
    return;
  }
  const auto link = c.links.find(x->node);
  if (link == c.links.end()) return end_dial(asker, id, nullptr, "the far end has gone");
  ticket_holder second{&c, nullptr, &asker};
  for (auto& one : connections_)
    for (std::size_t end : {0u, 1u})
      if (one.ends[end] == &c && one.ids[end] == link->second) second.holder = one.ends[1 - end];
  const auto come = new_secret(second);
  c.tickets.issue_second(*x, come, id, now + passage_patience);
  packet(c, link->second,
         pack_passage(packet_kind::come, {0, asker.config.node, come, errc::none, {}}));
  later(passage_patience, [this, &asker, id, come] {
    if (holders_.erase(come) != 0) end_dial(asker, id, nullptr, "the far end did not come");
  });
}

/// The far end connects to the go-between.
void world::fetch(life& x, const fetch_passage& a) {
  const auto connect = sites.tcp_connect(x.place, place_of(a.where));
  const auto greeting = sites.message(x.place, place_of(a.where));
  later(connect + greeting + millis{1 + random_.up_to(30)}, [this, &x, a] {
    auto* c = answering(x, place_of(a.where));
    if (!x.alive || c == nullptr || c->paused || !holders_.contains(a.ticket)) return;
    auto& asker = *holders_.at(a.ticket).waits;
    if (const auto used = use_ticket(a.ticket, x, *c))
      shake_hands_through(asker, used->waiting, *c, &x);
  });
}

void world::shake_hands_through(life& asker, std::uint64_t id, life& c, life* far) {
  auto time = sites.handshake(asker.place, c.place);
  if (far != nullptr) time += sites.handshake(c.place, far->place);
  if (far == nullptr || time == millis{0}) return join(asker, id, c, far);
  const auto timeout = asker.config.times.handshake;
  later(std::min(time, timeout),
        [this, &asker, id, &c, end = time > timeout ? nullptr : far] { join(asker, id, c, end); });
}

void world::join(life& asker, std::uint64_t id, life& c, life* far) {
  if (!asker.alive) return;
  const auto ends_here = [&](const life& x) { return x.alive && !walled(x, c) && !walled(c, x); };
  if (far == nullptr || far == &asker || !c.alive || !ends_here(*far) || !ends_here(asker))
    return end_dial(asker, id, nullptr, "the go-between does not reach it");
  shake_hands(asker, id, *far, &c);
}

/// A link of the go-between has ended, and with it all that it passes on for that node.
void world::close_passages(life& c, const std::string& end) {
  c.tickets.revoke(end);
  for (auto& x : connections_)
    if (x.via == &c && (x.ends[0]->config.node == end || x.ends[1]->config.node == end)) close(x);
}

void world::close(connection& c) {
  if (!c.open) return;
  c.open = false;
  for (std::size_t end : {0u, 1u}) {
    auto* x = c.ends[end];
    // Word of the end does not pass a wall either; then the link falls silent.
    if (c.via != nullptr && walled(*c.via, *x)) continue;
    later(millis{random_.up_to(200)}, [this, &c, end, x] {
      deliver(*x, [this, &c, end, x] {
        c.dead_end[end] = true;
        step(*x, channel_lost{c.ids[end], "connection lost"});
      });
    });
  }
}

void world::kill(life& x) {
  x.alive = false;
  for (auto& c : connections_)
    if (c.ends[0] == &x || c.ends[1] == &x || c.via == &x) close(c);
}

void world::power_off(life& x) {
  x.alive = false;
  for (auto& c : connections_)
    if (c.ends[0] == &x || c.ends[1] == &x || c.via == &x) c.hole = true;
}

void world::leave(life& x) {
  step(x, mesh::leave{});
  later(millis{100}, [this, &x] {
    if (x.alive) kill(x);
  });
}

void world::break_connections(unsigned percent) {
  for (auto& c : connections_)
    if (random_.up_to(99) < percent) close(c);
}

void world::close_cut_connections() {
  for (auto& c : connections_)
    if (walled(*c.ends[0], *c.ends[1])) close(c);
}

void world::run(millis time) {
  const auto end = now + time;
  while (!queue_.empty() && queue_.top().at <= end && broken.empty()) {
    auto next = queue_.top();
    queue_.pop();
    now = std::max(now, next.at);
    next.what();
  }
  now = end;
}

bool world::run_until(const std::function<bool()>& done, millis most) {
  const auto end = now + most;
  while (broken.empty() && !done()) {
    if (now >= end) return false;
    run(millis{50});
  }
  return broken.empty();
}

void world::later_loss(life& x, channel_id channel) {
  later(millis{100}, [this, &x, channel] {
    deliver(x, [this, &x, channel] { step(x, channel_lost{channel, "gone"}); });
  });
}

std::vector<life*> world::all() {
  std::vector<life*> result;
  for (auto& x : lives_) result.push_back(&x);
  return result;
}

std::vector<life*> world::living() {
  std::vector<life*> result;
  for (auto& x : lives_)
    if (x.alive && !x.machine->ended()) result.push_back(&x);
  return result;
}

bool world::full_mesh() {
  const auto all = living();
  for (auto* x : all) {
    if (x->links.size() != all.size() - 1) return false;
    for (auto* y : all) {
      if (x == y) continue;
      const auto i = x->links.find(y->config.node);
      const auto* c = between(*x, *y);
      if (i == x->links.end() || c == nullptr || c->hole) return false;
      if (c->ids[c->ends[0] == x ? 0 : 1] != i->second) return false;
    }
  }
  return true;
}

std::string world::describe() {
  std::string result;
  for (auto& x : lives_) {
    if (!x.alive) continue;
    result += x.config.node + " at " + x.config.address
              + (x.machine->ended() ? " has ended\n" : " sees\n");
    for (const auto& p : x.machine->peers())
      result += "    " + p.name + " at " + p.address + " " + std::string{to_string(p.state)} + " "
                + (p.via.empty() ? "" : "via " + p.via + " ") + p.reason + " " + p.warning + "\n";
  }
  return result;
}

} // namespace rollcall::cluster::mesh::test
