#include "gateway/channels/client.hpp"

#include "base/text.hpp"
#include "gateway/auth/claims.hpp"
#include "gateway/auth/rules.hpp"
#include "gateway/auth/sender.hpp"
#include "gateway/basics/json_parts.hpp"
#include "gateway/channels/replies.hpp"
#include "rollcall/options.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::gateway {

namespace json = boost::json;

namespace {

constexpr std::size_t most_keys_of_a_page = 1000;
constexpr std::size_t most_early_bytes = 256 * 1024; // of messages before the answer to a join

constexpr std::string_view join_limit = "--join-rate", event_limit = "--update-rate";

void refuse_frame(actions& out, const bad_frame& x, std::string_view code) {
  out.push_back(refused{refused::what::frame, x.why});
  out.push_back(send_text{encode_reply(x.join_ref, x.ref, x.topic, false, reason(code, x.why))});
}

void unmatched(actions& out, const frame& f) {
  out.push_back(send_text{encode_reply("null", f.ref, f.topic, false, reason("unmatched topic"))});
}

std::string close_text(std::string_view topic, std::string_view join_ref,
                       std::string_view payload = "{}") {
  return encode_push(join_ref, join_ref, topic, "phx_close", payload);
}

/// Reads an optional member; nothing if it has another type.
const json::value* member(const json::object& from, std::string_view name) {
  return from.if_contains({name.data(), name.size()});
}

/// Returns true if a broadcast of realtime-js asks to be stored.
bool asks_to_persist(const frame& f) {
  const auto has = [&f](std::string_view x) { return f.payload_text.find(x) != std::string::npos; };
  return (has("persist") || has("\\u")) && asks_for(f.parse_payload(), "persist");
}

std::string string_of(const json::value& x) {
  return {x.get_string().data(), x.get_string().size()};
}

bool denies_access(const action& x) {
  const auto* refusal = std::get_if<refused>(&x);
  return refusal != nullptr && refusal->why == refused::what::unauthorized;
}

} // namespace

client::client(const client_limits& limits, grant rights, std::function<std::string()> random_key,
               client_setup setup)
    : limits_(limits),
      grant_(std::move(rights)),
      random_key_(std::move(random_key)),
      setup_(std::move(setup)),
      joins_(limits.join_rate),
      updates_(limits.update_rate) {
  guest_key_ = guest_key_for(grant_);
}

std::string client::guest_key_for(const grant& rights) const {
  if (!needs_guest_key(rights)) return {};
  return guest_key_.empty() ? "guest:" + random_key_() : guest_key_;
}

access_request client::wanted(access_to what, std::string_view topic, const channel* in,
                              std::string_view key) const noexcept {
  return {what, topic, key, false, way_in::socket, guest_key_,
          in != nullptr && in->admission.grants_all()};
}

access_request client::wanted(const join_request& x, std::string_view topic,
                              const channel* in) const noexcept {
  const auto to_track = wanted(access_to::track, topic, in);
  // realtime-js tracks after its join. If it wants no presences, that may be all that it does.
  if (x.tracks || (x.realtime && !x.realtime->presences && decide(grant_, to_track))) return to_track;
  return wanted(access_to::read, topic, in);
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
  if (f.event == "phx_join") {
    join(f, now, out);
    if (std::ranges::any_of(out, denies_access)) end_grace(f.topic, departure::lost_permission, out);
    return;
  }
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
    // It must not expire behind a track that waits.
    tokens_.on_message(f, known.speaks == dialect::realtime, now, out);
  } else if (known.state != phase::joined) {
    if (early_bytes_ + f.bytes > most_early_bytes)
      return refuse(out, f, "not_joined", refused::what::payload,
                    "too many messages are waiting: send more after the join is answered");
    early_bytes_ += f.bytes;
    known.early.push_back(std::move(f));
  } else if (known.speaks == dialect::realtime && f.event == "presence") {
    change_presence(f, known, now, out);
  } else if (f.event == "update") {
    update(f, payload_as_meta(f.payload_text), known, now, out);
  } else if (f.event == "presence_list") {
    list(f, known, now, out);
  } else if (is_gateway_event(f.topic, f.event, false)) {
    reply(out, f, false, reason("unknown_event", gateway_event_text));
  } else {
    say(f, known, now, out);
  }
}

