#include "gateway/channels/client.hpp"

#include "base/text.hpp"
#include "gateway/auth/claims.hpp"
#include "gateway/auth/rules.hpp"
#include "gateway/auth/sender.hpp"
#include "gateway/basics/json_parts.hpp"
#include "json/to_meta.hpp"
#include "rollcall/options.hpp"

#include <algorithm>
#include <span>
#include <utility>

namespace rollcall::gateway {

namespace json = boost::json;

namespace {

constexpr std::size_t most_keys_of_a_page = 1000;
constexpr std::size_t most_questions = 64; // that wait for the application, in one channel
constexpr std::size_t most_early_bytes = 256 * 1024; // of messages before the answer to a join

void reply(actions& out, const frame& to, bool ok, std::string_view response) {
  out.push_back(send_text{encode_reply(to.join_ref, to.ref, to.topic, ok, response)});
}

/// Each check costs a signature, and the keys take up to ten seconds.
constexpr std::chrono::milliseconds token_check_interval{500};
/// phoenix.js repeats a rejected join equally often.
constexpr std::chrono::seconds max_track_backoff{10};
constexpr std::string_view join_limit = "--join-rate", event_limit = "--update-rate";
constexpr std::string_view not_an_object = "the payload must be a JSON object";
constexpr std::string_view removed_by_backend = "the backend has removed this user";
constexpr std::string_view key_form = "the key must be a string of 1 to 1024 bytes";

void refuse(actions& out, const frame& to, std::string_view why, refused::what counted,
            std::string_view message) {
  out.push_back(
      refused{counted, std::string{counted == refused::what::unauthorized ? message : ""}});
  reply(out, to, false, reason(why, message));
}

void refuse_meta(actions& out, const frame& to, const meta& invalid) {
  refuse(out, to, to_string(invalid.why()), refused::what::payload, describe(invalid.why()));
}

/// Returns a frame without a payload, to which a reply can be sent later.
frame reply_address(std::string join_ref, std::string ref, std::string topic, std::string event) {
  frame to;
  to.join_ref = std::move(join_ref);
  to.ref = std::move(ref);
  to.topic = std::move(topic);
  to.event = std::move(event);
  return to;
}

void refuse_frame(actions& out, const bad_frame& x, std::string_view code) {
  out.push_back(refused{refused::what::frame, x.why});
  out.push_back(send_text{encode_reply(x.join_ref, x.ref, x.topic, false, reason(code, x.why))});
}

send_text replaced_reply(std::string_view join_ref, std::string_view ref, std::string_view topic) {
  return {encode_reply(join_ref, ref, topic, true, R"({"replaced":true})")};
}

void unmatched(actions& out, const frame& f) {
  out.push_back(send_text{encode_reply("null", f.ref, f.topic, false, reason("unmatched topic"))});
}

std::string close_text(std::string_view topic, std::string_view join_ref) {
  return encode_push(join_ref, join_ref, topic, "phx_close", "{}");
}

/// Reads an optional member; nothing if it has another type.
const json::value* member(const json::object& from, std::string_view name) {
  return from.if_contains({name.data(), name.size()});
}

/// Returns an object with the members of both, which are objects in JSON text.
std::string with_members(std::string object, std::string_view more) {
  if (more.size() <= 2) return object;
  object.pop_back();
  if (object.size() > 1) object += ',';
  return object.append(more.substr(1));
}

/// Returns an answer as JSON text, without the members that the reply of the gateway has itself.
std::string without(std::span<const std::string_view> own, meta_view answer) {
  std::string out = "{";
  for (const auto [name, value] : answer) {
    if (std::find(own.begin(), own.end(), name) != own.end()) continue;
    if (out.size() > 1) out += ',';
    append_json_string(out, name);
    out += ':';
    append_json(out, value);
  }
  return out + "}";
}

/// Returns the payload as a meta, or what is wrong with it.
std::variant<meta, std::string> payload_as_meta(const frame& f) {
  if (auto data = meta::from_json(f.payload_text); data.valid()) return data;
  return to_meta(f.parse_payload()); // it words its errors as those of a join
}

/// Returns true if a broadcast of realtime-js asks to be stored.
bool asks_to_persist(const frame& f) {
  const auto has = [&f](std::string_view x) { return f.payload_text.find(x) != std::string::npos; };
  return (has("persist") || has("\\u")) && asks_for(f.parse_payload(), "persist");
}

std::string string_of(const json::value& x) {
  return {x.get_string().data(), x.get_string().size()};
}

} // namespace

client::client(const client_limits& limits, grant rights, std::function<std::string()> random_key,
               client_setup setup)
    : limits_(limits),
      grant_(std::move(rights)),
      random_key_(std::move(random_key)),
      setup_(std::move(setup)),
      joins_(limits.join_rate),
      updates_(limits.update_rate),
      retry_rate_(limits.join_rate) {
  guest_key_ = guest_key_for(grant_);
}

std::string client::guest_key_for(const grant& rights) const {
  if (!needs_guest_key(rights)) return {};
  return guest_key_.empty() ? "guest:" + random_key_() : guest_key_;
}

access_request client::wanted(access_to what, std::string_view topic, const channel* in,
                              std::string_view key) const noexcept {
  return {what, topic, key, false, way_in::socket, guest_key_, in != nullptr && in->admitted};
}

access_decision client::require(const access_request& x, const frame& f, actions& out) const {
  const auto decided = decide(grant_, x);
  if (decided) return decided;
  auto text = denial_text(grant_, x, decided.why);
  if (f.event == "phx_join" && x.what == access_to::track)
    text += "; to listen without a presence, join with {track:false}";
  refuse(out, f, "unauthorized", refused::what::unauthorized, text);
  return decided;
}

meta client::vouched(meta data) const {
  if (setup_.options == nullptr) return data;
  return with_claims(std::move(data), setup_.options->meta_claims, grant_);
}

bool client::take(token_bucket& from, std::string_view limit, const frame& f, instant now,
                  actions& out) {
  if (from.take(now)) return true;
  refuse(out, f, "limit_reached", refused::what::rate,
         "too many messages for " + std::string{limit} + ": send fewer per second");
  return false;
}

actions client::receive(std::string_view text, instant now) {
  actions out;
  out.reserve(2); // an event and its reply
  take(decode_frame(text, setup_.form), now, out);
  return out;
}

actions client::receive_binary(std::string_view bytes, instant now) {
  actions out;
  take(decode_binary(bytes), now, out);
  return out;
}

void client::take(std::variant<frame, bad_frame> decoded, instant now, actions& out) {
  if (auto* f = std::get_if<frame>(&decoded))
    handle(*f, now, out);
  else
    refuse_frame(out, std::get<bad_frame>(decoded), "bad_frame");
}

actions client::reject(std::string_view text, std::string_view code, std::string_view why,
                       serializer form) {
  return refused_frame(decode_frame(text, form), code, why);
}

actions client::reject_binary(std::string_view bytes, std::string_view code, std::string_view why) {
  return refused_frame(decode_binary(bytes), code, why);
}

actions client::refused_frame(std::variant<frame, bad_frame> decoded, std::string_view code,
                       std::string_view why) {
  actions out;
  bad_frame x;
  if (auto* f = std::get_if<frame>(&decoded))
    x = {{}, std::move(f->join_ref), std::move(f->ref), std::move(f->topic)};
  else
    x = std::get<bad_frame>(std::move(decoded));
  x.why = why;
  refuse_frame(out, x, code);
  return out;
}

void client::handle(frame& f, instant now, actions& out) {
  if (f.topic == "phoenix") {
    if (f.event == "heartbeat")
      out.push_back(send_text{encode_reply("null", f.ref, f.topic, true, "{}"), true});
    else
      reply(out, f, false, reason("unmatched topic"));
    return;
  }
  if (f.event == "phx_join") return join(f, now, out);
  const auto found = channels_.find(f.topic);
  if (found != channels_.end()) return handle(f, found, now, out);
  // the message crossed the end of the channel
  if (f.event == "phx_leave")
    reply(out, f, true, "{}");
  else
    unmatched(out, f);
}

void client::handle(frame& f, channel_map::iterator found, instant now, actions& out) {
  auto& known = found->second;
  if (f.join_ref != "null" && f.join_ref != known.join_ref) return; // it belongs to an earlier join
  f.join_ref = known.join_ref;
  if (f.event == "phx_leave") {
    leave(f, found, out);
  } else if (f.event == "access_token" && known.state != phase::joining) {
    take_token(f, known, now, out); // it must not expire behind a track that waits
  } else if (known.state != phase::joined) {
    if (early_bytes_ + f.bytes > most_early_bytes)
      return refuse(out, f, "not_joined", refused::what::payload,
                    "too many messages are waiting: send more after the join is answered");
    early_bytes_ += f.bytes;
    known.early.push_back(std::move(f));
  } else if (known.speaks == dialect::realtime && f.event == "presence") {
    change_presence(f, known, now, out);
  } else if (f.event == "update") {
    update(f, payload_as_meta(f), known, now, out);
  } else if (f.event == "presence_list") {
    list(f, known, now, out);
  } else if (is_gateway_event(f.topic, f.event, false)) {
    reply(out, f, false, reason("unknown_event", gateway_event_text));
  } else {
    say(f, known, now, out);
  }
}

void client::drop(channel_map::iterator which, actions& out) {
  const auto& [topic, x] = *which;
  if (x.listens && x.state != phase::joining) out.push_back(stop_listening{x.id, topic});
  if (!x.key.empty()) out.push_back(stop_tracking{topic, x.key});
  for (const auto& f : x.early) early_bytes_ -= f.bytes;
  for (const auto& f : x.early) unmatched(out, f);
  forget_track(topic, which->second);
  channels_.erase(which);
}

void client::join(frame& f, instant now, actions& out) {
  // As in Phoenix, a second join closes the first channel, even if the join fails.
  if (const auto old = channels_.find(f.topic); old != channels_.end()) {
    const auto text = close_text(f.topic, old->second.join_ref);
    drop(old, out);
    out.push_back(send_text{text});
  }
  if (!take(joins_, join_limit, f, now, out)) return;
  const limits sizes;
  const auto wrong = [&](std::string_view why, std::string_view message) {
    refuse(out, f, why, refused::what::payload, message);
  };
  if (f.topic.empty()) return wrong("bad_topic", "the topic must not be empty");
  if (f.topic.size() > sizes.max_topic_bytes)
    return refuse(out, f, "too_large", refused::what::payload, "a topic must have at most 1024 bytes");
  const auto parsed = f.parse_payload();
  const auto* payload = parsed.if_object();
  if (payload == nullptr) return wrong("bad_payload", not_an_object);
  if (channels_.size() >= limits_.max_channels)
    return refuse(out, f, "limit_reached", refused::what::channels,
                  "too many channels for --max-channels: leave another one first");

  entry fresh;
  bool track = true;
  if (const auto* x = member(*payload, "track")) {
    if (!x->is_bool()) return wrong("bad_payload", "track must be true or false");
    track = x->get_bool();
  }
  fresh.realtime = read_realtime_join(f.topic, *payload);
  if (fresh.realtime) {
    track = false;
    if (const auto& why = fresh.realtime->wrong; !why.empty())
      return refuse(out, f, "bad_payload", refused::what::payload, why);
    if (const auto& token = fresh.realtime->access_token; !token.empty()) {
      const auto before = token_;
      const auto [why, undecided] = renew(token, true, out);
      if (undecided) return reply(out, f, false, reason("unavailable", why)); // it joins again
      if (!why.empty()) return refuse(out, f, "unauthorized", refused::what::unauthorized, why);
      if (token_ != before) drop_pending_token(out);
    }
    if (fresh.realtime->replay)
      return refuse(out, f, "unsupported", refused::what::payload, nothing_is_stored);
    if (fresh.realtime->is_private && setup_.options != nullptr)
      if (const auto why = why_not_private(*setup_.options, *setup_.rules, f.topic); !why.empty())
        return refuse(out, f, "unauthorized", refused::what::unauthorized, why);
    fresh.key = fresh.realtime->key;
  }
  const auto needed = track ? access_to::track : access_to::read;
  if (!setup_.asks_joins && !require(wanted(needed, f.topic, nullptr), f, out)) return;
  if (track) {
    if (const auto* x = member(*payload, "key"); x != nullptr && !x->is_null()) {
      if (!x->is_string() || x->get_string().empty()) return wrong("bad_key", key_form);
      fresh.key = string_of(*x);
    }
    if (const auto* x = member(*payload, "meta"); x != nullptr && !x->is_null()) {
      auto read = to_meta(*x);
      if (const auto* why = std::get_if<std::string>(&read))
        return refuse(out, f, "bad_meta", refused::what::payload, *why);
      fresh.data = std::get<meta>(std::move(read));
    }
    fresh.data = vouched(std::move(fresh.data));
    if (!fresh.data.valid()) return refuse_meta(out, f, fresh.data);
  }
  fresh.default_key = fresh.key.empty();
  if (fresh.key.size() > sizes.max_key_bytes) return wrong("too_large", key_form);
  const auto as = require(wanted(access_to::use_key, f.topic, nullptr, fresh.key), f, out);
  if (!as) return;
  if ((track || fresh.realtime) && fresh.default_key) {
    if (as.key.size() > sizes.max_key_bytes) return wrong("too_large", key_form);
    fresh.key = as.role == caller_role::service ? random_key_() : std::string{as.key};
  }
  request what{f.topic, {}, {}, fresh.key, grant_.claims};
  if (setup_.asks_joins) {
    auto read = to_meta(parsed);
    if (const auto* why = std::get_if<std::string>(&read))
      return refuse(out, f, "bad_payload", refused::what::payload, *why);
    what.payload = std::get<meta>(std::move(read));
    if (!what.payload.valid()) return refuse_meta(out, f, what.payload);
  }
  channel x;
  x.id = next_id_++;
  x.join_ref = f.join_ref;
  x.track_ref = f.ref;
  x.events = token_bucket{limits_.update_rate};
  x.default_key = fresh.default_key;
  x.anonymous = fresh.default_key && as.role != caller_role::user;
  const auto at = channels_.emplace(f.topic, std::move(x)).first;
  if (setup_.is_removed && setup_.is_removed(f.topic, grant_.subject.value_or(fresh.key)))
    return close_for_good(at, out);
  if (!setup_.asks_joins) return admit(at, fresh, now, out);
  at->second.waiting = std::make_unique<entry>(std::move(fresh));
  ask(f.topic, at->second, 0, std::move(what), now, out);
}

bool client::allows(const std::string& topic, const channel& x, access_to what) const noexcept {
  return static_cast<bool>(decide(grant_, wanted(what, topic, &x)));
}

void client::admit(channel_map::iterator which, entry& fresh, instant now, actions& out) {
  const auto& topic = which->first;
  auto& x = which->second;
  const bool track = !fresh.realtime && !fresh.key.empty();
  // The token may have changed while the application decided.
  const auto to = reply_address(x.join_ref, x.track_ref, topic, "phx_join");
  if (!require(wanted(track ? access_to::track : access_to::read, topic, &x), to, out)
      || !require(wanted(access_to::use_key, topic, &x, fresh.key), to, out))
    return drop(which, out);
  x.listens = allows(topic, x, access_to::read);
  if (track) {
    x.key = std::move(fresh.key);
    out.push_back(start_tracking{x.id, topic, x.key, std::move(fresh.data), x.listens});
    return;
  }
  x.state = phase::joined;
  std::string response = "{}";
  if (fresh.realtime) {
    x.speaks = dialect::realtime;
    x.later_key = std::move(fresh.key);
    x.to_sender = fresh.realtime->to_sender;
    response = fresh.realtime->response;
  }
  response = with_members(std::move(response), std::exchange(x.response, {}));
  out.push_back(send_text{encode_reply(x.join_ref, x.track_ref, topic, true, response)});
  out.push_back(start_listening{x.id, topic, x.join_ref, fresh.realtime.has_value(),
                                !fresh.realtime || fresh.realtime->presences});
  if (fresh.realtime && fresh.realtime->tables)
    out.push_back(send_text{encode_push("null", "null", topic, "system", no_tables(topic))});
  release_early(which, now, out);
}

// -- questions to the application

void client::ask(const std::string& topic, const channel& x, std::uint64_t number, request what,
                 instant now, actions& out) {
  what.topic = topic;
  deadlines_.push_back({now + setup_.answer_timeout, x.id, number});
  out.push_back(ask_application{x.id, number, std::move(what)});
}

actions client::answered(channel_id id, std::uint64_t number, const answer::outcome& how,
                         instant now) {
  using kind = answer::outcome::kind;
  actions out;
  const auto at = std::find_if(channels_.begin(), channels_.end(),
                               [&](const auto& one) { return one.second.id == id; });
  if (at == channels_.end()) return out; // the client left meanwhile
  const auto& topic = at->first;
  auto& x = at->second;
  if (number != 0) {
    for (auto& one : x.questions)
      if (one.number == number && !one.answered) one.answered = how;
    while (!x.questions.empty() && x.questions.front().answered) {
      conclude(topic, x, x.questions.front(), out);
      x.questions.erase(x.questions.begin());
    }
    return out;
  }
  const auto fresh = std::exchange(x.waiting, nullptr);
  if (!fresh) return out; // answered before
  if (how.what == kind::refused || !how.response.valid()) {
    const auto why = how.what == kind::refused ? reason(how.reason, how.message)
                                               : reason(to_string(how.response.why()));
    out.push_back(refused{refused::what::unauthorized});
    out.push_back(send_text{encode_reply(x.join_ref, x.track_ref, topic, false, why)});
    drop(at, out);
    return out;
  }
  if (how.what == kind::ok) {
    x.admitted = !is_reserved_topic(topic);
    static constexpr std::string_view tracked[] = {"key", "ref"}, realtime[] = {"postgres_changes"};
    std::span<const std::string_view> own;
    if (fresh->realtime)
      own = realtime;
    else if (!fresh->key.empty())
      own = tracked;
    x.response = without(own, how.response.view());
  }
  admit(at, *fresh, now, out);
  return out;
}

void client::conclude(const std::string& topic, channel& x, question& q, actions& out) {
  using kind = answer::outcome::kind;
  auto& how = *q.answered;
  std::string response = "{}";
  if (how.what == kind::passed) {
    if (const auto as = decide(grant_, wanted(access_to::broadcast, topic, &x)))
      send_event(topic, x, as, std::move(q.tail), out);
    else
      how = {kind::refused, {}, "unauthorized", {}};
  } else if (!how.response.valid()) {
    how = {kind::refused, {}, to_string(how.response.why()), "the answer cannot be sent"};
  } else {
    response = how.response.to_json();
  }
  const bool ok = how.what != kind::refused;
  out.push_back(send_text{encode_reply(x.join_ref, q.ref, topic, ok,
                                       ok ? response : reason(how.reason, how.message))});
}

// -- tokens

void client::take_token(frame& f, const channel& x, instant now, actions& out) {
  const auto payload = f.parse_payload();
  const auto* given = payload.is_object() ? member(payload.get_object(), f.event) : nullptr;
  const auto token = given != nullptr && given->is_string() ? string_of(*given) : std::string{};
  // realtime-js sends the same token on each of its channels.
  const bool repeated = pending_ && pending_->token == token;
  if (repeated && pending_->requests.size() >= limits_.max_channels)
    return reply(out, f, false, reason("unavailable", awaits_keys::text));
  if (!repeated) {
    drop_pending_token(out);
    pending_ = std::make_unique<pending_token>();
    pending_->token = token;
    pending_->within_rate = !setup_.check || std::hash<std::string>{}(token) == token_;
  }
  if (x.speaks == dialect::realtime) pending_->may_switch = true;
  pending_->requests.push_back(reply_address(f.join_ref, f.ref, f.topic, f.event));
  if (!repeated) check_pending_token(now, out);
}

void client::check_pending_token(instant now, actions& out) {
  // A signature takes time. Over the rate the token waits, because no library would repeat it.
  pending_->within_rate = pending_->within_rate || joins_.take(now);
  if (!pending_->within_rate) {
    pending_->next_check = joins_.next();
    return;
  }
  const auto [why, undecided] = pending_->token.empty()
                                    ? renewal{R"(the payload must be {"access_token": TOKEN})"}
                                    : renew(pending_->token, pending_->may_switch, out);
  pending_->next_check = now + token_check_interval;
  if (undecided) return;
  const auto decided = std::exchange(pending_, nullptr);
  for (const auto& f : decided->requests) {
    if (why.empty())
      reply(out, f, true, "{}");
    else
      refuse(out, f, "unauthorized", refused::what::unauthorized, why);
  }
  // realtime-js ignores that reply. Its former user must not stay signed in.
  if (!why.empty() && decided->may_switch && setup_.check) sign_out(why, out);
}

void client::drop_pending_token(actions& out) {
  if (const auto dropped = std::exchange(pending_, nullptr))
    for (const auto& f : dropped->requests) out.push_back(replaced_reply(f.join_ref, f.ref, f.topic));
}

void client::sign_out(std::string_view why, actions& out) {
  grant none;
  none.expires = grant_.expires;
  grant_ = std::move(none);
  guest_key_.clear();
  token_ = 0;
  while (!channels_.empty()) fail(channels_.begin(), "unauthorized", why, out);
}

client::renewal client::renew(const std::string& token, bool may_switch, actions& out) {
  const auto hash = std::hash<std::string>{}(token);
  if (!setup_.check || hash == token_) return {};
  auto checked = setup_.check(token);
  if (auto* why = std::get_if<std::string>(&checked)) return {std::move(*why)};
  if (std::holds_alternative<awaits_keys>(checked)) return {std::string{awaits_keys::text}, true};
  auto& fresh = std::get<grant>(checked);
  auto guest_key = guest_key_for(fresh);
  if (!may_switch)
    for (const auto& [topic, x] : channels_) {
      auto same_key = wanted(access_to::use_key, topic, &x, x.key.empty() ? x.later_key : x.key);
      same_key.guest_key = guest_key;
      if (!decide(fresh, same_key))
        return {"the token is for a different key than the one this connection uses: connect again"};
    }
  const bool other_user =
      may_switch && !grant_.guest && grant_.subject && grant_.subject != fresh.subject;
  grant_ = std::move(fresh);
  guest_key_ = std::move(guest_key);
  token_ = hash;
  out.push_back(renewed{});
  for (auto next = channels_.begin(); next != channels_.end();) {
    const auto at = next++;
    auto& [topic, x] = *at;
    x.sender.clear();
    const bool by_token = !x.admitted && !x.waiting;
    if (by_token
        && ((x.listens && !allows(topic, x, access_to::read))
            || (!x.key.empty() && !allows(topic, x, access_to::track)))) {
      const auto text = close_text(topic, x.join_ref);
      drop(at, out);
      out.push_back(send_text{text});
      continue;
    }
    const auto use = [&](const std::string& key) {
      return decide(grant_, wanted(access_to::use_key, at->first, &at->second, key));
    };
    const bool keeps_key = x.waiting
                               ? static_cast<bool>(use(x.waiting->key))
                               : use(x.key) && ((x.default_key && !x.track) || use(x.later_key));
    if (other_user || (may_switch && !keeps_key)) {
      fail(at, "user_changed", "the token is for another user: join again", out);
      continue;
    }
    if (const auto as = use(x.later_key); !as) { // a guest who is not tracked signs in
      x.later_key = as.key;
      x.anonymous = as.role == caller_role::guest;
    }
    if (by_token && !x.listens && allows(topic, x, access_to::read)) {
      x.listens = true;
      if (x.state != phase::joining) out.push_back(start_listening{x.id, topic, x.join_ref});
    }
  }
  return {};
}

void client::fail(channel_map::iterator which, std::string_view code, std::string_view message,
                  actions& out) {
  const auto& join_ref = which->second.join_ref;
  auto text = encode_push(join_ref, join_ref, which->first, "phx_error", reason(code, message));
  drop(which, out);
  out.push_back(send_text{std::move(text)});
}

actions client::fail_channel(const std::string& topic, std::string_view code,
                             std::string_view message) {
  actions out;
  if (const auto found = channels_.find(topic); found != channels_.end())
    fail(found, code, message, out);
  return out;
}

bool client::has_channel(channel_id id) const {
  return std::any_of(channels_.begin(), channels_.end(),
                     [&](const auto& one) { return one.second.id == id; });
}

bool client::is_anonymous(const std::string& topic) const {
  const auto found = channels_.find(topic);
  return found != channels_.end() && found->second.anonymous;
}

void client::change_presence(frame& f, channel& x, instant now, actions& out) {
  const auto parsed = f.parse_payload();
  const auto* payload = parsed.if_object();
  const auto* what = payload == nullptr ? nullptr : member(*payload, "event");
  if (what != nullptr && *what == "untrack") {
    forget_track(f.topic, x);
    if (x.update) out.push_back(replaced_reply(x.join_ref, x.update->ref, f.topic));
    x.update.reset();
    if (!x.key.empty()) out.push_back(stop_tracking{f.topic, std::exchange(x.key, {})});
    return reply(out, f, true, "{}");
  }
  if (what == nullptr || *what != "track")
    return refuse(out, f, "bad_payload", refused::what::payload,
                  R"(the payload must be {"event":"track","payload":META} or {"event":"untrack"})");
  const auto* data = member(*payload, "payload");
  auto read = data == nullptr ? meta{} : to_meta(*data);
  if (!x.key.empty()) return update(f, std::move(read), x, now, out);
  forget_track(f.topic, x);
  if (!require(wanted(access_to::track, f.topic, &x, x.later_key), f, out)) return;
  if (const auto* why = std::get_if<std::string>(&read))
    return refuse(out, f, "bad_meta", refused::what::payload, *why);
  auto fresh = vouched(std::get<meta>(read));
  if (!fresh.valid()) return refuse_meta(out, f, fresh);
  x.track = std::make_unique<pending_track>(pending_track{std::get<meta>(std::move(read))});
  if (std::exchange(x.has_tracked, true) && !take(joins_, join_limit, f, now, out))
    return schedule_retry(f.topic, *x.track, now);
  x.key = x.later_key;
  x.track_ref = f.ref;
  x.state = phase::tracking;
  out.push_back(start_tracking{x.id, f.topic, x.key, std::move(fresh)});
}

void client::on_track_answer(channel_map::iterator which, const tracker_answer& answer, instant now,
                             actions& out) {
  auto& [topic, x] = *which;
  x.state = phase::joined;
  const bool ok = answer.error.empty();
  if (!x.track_ref.empty())
    out.push_back(
        send_text{encode_reply(x.join_ref, x.track_ref, topic, ok,
                               ok ? R"({"ref":")" + answer.ref + "\"}" : reason(answer.error))});
  if (!ok) x.key.clear();
  const bool is_permanent = answer.code == errc::too_large || answer.code == errc::bad_key
                            || answer.code == errc::bad_topic;
  if (ok || is_permanent)
    forget_track(topic, x);
  else
    schedule_retry(topic, *x.track, now);
  release_early(which, now, out);
}

