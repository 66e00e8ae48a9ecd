#include "gateway/peers/lease_desk.hpp"

#include "base/text.hpp"
#include "gateway/auth/claims.hpp"
#include "gateway/auth/missing_permission.hpp"
#include "json/ignored_member.hpp"
#include "json/read.hpp"
#include "json/to_meta.hpp"
#include "json/writer.hpp"

#include <algorithm>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

namespace rollcall::gateway {

namespace json = boost::json;

namespace {

constexpr millis max_ttl{std::chrono::hours{24}};
constexpr millis round_time{500};
/// A gateway that stops has time for many attempts.
constexpr millis handover_check_interval{20};
/// Longer than a new gateway waits for the others, and than a crashed one stays listed.
constexpr std::chrono::seconds search_timeout{7};
/// The numbers of two searches differ by this, which is more than a search has rounds.
constexpr std::uint64_t rounds_per_search = 1024;
/// The status of the response to `locate`, which no client gets.
constexpr unsigned lease_located = 300;

constexpr std::string_view lease_will_be_lost =
    "the gateway is stopping, and no other gateway has taken over the lease: renew it every "
    "second, and create a new one when you get status 404";

struct lease_fields {
  std::optional<std::string> key;
  std::optional<meta> data;
  std::optional<millis> ttl;
  std::string warning;
};

std::optional<millis> ttl_of(const json::value& x) {
  if (!x.is_string()) return std::nullopt;
  const auto ttl = parse_duration({x.get_string().data(), x.get_string().size()});
  return ttl && *ttl >= min_lease_ttl && *ttl <= max_ttl ? ttl : std::nullopt;
}

std::variant<lease_fields, http_reply> read_lease_fields(std::string_view body) {
  const auto read = read_json(body.empty() ? "{}" : body, max_frame_depth);
  if (const auto* why = std::get_if<std::string>(&read))
    return error_reply(400, "bad_json", "the request body must be a JSON object: " + *why);
  const auto* all = std::get<json::value>(read).if_object();
  if (all == nullptr) return error_reply(400, "bad_json", "the request body must be a JSON object");
  lease_fields result;
  if (const auto* x = all->if_contains("key")) {
    if (!x->is_string())
      return error_reply(400, "bad_key", "key must be a string of 1 to 1024 bytes");
    result.key = std::string(x->get_string().data(), x->get_string().size());
  }
  if (const auto* x = all->if_contains("meta")) {
    auto data = to_meta(*x);
    if (const auto* why = std::get_if<std::string>(&data))
      return error_reply(400, "bad_meta", *why);
    result.data = std::get<meta>(std::move(data));
  }
  if (const auto* x = all->if_contains("ttl")) {
    result.ttl = ttl_of(*x);
    if (!result.ttl)
      return error_reply(400, "bad_ttl",
                         R"(ttl must be a duration from 100ms to 24h, such as "10s")");
  }
  static constexpr std::string_view known[] = {"key", "meta", "ttl"};
  result.warning = ignored_member(*all, known);
  return result;
}

/// Returns the meta with the claims of `meta_claims`. The backend may set those fields itself.
meta lease_meta(const meta& given, const gateway_options& options, const grant& rights) {
  return is_backend(rights) ? given : with_claims(given, options.meta_claims, rights);
}

/// Returns the body of a request with another meta. Requires a JSON object.
std::string with_lease_meta(std::string_view body, const meta& data) {
  // Of two fields with one name, the last one counts.
  return std::string{body.substr(0, body.rfind('}'))} + R"(,"meta":)" + data.to_json() + "}";
}

http_reply no_such_lease() {
  return error_reply(404, "no_such_lease",
                     "the lease has expired, was deleted, or was lost when its gateway stopped: to "
                     "stay present, create a new one with POST /api/topics/{topic}/presences");
}

http_reply tracker_error(const tracker_answer& x) {
  switch (x.code) {
  case errc::no_such_lease:
    return no_such_lease();
  case errc::limit_reached:
    return error_reply(429, x.error, "the tracker is full: raise its limits, or try again later");
  case errc::too_large:
    return error_reply(413, x.error, "the meta is larger than max_meta_bytes: send less");
  case errc::bad_topic:
    return error_reply(400, x.error, "the topic must have 1 to max_topic_bytes bytes");
  case errc::bad_key:
    return error_reply(400, x.error, "the key must have 1 to max_key_bytes bytes");
  case errc::bad_meta:
  case errc::bad_lease:
    return error_reply(400, x.error, "the tracker cannot store this meta or ttl: check both");
  default:
    return error_reply(503, x.error, "the tracker cannot take the request now: try again");
  }
}

/// Returns the body of a response about a lease. Empty values are left out.
std::string lease_body(const std::string& name, bool renewed, const std::string& ref,
                       const std::string& warning) {
  json_writer out;
  out.open('{').member("lease", name);
  if (renewed) out.member("renewed", 1);
  if (!ref.empty()) out.member("ref", ref);
  if (!warning.empty()) out.member("warning", warning);
  return out.close('}').take();
}

/// Reads the JSON object that another gateway has sent. Missing fields are empty.
class peer_fields {
public:
  explicit peer_fields(std::string_view text) {
    auto read = read_json(text, max_frame_depth + 1);
    if (auto* x = std::get_if<json::value>(&read); x != nullptr && x->is_object())
      all_ = std::move(x->get_object());
  }
  const json::value& operator[](const char* name) const {
    const auto* x = all_.if_contains(name);
    return x == nullptr ? missing_ : *x;
  }
  static std::string text(const json::value& x) {
    return x.is_string() ? std::string{x.get_string().data(), x.get_string().size()} : "";
  }
  std::uint64_t number(const char* name) const {
    const auto* x = (*this)[name].if_int64();
    return x == nullptr || *x < 0 ? 0 : static_cast<std::uint64_t>(*x);
  }
  millis duration(const char* name) const {
    const auto* x = (*this)[name].if_int64();
    return std::clamp<millis>(millis{x == nullptr ? 0 : *x}, min_lease_ttl, max_ttl);
  }

private:
  json::object all_;
  json::value missing_;
};

} // namespace

// -- leases of this gateway --------------------------------------------------------------

lease_desk::record& lease_desk::remember(const std::string& name, millis time_left) {
  const auto [at, is_new] = records_.try_emplace(name, context_.timers);
  auto& x = at->second;
  if (is_new) x.created = context_.env.now();
  x.expiry.set(context_.env.now() + time_left, [this, name] { on_expiry(std::string{name}); });
  return x;
}

void lease_desk::on_expiry(const std::string& name) {
  if (!records_.at(name).passed_on) return end(name);
  if (!overlaps_.contains(name)) return forget(name);
  remember(name, round_time); // Without its record, `serve` would take the overlap for the lease.
}

void lease_desk::forget(const std::string& name) {
  handovers_.erase(name);
  if (const auto x = records_.extract(name)) user_leases_.erase({x.mapped().key, name});
}

void lease_desk::end(const std::string& name) {
  const auto found = records_.find(name);
  if (found == records_.end()) return;
  const msg::lease_ended notice{name, found->second.generation};
  for (const auto& gateway : found->second.came_through)
    if (others_.is_linked(gateway)) msg::send(context_, gateway, notice);
  if (const auto moving = handovers_.find(name);
      moving != handovers_.end() && moving->second.untrack)
    untrack(*moving->second.untrack);
  for (auto [i, last] = overlaps_.equal_range(name); i != last;) successors_.finish((i++)->second);
  forget(name);
}

void lease_desk::untrack(const lease& which) {
  context_.env.presences().untrack_lease(which, [](const tracker_answer&) {});
}

std::vector<std::string> lease_desk::leases_of(const std::string& key) const {
  std::vector<std::string> names;
  for (auto x = user_leases_.lower_bound({key, {}}); x != user_leases_.end() && x->first == key;
       ++x)
    names.push_back(x->second);
  return names;
}

void lease_desk::end_leases_of(const std::string& key, const std::string& topic, instant before) {
  for (auto [x, last] = creations_.equal_range(key); x != last; ++x)
    if (x->second.began <= before && (topic.empty() || x->second.topic == topic))
      x->second.cancelled = true;
  for (const auto& name : leases_of(key)) {
    const auto& x = records_.at(name);
    if (x.created > before || (!topic.empty() && x.topic != topic)) continue;
    if (x.local) untrack(*x.local);
    end(name);
  }
}

void lease_desk::create(const std::string& topic, std::string_view body, const grant& rights,
                        const respond& to) {
  auto read = read_lease_fields(body);
  if (auto* wrong = std::get_if<http_reply>(&read)) return to(*wrong);
  const auto& x = std::get<lease_fields>(read);
  const auto key = x.key ? *x.key : rights.subject ? *rights.subject : context_.env.random_hex(16);
  if (auto denied = missing_permission(rights, {access_to::track, topic, key})) return to(*denied);
  if (!x.ttl) return to(error_reply(400, "bad_ttl", R"(ttl is missing: give one, such as "10s")"));
  if (context_.stopping)
    return to(error_reply(503, "shutting_down", "the gateway is stopping: try again"));
  const auto data = lease_meta(x.data.value_or(meta{}), context_.options, rights);
  const bool of_user = rights.subject && !is_backend(rights);
  if (const auto share = context_.options.client.max_channels;
      of_user && leases_of(key).size() + creations_.count(key) >= share) {
    ++context_.count.refused_channels;
    return to(error_reply(429, "limit_reached",
                          "a user may have at most " + std::to_string(share)
                              + " leases on a gateway (--max-channels): delete one first"));
  }
  const auto pending =
      of_user ? creations_.emplace(key, creation{topic, context_.env.now()}) : creations_.end();
  context_.env.presences().track_lease(
      topic, key, data, *x.ttl,
      [this, to, topic, key, data, of_user, pending, ttl = *x.ttl,
       warning = x.warning](const lease& which, const tracker_answer& a) {
        const bool cancelled = of_user && creations_.extract(pending).mapped().cancelled;
        if (!a.error.empty()) return to(tracker_error(a));
        if (cancelled) {
          untrack(which);
          return to(error_reply(403, "unauthorized", recent_removals::denial));
        }
        if (context_.stopping) { // too late to hand it over
          untrack(which);
          return to(error_reply(503, "shutting_down", "the gateway is stopping: try again"));
        }
        ++context_.count.leases;
        auto& made = remember(to_string(which), ttl);
        made.local = which;
        made.topic = topic;
        made.key = key;
        made.meta = data;
        made.ttl = ttl;
        made.of_user = of_user;
        if (of_user) user_leases_.emplace(key, to_string(which));
        to({201, lease_body(to_string(which), false, a.ref, warning)});
      });
}

// A lease without a record may still be in the tracker: the application can create leases, too.
void lease_desk::serve(const request& r, const local_result& done) {
  const auto known = records_.find(r.name);
  if (known != records_.end() && !known->second.local) return;
  const auto which = known != records_.end() ? known->second.local : parse_lease(r.name);
  if (!which) return done(std::nullopt);
  auto& tracker = context_.env.presences();
  tracker.find_lease(*which, [this, &tracker, r, which = *which, done](const presence& x,
                                                                       const tracker_answer& a) {
    if (a.code == errc::no_such_lease) return done(std::nullopt);
    if (!a.error.empty()) return; // the tracker is restarting: the next round asks again
    if (!decide(r.rights, {access_to::use_lease, x.topic, x.key})) return done(no_such_lease());
    if (const auto now = records_.find(r.name); now != records_.end() && !now->second.local) return;
    if (r.remove) { // a token that may not create a presence may still remove it
      end(r.name);
      return tracker.untrack_lease(which, [done, name = r.name](const tracker_answer& out) {
        done(out.error.empty() ? http_reply{200, lease_body(name, false, {}, {})}
                               : tracker_error(out));
      });
    }
    if (auto denied = missing_permission(r.rights, {access_to::track, x.topic, x.key}))
      return done(*denied);
    if (r.only_locate) {
      json_writer out;
      out.open('{').member("topic", x.topic).member("key", x.key).close('}');
      return done(http_reply{lease_located, out.take()});
    }
    auto read = read_lease_fields(r.body);
    if (auto* wrong = std::get_if<http_reply>(&read)) return done(*wrong);
    auto& wanted = std::get<lease_fields>(read);
    if (context_.stopping) // `hand_over` has left the lease here
      wanted.warning.append(wanted.warning.empty() ? "" : "; ").append(lease_will_be_lost);
    if (wanted.key && *wanted.key != x.key)
      return done(error_reply(
          400, "bad_key", "the key of a lease cannot change: delete it, and create another one"));
    if (!wanted.data)
      return renew(r, which, wanted.ttl, lease_body(r.name, true, {}, wanted.warning), done);
    tracker.update_lease(
        which, *wanted.data, [this, r, which, wanted, done](const tracker_answer& updated) {
          if (!updated.error.empty()) return done(tracker_error(updated));
          if (const auto now = records_.find(r.name); now != records_.end())
            now->second.meta = wanted.data.value_or(meta{});
          renew(r, which, wanted.ttl, lease_body(r.name, true, updated.ref, wanted.warning), done);
        });
  });
}

void lease_desk::renew(const request& r, const lease& which, std::optional<millis> ttl,
                       std::string body, const local_result& done) {
  if (const auto known = records_.find(r.name); known != records_.end()) {
    if (!known->second.local) return; // it was handed over meanwhile
    if (known->second.adopted && !ttl) ttl = known->second.ttl;
    known->second.ttl = ttl.value_or(known->second.ttl);
    remember(r.name, known->second.ttl);
    if (known->second.generation != 0) claim(r.name, known->second.generation);
  }
  context_.env.presences().renew_lease(
      which, ttl, [done, body = std::move(body)](const tracker_answer& a) {
        done(a.error.empty() ? http_reply{200, body} : tracker_error(a));
      });
}

// -- the search for a lease ----------------------------------------------------------------

void lease_desk::change(const std::string& name, bool remove, std::string_view body,
                        const grant& rights, respond to) {
  begin_search({name, remove, std::string{remove ? "" : body}, rights}, std::move(to));
}

void lease_desk::locate(const std::string& name, std::string_view body, const grant& rights,
                        respond to,
                        std::function<void(const std::string&, const std::string&)> found) {
  begin_search({name, false, std::string{body}, rights, true},
               [to = std::move(to), found = std::move(found)](const http_reply& x) {
                 if (x.status != lease_located) return to(x);
                 const peer_fields in{x.body};
                 found(peer_fields::text(in["topic"]), peer_fields::text(in["key"]));
               });
}

void lease_desk::begin_search(request r, respond to) {
  if (!parse_lease(r.name)) return to(no_such_lease());
  const auto read = read_lease_fields(r.body);
  if (const auto* wrong = std::get_if<http_reply>(&read)) return to(*wrong);
  // The gateway that has the lease does not get the token, so the claims are added here.
  if (const auto& given = std::get<lease_fields>(read).data)
    if (const auto data = lease_meta(*given, context_.options, r.rights); data != *given) {
      if (!data.valid()) return to(tracker_error({{}, to_string(data.why()), data.why()}));
      r.body = with_lease_meta(r.body, data);
    }
  const auto id = last_search_ += rounds_per_search;
  searches_[id] = {std::move(r), std::move(to), context_.env.now() + search_timeout, id, {}};
  begin_round(id);
}

std::set<std::string> lease_desk::possible_holders() const {
  std::set<std::string> names{context_.name};
  for (const auto& other : context_.env.peers().all())
    if (other.up && other.confirms) names.insert(other.name);
  for (auto& name : others_.introduced()) names.insert(std::move(name));
  return names;
}

// Denials count only within one round, because the lease may move between two of them.
void lease_desk::begin_round(std::uint64_t id) {
  auto& x = searches_.at(id);
  const auto round = ++x.round;
  x.undecided = x.asked = possible_holders();
  if (!retry_timer_.pending())
    retry_timer_.set(context_.env.now() + round_time, [this] { retry_all(); });
  const auto ask_others = [this, id, round] {
    const auto found = searches_.find(id);
    if (found == searches_.end() || found->second.round != round) return;
    const auto& r = found->second.what;
    json_writer out;
    out.open('{').member("lease", r.name).member("remove", r.remove).member("body", r.body);
    if (r.only_locate) out.member("locate", true);
    if (r.rights.subject) out.member("sub", *r.rights.subject);
    const auto write_trackable = [&](const auto& topics) {
      for (const auto& [topic, bits] : topics)
        if ((bits & static_cast<unsigned>(right::track)) != 0) out.value(topic);
    };
    out.key("track").open('[');
    if (r.rights.everything) out.value("*");
    write_trackable(r.rights.topics);
    out.close(']').key("track_literal").open('[');
    write_trackable(r.rights.literal_topics);
    out.close(']').close('}');
    if (!relay::fits({}, out.text(), context_.env.peers().max_bytes()))
      return on_result(round, context_.name,
                       error_reply(413, "too_large", "the request body is too large: send less"));
    if (found->second.undecided.size() > 1) ++context_.count.leases_passed_on;
    for (const auto& name : found->second.undecided)
      if (name != context_.name) msg::send(context_, name, msg::lease_request{round, out.text()});
  };
  if (const auto known = records_.find(x.what.name);
      known != records_.end() && !known->second.local)
    return ask_others();
  serve(request{x.what}, [this, round, ask_others](std::optional<http_reply> result) {
    if (!result) ask_others();
    on_result(round, context_.name, std::move(result));
  });
}

void lease_desk::on_result(std::uint64_t round, const std::string& gateway,
                           std::optional<http_reply> result) {
  const auto found = searches_.find(round - round % rounds_per_search);
  if (found == searches_.end()) return;
  auto& x = found->second;
  if (!result) {
    if (round != x.round) return;
    x.undecided.erase(gateway);
    if (!x.undecided.empty() || !context_.caught_up) return;
    if (!std::ranges::includes(x.asked, possible_holders())) return;
    result = no_such_lease();
  }
  const auto to = std::move(x.to);
  searches_.erase(found);
  to(*std::move(result));
}

void lease_desk::retry_all() {
  std::vector<std::uint64_t> ids;
  ids.reserve(searches_.size());
  for (const auto& [id, x] : searches_) ids.push_back(id);
  for (const auto id : ids) {
    const auto found = searches_.find(id);
    if (found == searches_.end()) continue;
    if (context_.env.now() < found->second.deadline)
      begin_round(id);
    else
      on_result(id, {},
                error_reply(503, "unavailable",
                            "a gateway that may have the lease does not respond: try again"));
  }
}

bool lease_desk::on_message(const std::string& from, const msg::any& m) {
  if (const auto* reply = std::get_if<msg::lease_reply>(&m))
    on_result(reply->round, from, reply->response);
  else if (const auto* claimed = std::get_if<msg::lease_claim>(&m))
    on_claim(from, *claimed);
  else if (const auto* ended = std::get_if<msg::lease_ended>(&m))
    on_ended(*ended);
  else if (const auto* asked = std::get_if<msg::lease_request>(&m))
    on_request(from, *asked);
  else
    return false;
  return true;
}

void lease_desk::on_request(const std::string& from, const msg::lease_request& m) {
  const peer_fields in{m.json};
  request r{
      peer_fields::text(in["lease"]), in["remove"] == true, peer_fields::text(in["body"]), {}};
  r.only_locate = in["locate"] == true;
  if (in["sub"].is_string()) r.rights.subject = peer_fields::text(in["sub"]);
  const auto read_trackable = [&](const char* field, auto& topics) {
    if (const auto* all = in[field].if_array())
      for (const auto& x : *all)
        topics.emplace_back(peer_fields::text(x), static_cast<unsigned>(right::track));
  };
  read_trackable("track", r.rights.topics);
  read_trackable("track_literal", r.rights.literal_topics);
  serve(r, [this, from, round = m.round](std::optional<http_reply> x) {
    msg::send(context_, from, msg::lease_reply{round, std::move(x)});
  });
}

// -- handover ----------------------------------------------------------------------------

bool lease_desk::pass_on(const std::string& name, handover way) {
  auto& x = records_.at(name);
  way.visited.insert(context_.name);
  auto heirs = others_.reachable();
  std::erase_if(heirs, [&](const std::string& heir) { return way.visited.contains(heir); });
  if (heirs.empty()) return false;
  if (x.generation != 0 || !way.heir.empty()) ++x.generation;
  json_writer out;
  out.open('{').member("lease", name).member("topic", x.topic).member("key", x.key);
  out.raw_member("meta", x.meta.to_json()).member("ttl", x.ttl.count());
  out.member("left", std::chrono::ceil<millis>(x.expiry.due() - context_.env.now()).count());
  if (x.of_user) out.member("user", true);
  if (x.generation != 0) out.member("generation", x.generation);
  out.key("visited").open('[');
  for (const auto& gateway : way.visited) out.value(gateway);
  out.close(']').close('}');
  // Rendezvous hashing spreads the leases. Two gateways that pass on the same lease, because an
  // acknowledgment was lost, choose the same heir. A repeat keeps its heir, which may have the
  // lease already. A gateway from which the lease came is the last choice: it may be stopping, and
  // the two would take each other's presence for the successor.
  if (std::ranges::find(heirs, way.heir) == heirs.end())
    way.heir = std::ranges::max(heirs, {}, [&](const std::string& heir) {
      return std::pair{!x.came_through.contains(heir), std::hash<std::string>{}(heir + name)};
    });
  if (!relay::fits(way.heir, out.text(), context_.env.peers().max_bytes())) return false;
  way.entry = others_.send_lease(way.heir, out.text());
  x.local.reset();
  x.passed_on = true;
  handovers_[name] = std::move(way);
  if (!handover_timer_.pending())
    handover_timer_.set(context_.env.now() + handover_check_interval,
                        [this] { check_handovers(); });
  return true;
}

void lease_desk::check_handovers() {
  if (handovers_.empty()) return;
  handover_timer_.set(context_.env.now() + handover_check_interval, [this] { check_handovers(); });
  for (auto next = handovers_.begin(); next != handovers_.end();) {
    const auto at = next++;
    const auto outcome = others_.delivery_of(at->second.entry, at->second.heir);
    if (outcome == relay::delivery::pending) continue;
    const auto name = at->first;
    const auto way = std::move(handovers_.extract(at).mapped());
    // For a while this gateway does not deny having the lease, because a search may have asked the
    // heir before the lease arrived there.
    if (outcome == relay::delivery::done) {
      remember(name, 4 * round_time);
      if (way.untrack) untrack_after_successor(name, *way.untrack);
    } else if (!pass_on(name, way)) {
      lose(name);
      if (way.untrack) untrack(*way.untrack);
    }
  }
}

void lease_desk::untrack_after_successor(const std::string& name, const lease& which) {
  const auto& x = records_.at(name);
  const auto at = overlaps_.emplace(name, 0);
  at->second = successors_.await({x.topic, x.key}, [this, at, which] {
    overlaps_.erase(at);
    untrack(which);
  });
}

void lease_desk::on_ended(const msg::lease_ended& m) {
  const auto found = records_.find(m.name);
  if (found == records_.end()) return;
  if (found->second.passed_on && found->second.generation <= m.generation) end(m.name);
}

void lease_desk::claim(const std::string& name, std::uint64_t generation) {
  for (const auto& other : others_.reachable())
    msg::send(context_, other, msg::lease_claim{name, generation});
}

void lease_desk::on_claim(const std::string& from, const msg::lease_claim& m) {
  const auto found = records_.find(m.name);
  if (found == records_.end()) return;
  const auto& x = found->second;
  if (!x.local || std::tie(m.generation, from) < std::tie(x.generation, context_.name)) return;
  untrack(*x.local);
  forget(m.name);
}

void lease_desk::hand_over(bool draining) {
  draining_ = draining;
  // During a drain the successor takes the presence over, and nobody sees it leave.
  for (const auto& [name, x] : records_)
    if (!x.passed_on) pass_on(name, {{}, draining ? std::nullopt : x.local});
}

void lease_desk::adopt(std::string_view description) {
  const peer_fields in{description};
  const auto name = peer_fields::text(in["lease"]);
  auto data = to_meta(in["meta"]);
  if (!std::holds_alternative<meta>(data)) return;
  handover way;
  if (const auto* all = in["visited"].if_array())
    for (const auto& gateway : *all) way.visited.insert(peer_fields::text(gateway));
  auto generation = in.number("generation");
  if (const auto known = records_.find(name); known != records_.end()) {
    generation = known->second.generation = std::max(generation, known->second.generation);
    const bool same_route = !way.visited.empty() && way.visited == known->second.came_through;
    if (!known->second.passed_on || same_route) return; // It was sent twice.
  }
  if (const auto returned = handovers_.extract(name)) way.untrack = returned.mapped().untrack;
  forget(name);
  const auto time_left = in.duration("left");
  auto& x = remember(name, time_left);
  x.topic = peer_fields::text(in["topic"]);
  x.key = peer_fields::text(in["key"]);
  x.meta = std::get<meta>(std::move(data));
  x.ttl = in.duration("ttl");
  x.adopted = true;
  x.generation = generation;
  x.came_through = way.visited;
  x.of_user = in["user"] == true;
  if (x.of_user) user_leases_.emplace(x.key, name);
  // A removed lease is tracked for a moment, too, because that ends its drained presence.
  const bool removed = x.of_user && removals_.keeps_out(x.topic, x.key, context_.env.now());
  if (!context_.stopping)
    context_.env.presences().track_lease(
        x.topic, x.key, x.meta, time_left,
        [this, name, way](const lease& which, const tracker_answer& a) {
          on_adopted(name, way, which, a);
        });
  else if (!removed && !pass_on(name, way))
    lose(name);
  if (removed) end(name);
}

void lease_desk::on_adopted(const std::string& name, const handover& way, const lease& which,
                            const tracker_answer& a) {
  const auto found = records_.find(name);
  if (found == records_.end() || found->second.local) {
    if (a.error.empty()) untrack(which);
  } else if (found->second.passed_on) {
    // This presence may have replaced the former one, and must wait for the next. In a drain, the
    // tracker sees to that.
    if (!a.error.empty() || draining_) return;
    if (const auto open = handovers_.find(name); open != handovers_.end() && !open->second.untrack)
      open->second.untrack = which;
    else
      untrack_after_successor(name, which);
  } else if (a.error.empty()) {
    found->second.local = which;
  } else if (a.code != errc::draining && !pass_on(name, way)) { // After a drain, `hand_over` comes.
    lose(name);
  }
}

void lease_desk::lose(const std::string& name) {
  end(name);
  if (lost_++ == 0) loss_timer_.set(context_.env.now() + round_time, [this] { report_losses(); });
}

void lease_desk::abandon() {
  for (const auto& [name, x] : records_) lost_ += x.passed_on ? 0 : 1;
  for (const auto& [name, way] : handovers_)
    lost_ += others_.delivery_of(way.entry, way.heir) == relay::delivery::done ? 0 : 1;
  report_losses();
}

void lease_desk::report_losses() {
  if (lost_ == 0) return;
  context_.warn("no gateway has taken over " + std::to_string(std::exchange(lost_, 0))
                + " of the HTTP leases, so their clients must create them again: keep a gateway "
                  "running whose tracker has room for them");
}

} // namespace rollcall::gateway