void client::drop(channel_map::iterator which, actions& out, const char* why, bool has_grace) {
  const auto& [topic, x] = *which;
  if (x.listens && x.state != phase::joining) out.push_back(stop_listening{x.id, topic});
  if (!x.key.empty()) out.push_back(stop_tracking{topic, x.key, why, has_grace});
  for (const auto& f : x.early) early_bytes_ -= f.bytes;
  for (const auto& f : x.early) unmatched(out, f);
  tracks_.forget(topic);
  channels_.erase(which);
}

void client::end_grace(const std::string& topic, const char* why, actions& out) {
  if (const auto* x = rejoins_.find(topic)) out.push_back(stop_grace{topic, x->key, why});
}

void client::end_graces_of_user(actions& out) {
  for (const auto& x : rejoins_.all())
    out.push_back(stop_grace{x.topic, x.key, departure::other_user});
  rejoins_.forget_keys();
}

void client::join(frame& f, instant now, actions& out) {
  // As in Phoenix, a second join closes the first channel, even if the join fails.
  if (const auto old = channels_.find(f.topic); old != channels_.end()) {
    const auto text = close_text(f.topic, old->second.join_ref);
    drop(old, out);
    out.push_back(send_text{text});
  }
  if (!take(joins_, join_limit, f, now, out)) return;
  using part = join_request::part;
  const limits sizes;
  const auto wrong = [&](std::string_view why, std::string_view message) {
    refuse(out, f, why, refused::what::payload, message);
  };
  auto fresh = read_join(f, setup_.asks_joins);
  if (fresh.wrong == part::frame) return wrong(fresh.error, fresh.message);
  if (channels_.size() >= limits_.max_channels)
    return refuse(out, f, "limit_reached", refused::what::channels,
                  "too many channels for --max-channels: leave another one first");
  if (fresh.wrong == part::settings) return wrong(fresh.error, fresh.message);
  if (fresh.realtime && !accepts(f, *fresh.realtime, out)) return;
  // `joins` can admit whom it gets, so it must get nobody without a valid token.
  if ((!setup_.asks_joins || lacks_token_) && !require(wanted(fresh, f.topic, nullptr), f, out))
    return;
  if (fresh.wrong == part::presence) return wrong(fresh.error, fresh.message);
  if (fresh.tracks) fresh.data = vouched(std::move(fresh.data));
  if (!fresh.data.valid()) return refuse_meta(out, f, fresh.data);
  const bool default_key = fresh.key.empty();
  if (fresh.key.size() > sizes.max_key_bytes) return wrong("too_large", key_form);
  const auto as = require(wanted(access_to::use_key, f.topic, nullptr, fresh.key), f, out);
  if (!as) return;
  if ((fresh.tracks || fresh.realtime) && default_key) {
    if (as.key.size() > sizes.max_key_bytes) return wrong("too_large", key_form);
    fresh.key = as.role == caller_role::service ? random_key_() : std::string{as.key};
  }
  if (fresh.wrong == part::payload) return wrong(fresh.error, fresh.message);
  channel x;
  x.id = next_id_++;
  x.joined_at = now;
  x.join_ref = f.join_ref;
  x.track_ref = f.ref;
  x.events = token_bucket{limits_.update_rate};
  x.default_key = default_key;
  x.anonymous = default_key && as.role != caller_role::user;
  const auto at = channels_.emplace(f.topic, std::move(x)).first;
  if (const auto* former = rejoins_.find(f.topic)) {
    if (former->state == expected_rejoins::phase::removed)
      return close_for_good(at, departure::removed, out);
    if (former->state == expected_rejoins::phase::waiting) at->second.joined_at = former->joined_at;
  }
  if (setup_.is_removed && setup_.is_removed(f.topic, grant_.subject.value_or(fresh.key)))
    return close_for_good(at, departure::removed, out);
  if (!setup_.asks_joins) return admit(at, fresh, now, out);
  at->second.admission.hold(std::move(fresh));
  ask_joins(f.topic, at->second, out);
}