void client::schedule_retry(const std::string& topic, pending_track& x, instant now) {
  x.retry_at = now + x.backoff;
  x.backoff = std::min(2 * x.backoff, max_track_backoff);
  retries_.emplace(x.retry_at, topic);
}

void client::retry_tracks(instant now, actions& out) {
  while (!retries_.empty() && retries_.begin()->first <= now) {
    if (!retry_rate_.take(now)) {
      retries_paused_until_ = retry_rate_.next();
      return;
    }
    auto& [topic, x] = *channels_.find(retries_.begin()->second);
    retries_.erase(retries_.begin());
    auto data = vouched(x.track->data); // The token may have changed.
    if (!data.valid() || !decide(grant_, wanted(access_to::track, topic, &x, x.later_key))) {
      forget_track(topic, x);
      continue;
    }
    x.key = x.later_key;
    x.track_ref.clear();
    x.state = phase::tracking;
    out.push_back(start_tracking{x.id, topic, x.key, std::move(data)});
  }
}

void client::forget_track(const std::string& topic, channel& x) {
  if (const auto old = std::exchange(x.track, nullptr)) retries_.erase({old->retry_at, topic});
}

void client::release_early(channel_map::iterator which, instant now, actions& out) {
  const auto topic = which->first;
  const auto id = which->second.id;
  for (auto& f : std::exchange(which->second.early, {})) {
    early_bytes_ -= f.bytes;
    const auto at = channels_.find(topic); // a message may end the channel
    if (at != channels_.end() && at->second.id == id)
      handle(f, at, now, out);
    else
      unmatched(out, f);
  }
}

actions client::tracked(channel_id id, const tracker_answer& answer, instant now) {
  actions out;
  for (auto it = channels_.begin(); it != channels_.end(); ++it) {
    auto& [topic, x] = *it;
    if (x.id != id) continue;
    if (x.state == phase::tracking) {
      on_track_answer(it, answer, now, out);
      return out;
    }
    if (!answer.error.empty()) {
      out.push_back(
          send_text{encode_reply(x.join_ref, x.track_ref, topic, false, reason(answer.error))});
      x.key.clear(); // there is nothing to untrack
      drop(it, out);
      return out;
    }
    std::string response = R"({"key":)";
    append_json_string(response, x.key);
    response.append(R"(,"ref":")").append(answer.ref).append("\"}");
    response = with_members(std::move(response), std::exchange(x.response, {}));
    x.state = phase::joined;
    out.push_back(send_text{encode_reply(x.join_ref, x.track_ref, topic, true, response)});
    if (x.listens) out.push_back(start_listening{x.id, topic, x.join_ref});
    release_early(it, now, out);
    return out;
  }
  return out; // the client left meanwhile, and stop_tracking was emitted
}

void client::leave(frame& f, channel_map::iterator which, actions& out) {
  drop(which, out);
  reply(out, f, true, "{}");
  out.push_back(send_text{close_text(f.topic, f.join_ref)});
}