bool client::accepts(const frame& f, const realtime_join& x, actions& out) {
  if (!x.access_token.empty() && !tokens_.on_join(f, x.access_token, out)) return false;
  if (x.replay) {
    refuse(out, f, "unsupported", refused::what::payload, nothing_is_stored);
    return false;
  }
  if (!x.is_private || setup_.options == nullptr) return true;
  const auto why = why_not_private(*setup_.options, *setup_.rules, f.topic);
  if (!why.empty()) refuse(out, f, "unauthorized", refused::what::unauthorized, why);
  return why.empty();
}

bool client::allows(const std::string& topic, const channel& x, access_to what) const noexcept {
  return static_cast<bool>(decide(grant_, wanted(what, topic, &x)));
}

void client::admit(channel_map::iterator which, join_request& fresh, instant now, actions& out) {
  const auto& topic = which->first;
  auto& x = which->second;
  // The token may have changed while the application decided.
  const auto to = reply_address(x.join_ref, x.track_ref, topic, "phx_join");
  if (!require(wanted(fresh, topic, &x), to, out)
      || !require(wanted(access_to::use_key, topic, &x, fresh.key), to, out)) {
    end_grace(topic, departure::lost_permission, out);
    return drop(which, out);
  }
  rejoins_.settle(topic);
  x.listens = allows(topic, x, access_to::read);
  if (fresh.tracks) {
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
  response = x.admission.complete_reply(std::move(response));
  out.push_back(send_text{encode_reply(x.join_ref, x.track_ref, topic, true, response)});
  if (x.listens)
    out.push_back(start_listening{x.id, topic, x.join_ref, fresh.realtime.has_value(),
                                  !fresh.realtime || fresh.realtime->presences});
  if (fresh.realtime && fresh.realtime->tables)
    out.push_back(send_text{encode_push("null", "null", topic, "system", no_tables(topic))});
  release_early(which, now, out);
}

// -- questions to the application

ask_application client::question(const std::string& topic, const channel& x, std::uint64_t number,
                                 std::string event, meta payload) const {
  const auto* held = x.admission.held_join();
  const auto& key = held ? held->key : x.key.empty() ? x.later_key : x.key;
  const auto where = wanted(access_to::read, topic, number == 0 ? nullptr : &x);
  return {x.id,
          number,
          {topic, std::move(event), std::move(payload), key, grant_.claims},
          {usable_permissions(grant_, where), grant_.subject.value_or("")},
          setup_.answer_timeout};
}

void client::ask_joins(const std::string& topic, channel& x, actions& out) const {
  auto asked = question(topic, x, 0, {}, x.admission.payload());
  asked.who.is_renewal = x.admission.on_question(asked.who.user);
  out.push_back(std::move(asked));
}

actions client::answered(channel_id id, std::uint64_t number, const answer::outcome& how,
                         instant now, decider by) {
  if (number != 0) return events_.answered(number, how);
  actions out;
  const auto at = std::find_if(channels_.begin(), channels_.end(),
                               [&](const auto& one) { return one.second.id == id; });
  if (at == channels_.end()) return out;
  const auto what = at->second.admission.on_answer(at->first, how, by);
  if (what == channel_admission::verdict::reject_join && by == decider::application
      && !suggests_outage(how.reason))
    end_grace(at->first, departure::lost_permission, out);
  carry_out(what, at, how, now, out);
  return out;
}

void client::carry_out(channel_admission::verdict what, channel_map::iterator at,
                       const answer::outcome& how, instant now, actions& out) {
  using verdict = channel_admission::verdict;
  auto& [topic, x] = *at;
  switch (what) {
  case verdict::none:
    return;
  case verdict::ask_again:
    return ask_joins(topic, x, out);
  case verdict::reject_join: {
    const auto why = how.what == answer::outcome::kind::refused
                         ? reason(how.reason, how.message)
                         : reason(to_string(how.response.why()));
    out.push_back(refused{refused::what::unauthorized});
    out.push_back(send_text{encode_reply(x.join_ref, x.track_ref, topic, false, why)});
    return drop(at, out);
  }
  case verdict::admit:
    return admit(at, *x.admission.take_join(), now, out);
  case verdict::keep:
  case verdict::keep_and_ask:
    x.sender.clear();
    if (!check_permissions(at, out)) return;
    return what == verdict::keep ? listen_if_allowed(topic, x, out) : ask_joins(topic, x, out);
  case verdict::retry:
    rejoins_.add({topic, x.key.empty() ? x.later_key : x.key, x.joined_at}, limits_.max_channels);
    out.push_back(refused{refused::what::unauthorized});
    return fail(at, how.reason, how.message, departure::failed, out, !x.anonymous);
  case verdict::rejoin:
  case verdict::expel:
    out.push_back(refused{refused::what::unauthorized});
    out.push_back(expelled{how.reason});
    if (what == verdict::rejoin) return fail(at, how.reason, how.message, departure::failed, out);
    return close_for_good(at, departure::lost_permission, out, reason(how.reason, how.message));
  }
}

// -- tokens

void client::sign_out(std::string_view why, actions& out) {
  grant none;
  none.expires = grant_.expires;
  grant_ = std::move(none);
  guest_key_.clear();
  lacks_token_ = true;
  end_graces_of_user(out);
  while (!channels_.empty())
    fail(channels_.begin(), "unauthorized", why, departure::other_user, out);
}

std::string client::take_grant(grant fresh, bool may_switch, actions& out) {
  auto guest_key = guest_key_for(fresh);
  if (!may_switch)
    for (const auto& [topic, x] : channels_) {
      auto same_key = wanted(access_to::use_key, topic, &x, x.key.empty() ? x.later_key : x.key);
      same_key.guest_key = guest_key;
      if (!decide(fresh, same_key))
        return "the token is for a different key than the one this connection uses: connect again";
    }
  const bool other_user =
      may_switch && !grant_.guest && grant_.subject && grant_.subject != fresh.subject;
  // Her channels must keep rejoining, as after `sign_out`, or they would miss her next sign-in.
  const bool signs_out = other_user && !fresh.subject;
  const bool asks_again = setup_.asks_joins && !have_same_claims(grant_, fresh);
  if (grant_.subject != fresh.subject) end_graces_of_user(out);
  grant_ = std::move(fresh);
  lacks_token_ = false;
  guest_key_ = std::move(guest_key);
  out.push_back(renewed{});
  for (auto next = channels_.begin(); next != channels_.end();) {
    const auto at = next++;
    auto& [topic, x] = *at;
    x.sender.clear();
    const auto* held = x.admission.held_join();
    if (!held && !signs_out && !check_permissions(at, out)) continue;
    const auto use = [&](const std::string& key) {
      return decide(grant_, wanted(access_to::use_key, at->first, &at->second, key));
    };
    const bool keeps_key = held
                               ? static_cast<bool>(use(held->key))
                               : use(x.key) && ((x.default_key && !tracks_.contains(topic)) || use(x.later_key));
    if (other_user || (may_switch && !keeps_key)) {
      fail(at, "user_changed", "the token is for another user: join again", departure::other_user,
           out);
      continue;
    }
    if (const auto as = use(x.later_key); !as) { // a guest who is not tracked signs in
      x.later_key = as.key;
      x.anonymous = as.role == caller_role::guest;
    }
    if (asks_again && x.admission.on_new_claims()) ask_joins(topic, x, out);
    if (!setup_.asks_joins) listen_if_allowed(topic, x, out);
  }
  return {};
}

bool client::check_permissions(channel_map::iterator at, actions& out) {
  const auto& [topic, x] = *at;
  const bool needs_track = !x.key.empty() || !x.listens;
  if ((!x.listens || allows(topic, x, access_to::read))
      && (!needs_track || allows(topic, x, access_to::track)))
    return true;
  close_for_good(at, departure::lost_permission, out);
  return false;
}

void client::listen_if_allowed(const std::string& topic, channel& x, actions& out) const {
  if (x.listens || !allows(topic, x, access_to::read)) return;
  x.listens = true;
  if (x.state != phase::joining)
    out.push_back(start_listening{x.id, topic, x.join_ref, x.speaks == dialect::realtime});
}

void client::fail(channel_map::iterator which, std::string_view code, std::string_view message,
                  const char* why, actions& out, bool has_grace) {
  const auto& join_ref = which->second.join_ref;
  auto text = encode_push(join_ref, join_ref, which->first, "phx_error", reason(code, message));
  drop(which, out, why, has_grace);
  out.push_back(send_text{std::move(text)});
}

actions client::fail_channel(const std::string& topic, std::string_view code,
                             std::string_view message) {
  actions out;
  if (const auto found = channels_.find(topic); found != channels_.end())
    fail(found, code, message, departure::failed, out);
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
  auto [what, read] = read_realtime_presence(f.parse_payload());
  if (what == realtime_presence::kind::untrack) {
    tracks_.forget(f.topic);
    if (x.update) out.push_back(replaced_reply(x.join_ref, x.update->ref, f.topic));
    x.update.reset();
    if (!x.key.empty()) out.push_back(stop_tracking{f.topic, std::exchange(x.key, {})});
    return reply(out, f, true, "{}");
  }
  if (what == realtime_presence::kind::malformed)
    return refuse(out, f, "bad_payload", refused::what::payload,
                  R"(the payload must be {"event":"track","payload":META} or {"event":"untrack"})");
  if (!x.key.empty()) return update(f, std::move(read), x, now, out);
  tracks_.forget(f.topic);
  if (!require(wanted(access_to::track, f.topic, &x, x.later_key), f, out)) return;
  if (const auto* why = std::get_if<std::string>(&read))
    return refuse(out, f, "bad_meta", refused::what::payload, *why);
  auto fresh = vouched(std::get<meta>(read));
  if (!fresh.valid()) return refuse_meta(out, f, fresh);
  tracks_.add(f.topic, std::get<meta>(std::move(read)));
  if (std::exchange(x.has_tracked, true) && !take(joins_, join_limit, f, now, out))
    return tracks_.retry_later(f.topic, now);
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
    tracks_.forget(topic);
  else
    tracks_.retry_later(topic, now);
  release_early(which, now, out);
}

void client::retry_tracks(instant now, actions& out) {
  while (const auto due = tracks_.take_due(now)) {
    auto& [topic, x] = *channels_.find(*due);
    auto data = vouched(tracks_.meta_of(topic)); // The token may have changed.
    if (!data.valid() || !decide(grant_, wanted(access_to::track, topic, &x, x.later_key))) {
      tracks_.forget(topic);
      continue;
    }
    x.key = x.later_key;
    x.track_ref.clear();
    x.state = phase::tracking;
    out.push_back(start_tracking{x.id, topic, x.key, std::move(data)});
  }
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
    response = x.admission.complete_reply(std::move(response));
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
  auto when = std::min(tokens_.wake_time(), tracks_.wake_time());
  if (!updating_.empty()) when = std::min(when, updates_.next());
  return when == instant::max() ? std::nullopt : std::optional{when};
}

actions client::wake(instant now) {
  actions out;
  tokens_.wake(now, out);
  retry_tracks(now, out);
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

broadcast client::make_event(const std::string& topic, channel& x, const access_decision& as,
                             std::string tail) const {
  if (setup_.options != nullptr && setup_.options->event_sender) {
    if (x.sender.empty()) x.sender = sender_json(as, x.key.empty() ? x.later_key : x.key);
    add_sender(tail, x.sender);
  }
  return {x.id, topic, std::move(tail), x.to_sender || limits_.echo_events};
}

void client::say(frame& f, channel& x, instant now, actions& out) {
  if (!take(x.events, event_limit, f, now, out)) return;
  // The application may handle an event that the client could not send to the others.
  const auto to_send = wanted(access_to::broadcast, f.topic, &x);
  const auto as = setup_.asks_events ? decide(grant_, to_send) : require(to_send, f, out);
  if (!setup_.asks_events && !as) return;
  if (!trim(f.payload_text).starts_with('{'))
    return refuse(out, f, "bad_payload", refused::what::payload, not_an_object);
  if (!may_send(f, x, out)) return;
  if (setup_.gate != nullptr && !setup_.gate->admits_event(f.topic, f.bytes, x.usage))
    return reply(out, f, false,
                 R"({"reason":"overloaded","message":"the event was not sent: send fewer"})");
  auto tail = encode_tail(f.topic, f.event, f.payload_text);
  if (!setup_.asks_events) {
    out.push_back(make_event(f.topic, x, as, std::move(tail)));
    return reply(out, f, true, "{}");
  }
  if (events_.is_full(f.topic))
    return refuse(out, f, "limit_reached", refused::what::rate,
                  "too many events are waiting for a reply");
  auto read = payload_as_meta(f.payload_text);
  if (const auto* why = std::get_if<std::string>(&read))
    return refuse(out, f, "bad_payload", refused::what::payload, *why);
  if (const auto& payload = std::get<meta>(read); !payload.valid())
    return refuse_meta(out, f, payload);
  const auto number = next_question_++;
  std::optional<broadcast> if_passed;
  if (as) if_passed = make_event(f.topic, x, as, std::move(tail));
  events_.add(f.topic, {number, x.join_ref, std::move(f.ref), std::move(if_passed)});
  out.push_back(question(f.topic, x, number, std::move(f.event), std::get<meta>(std::move(read))));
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
  for (const auto& x : rejoins_.all())
    if (x.state == expected_rejoins::phase::waiting && !key.empty() && x.key == key) return true;
  return std::any_of(channels_.begin(), channels_.end(),
                     [&](const auto& one) { return uses(one.second, key); });
}

bool client::uses(const channel& x, std::string_view key) const {
  const auto* held = x.admission.held_join();
  return grant_.subject == key || guest_key_ == key || x.key == key || x.later_key == key
         || (held && held->key == key);
}

void client::collect_keys(std::vector<std::string>& keys) const {
  const auto add = [&keys](const std::string& key) {
    if (!key.empty() && (keys.empty() || keys.back() != key)) keys.push_back(key);
  };
  add(grant_.subject.value_or(""));
  add(guest_key_);
  for (const auto& x : rejoins_.all())
    if (x.state == expected_rejoins::phase::waiting) add(x.key);
  for (const auto& [topic, x] : channels_) {
    add(x.key);
    add(x.later_key);
    if (const auto* held = x.admission.held_join()) add(held->key);
  }
}

void client::close_for_good(channel_map::iterator which, const char* why, actions& out,
                            const std::optional<std::string>& refusal) {
  const auto& [topic, x] = *which;
  const auto* message =
      std::string_view{why} == departure::lost_permission ? why : "the backend has removed this user";
  // Without a reply, the join times out, and phoenix.js repeats it in spite of `phx_close`.
  if (x.state == phase::joining)
    out.push_back(send_text{encode_reply(x.join_ref, x.track_ref, topic, false,
                                         refusal.value_or(reason("unauthorized", message)))});
  auto text = close_text(topic, x.join_ref, refusal.value_or("{}"));
  end_grace(topic, why, out);
  rejoins_.settle(topic);
  drop(which, out, why);
  out.push_back(send_text{std::move(text)});
}

actions client::close_channel(const std::string& topic, std::string_view key, instant before) {
  actions out;
  const auto found = channels_.find(topic);
  if (found == channels_.end() || found->second.joined_at > before || !uses(found->second, key))
    return out;
  close_for_good(found, departure::removed, out);
  return out;
}

bool client::close_rejoin(const std::string& topic, std::string_view key, instant before) {
  auto* x = rejoins_.find(topic);
  if (x == nullptr || x->state != expected_rejoins::phase::waiting || x->joined_at > before)
    return false;
  if (grant_.subject != key && guest_key_ != key && x->key != key) return false;
  x->state = expected_rejoins::phase::removed;
  return true;
}

actions client::close_channels() {
  actions out;
  while (!channels_.empty()) close_for_good(channels_.begin(), departure::disconnected, out);
  return out;
}

actions client::ended() {
  actions out;
  for (const auto& [topic, x] : channels_)
    if (x.listens && x.state != phase::joining) out.push_back(stop_listening{x.id, topic});
  channels_.clear();
  updating_.clear();
  tracks_.clear();
  tokens_.clear();
  return out;
}

} // namespace rollcall::gateway