void client::update(frame& f, std::variant<meta, std::string> read, channel& x, instant now,
                    actions& out) {
  if (x.key.empty()) return reply(out, f, false, reason("nopresence"));
  auto* sent = std::get_if<meta>(&read);
  if (sent == nullptr)
    return refuse(out, f, "bad_meta", refused::what::payload, std::get<std::string>(read));
  auto data = vouched(*sent);
  if (!data.valid()) return refuse_meta(out, f, data);
  if (!x.update && updating_.empty() && updates_.take(now)) {
    out.push_back(update_meta{x.id, std::move(f.topic), x.key, std::move(data), std::move(f.ref)});
    return;
  }
  if (x.update)
    out.push_back(replaced_reply(x.join_ref, x.update->ref, f.topic));
  else
    updating_.push_back(f.topic);
  x.update = delayed_update{std::move(f.ref), std::move(*sent)};
}

std::optional<instant> client::wake_time() const {
  std::optional<instant> when;
  if (!updating_.empty()) when = updates_.next();
  if (!deadlines_.empty() && (!when || deadlines_.front().until < *when))
    when = deadlines_.front().until;
  if (pending_ && (!when || pending_->next_check < *when)) when = pending_->next_check;
  if (!retries_.empty())
    when = std::min(when.value_or(instant::max()),
                    std::max(retries_.begin()->first, retries_paused_until_));
  return when;
}

actions client::wake(instant now) {
  actions out;
  if (pending_ && pending_->next_check <= now) check_pending_token(now, out);
  retry_tracks(now, out);
  const auto late = std::find_if(deadlines_.begin(), deadlines_.end(),
                                 [&](const deadline& x) { return x.until > now; });
  const std::vector<deadline> due(deadlines_.begin(), late);
  deadlines_.erase(deadlines_.begin(), late);
  for (const auto& x : due)
    for (auto& one : answered(x.channel, x.number,
                              {answer::outcome::kind::refused, {}, "timed_out",
                               "the application has not answered in time"},
                              now))
      out.push_back(std::move(one));
  while (!updating_.empty()) {
    const auto found = channels_.find(updating_.front());
    const bool waits = found != channels_.end() && found->second.update;
    if (waits && !updates_.take(now)) break;
    updating_.pop_front();
    if (!waits) continue; // the channel has ended
    auto& x = found->second;
    out.push_back(update_meta{x.id, found->first, x.key, vouched(x.update->data), x.update->ref});
    x.update.reset();
  }
  return out;
}

actions client::updated(channel_id id, const std::string& topic, const std::string& ref,
                        const tracker_answer& answer) {
  actions out;
  const auto found = channels_.find(topic);
  if (found == channels_.end() || found->second.id != id) return out;
  const auto& join_ref = found->second.join_ref;
  out.push_back(
      send_text{answer.error.empty()
                    ? encode_reply(join_ref, ref, topic, true, R"({"ref":")" + answer.ref + R"("})")
                    : encode_reply(join_ref, ref, topic, false, reason(answer.error))});
  return out;
}

actions client::replaced(const update_meta& x) {
  actions out;
  const auto found = channels_.find(x.topic);
  if (found != channels_.end() && found->second.id == x.channel)
    out.push_back(replaced_reply(found->second.join_ref, x.ref, x.topic));
  return out;
}

bool client::may_send(const frame& f, const channel& x, actions& out) const {
  if (x.speaks == dialect::realtime && f.event == "broadcast" && asks_to_persist(f)) {
    refuse(out, f, "unsupported", refused::what::payload, nothing_is_stored);
    out.push_back(send_text{encode_push("null", "null", f.topic, "system", not_persisted(f.topic))});
    return false;
  }
  if (setup_.options == nullptr) return true;
  const auto why = check_event(*setup_.options, f.topic, f.event, f.payload_text, false);
  if (!why) return true;
  if (why->unauthorized)
    refuse(out, f, "unauthorized", refused::what::unauthorized, why->message);
  else
    refuse(out, f, "bad_payload", refused::what::payload, why->message);
  return false;
}

void client::send_event(const std::string& topic, channel& x, const access_decision& as,
                        std::string tail, actions& out) const {
  if (setup_.options != nullptr && setup_.options->event_sender) {
    if (x.sender.empty()) x.sender = sender_json(as, x.key.empty() ? x.later_key : x.key);
    add_sender(tail, x.sender);
  }
  out.push_back(broadcast{x.id, topic, std::move(tail), x.to_sender || limits_.echo_events});
}

void client::say(frame& f, channel& x, instant now, actions& out) {
  if (!take(x.events, event_limit, f, now, out)) return;
  access_decision as; // `conclude` asks if the application passes the event on
  if (!setup_.asks_events) as = require(wanted(access_to::broadcast, f.topic, &x), f, out);
  if (!setup_.asks_events && !as) return;
  if (!trim(f.payload_text).starts_with('{'))
    return refuse(out, f, "bad_payload", refused::what::payload, not_an_object);
  if (!may_send(f, x, out)) return;
  if (setup_.gate != nullptr && !setup_.gate->admits_event(f.topic, f.bytes, x.usage))
    return reply(out, f, false,
                 R"({"reason":"overloaded","message":"the event was not sent: send fewer"})");
  auto tail = encode_tail(f.topic, f.event, f.payload_text);
  if (!setup_.asks_events) {
    send_event(f.topic, x, as, std::move(tail), out);
    return reply(out, f, true, "{}");
  }
  if (x.questions.size() >= most_questions)
    return refuse(out, f, "limit_reached", refused::what::rate,
                  "too many events are waiting for a reply");
  auto read = payload_as_meta(f);
  if (const auto* why = std::get_if<std::string>(&read))
    return refuse(out, f, "bad_payload", refused::what::payload, *why);
  if (const auto& payload = std::get<meta>(read); !payload.valid())
    return refuse_meta(out, f, payload);
  const auto number = next_question_++;
  x.questions.push_back({number, std::move(f.ref), std::move(tail), std::nullopt});
  ask(f.topic, x, number,
      {{}, std::move(f.event), std::get<meta>(std::move(read)),
       x.key.empty() ? x.later_key : x.key, grant_.claims},
      now, out);
}

void client::list(frame& f, channel& x, instant now, actions& out) {
  if (!take(x.events, event_limit, f, now, out)) return;
  const auto wrong = [&](std::string_view message) {
    refuse(out, f, "bad_payload", refused::what::payload, message);
  };
  if (!require(wanted(access_to::read, f.topic, &x), f, out)) return;
  const auto parsed = f.parse_payload();
  const auto* payload = parsed.if_object();
  if (payload == nullptr) return wrong(not_an_object);
  list_page page{f.topic, f.join_ref, f.ref, {}, 100};
  if (const auto* after = member(*payload, "after")) {
    if (!after->is_string()) return wrong("after must be a string");
    page.after = string_of(*after);
  }
  if (const auto* limit = member(*payload, "limit")) {
    if (!limit->is_int64() || limit->get_int64() < 1)
      return wrong("limit must be a positive integer");
    page.limit = std::min(static_cast<std::size_t>(limit->get_int64()), most_keys_of_a_page);
  }
  out.push_back(std::move(page));
}

std::vector<std::pair<std::string, std::string>> client::presences() const {
  std::vector<std::pair<std::string, std::string>> all;
  for (const auto& [topic, x] : channels_)
    if (!x.key.empty()) all.emplace_back(topic, x.key);
  return all;
}

bool client::uses(std::string_view key) const {
  if (grant_.subject == key || (!key.empty() && guest_key_ == key)) return true;
  return std::any_of(channels_.begin(), channels_.end(),
                     [&](const auto& one) { return uses(one.second, key); });
}

bool client::uses(const channel& x, std::string_view key) const {
  return grant_.subject == key || guest_key_ == key || x.key == key || x.later_key == key
         || (x.waiting && x.waiting->key == key);
}

void client::collect_keys(std::vector<std::string>& keys) const {
  const auto add = [&keys](const std::string& key) {
    if (!key.empty() && (keys.empty() || keys.back() != key)) keys.push_back(key);
  };
  add(grant_.subject.value_or(""));
  add(guest_key_);
  for (const auto& [topic, x] : channels_) {
    add(x.key);
    add(x.later_key);
    if (x.waiting) add(x.waiting->key);
  }
}

void client::close_for_good(channel_map::iterator which, actions& out) {
  const auto& [topic, x] = *which;
  // Without a reply, the join times out, and phoenix.js repeats it in spite of `phx_close`.
  if (x.state == phase::joining)
    out.push_back(send_text{encode_reply(x.join_ref, x.track_ref, topic, false,
                                         reason("unauthorized", removed_by_backend))});
  auto text = close_text(topic, x.join_ref);
  drop(which, out);
  out.push_back(send_text{std::move(text)});
}

actions client::close_channel(const std::string& topic, std::string_view key) {
  actions out;
  const auto found = channels_.find(topic);
  if (found == channels_.end() || !uses(found->second, key)) return out;
  close_for_good(found, out);
  return out;
}

actions client::close_channels() {
  actions out;
  while (!channels_.empty()) close_for_good(channels_.begin(), out);
  return out;
}

actions client::ended() {
  actions out;
  for (const auto& [topic, x] : channels_)
    if (x.listens && x.state != phase::joining) out.push_back(stop_listening{x.id, topic});
  channels_.clear();
  updating_.clear();
  retries_.clear();
  pending_.reset();
  deadlines_.clear();
  return out;
}

} // namespace rollcall::gateway
