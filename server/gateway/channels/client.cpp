#include "gateway/channels/client.hpp"

#include "gateway/auth/rules.hpp"
#include "gateway/basics/ban_list.hpp"
#include "gateway/channels/replies.hpp"
#include "rollcall/options.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::gateway {

namespace {

void refuse_frame(actions& out, const bad_frame& x, std::string_view code) {
  out.push_back(refused{refused::what::frame, x.why});
  out.push_back(send_text{encode_reply(x.join_ref, x.ref, x.topic, false, reason(code, x.why))});
}

actions refused_frame(std::variant<frame, bad_frame> decoded, std::string_view code,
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

bool denies_access(const action& x) {
  const auto* refusal = std::get_if<refused>(&x);
  return refusal != nullptr && refusal->why == refused::what::unauthorized;
}

// Without a `join_ref`, these apply to whichever attempt the client is at. The error cancels a
// join that is on its way, which phoenix.js would otherwise repeat after its timeout.
void stop_retries(actions& out, const std::string& topic, std::string_view payload = "{}") {
  for (const auto* event : {"phx_error", "phx_close"})
    out.push_back(send_text{encode_push("null", "null", topic, event, payload)});
}

void tell_realtime_client(actions& out, const std::string& topic, std::string_view refusal) {
  out.push_back(
      send_text{encode_push("null", "null", topic, "system", closing_notice(topic, refusal))});
}

} // namespace

client::client(const client_limits& limits, grant rights, key_generator random_key,
               client_setup setup)
    : random_key_(std::move(random_key)),
      shared_(limits, std::move(rights), random_key_, std::move(setup)) {}

// -- messages

actions client::receive(std::string_view text, instant now) {
  actions out;
  out.reserve(2); // an event and its reply
  take(decode_frame(text, shared_.setup.form), now, out);
  return out;
}

actions client::receive_binary(std::string_view bytes, instant now) {
  actions out;
  auto decoded = decode_binary(bytes);
  if (const auto* bad = std::get_if<bad_frame>(&decoded))
    if (const auto found = channels_.find(bad->topic);
        found != channels_.end() && found->second.dialect() == channel_dialect::realtime)
      out.push_back(send_text{
          encode_push("null", "null", bad->topic, "system", not_broadcast(bad->topic, bad->why))});
  take(std::move(decoded), now, out);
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
  if (f.event != "phx_leave") return reply_unmatched(out, f);
  rejoins_.on_leave(f.topic, f.join_ref, now);
  reply(out, f, true, "{}");
}

void client::handle(frame& f, channel_map::iterator found, instant now, actions& out) {
  auto& known = found->second;
  const auto& join_ref = known.address().join_ref;
  if (f.join_ref != "null" && f.join_ref != join_ref) return; // it belongs to an earlier join
  f.join_ref = join_ref;
  if (known.state() != phase::joining) known.confirm_join();
  if (f.event == "phx_leave") {
    if (known.state() == phase::joining) rejoins_.on_leave_before_reply(retry_of(known), now);
    auto last = known.address().farewell("phx_close");
    drop(found, out);
    reply(out, f, true, "{}");
    out.push_back(std::move(last));
  } else if (f.event == "access_token" && known.state() != phase::joining) {
    // It must not expire behind a track that waits.
    tokens_.on_message(f, known.dialect() == channel_dialect::realtime, now, out);
  } else {
    known.receive(f, now, out);
  }
}

void client::release_early(channel_map::iterator which, instant now, actions& out) {
  const auto topic = which->first;
  const auto id = which->second.address().id;
  for (auto& f : which->second.take_early()) {
    const auto at = channels_.find(topic); // a message may end the channel
    if (at != channels_.end() && at->second.address().id == id)
      handle(f, at, now, out);
    else
      reply_unmatched(out, f);
  }
}

// -- joins

void client::join(frame& f, instant now, actions& out) {
  // As in Phoenix, a second join closes the first channel, even if the join fails.
  if (const auto old = channels_.find(f.topic); old != channels_.end()) {
    auto last = old->second.address().farewell("phx_close");
    drop(old, out);
    out.push_back(std::move(last));
  }
  rejoins_.on_attempt(f.topic, f.join_ref, now);
  auto fresh = read_join(f, shared_.setup.asks_joins);
  std::optional<key_origin> origin;
  if (shared_.joins.take(now))
    origin = check_join(f, fresh, out);
  else
    refuse_rate(out, f, "--join-rate");
  if (!origin) {
    if (std::ranges::any_of(out, denies_access)) end_grace(f.topic, departure::lost_permission, out);
    if (fresh.wrong != join_request::part::frame && fresh.key.size() <= limits{}.max_key_bytes)
      rejoins_.on_rejection(retry_of(f.topic, f.join_ref, fresh.key, now), now);
    return;
  }
  using rejoin = expected_rejoins::phase;
  const auto* former = rejoins_.find(f.topic);
  const auto earlier = former != nullptr ? former->state : rejoin::settled;
  const auto since = earlier == rejoin::waiting ? former->joined_at : now;
  channel_address address{next_id_++, f.topic, f.join_ref};
  const auto [at, is_new] =
      channels_.try_emplace(std::move(f.topic), shared_, std::move(address), f.ref, *origin, since);
  if (fresh.realtime) at->second.set_dialect(channel_dialect::realtime);
  // This check also ends the presence on her former gateway, so a ban must not skip it.
  const auto& check_removal = shared_.setup.is_removed;
  const auto& hidden = rights().hidden.name;
  const bool is_removed = check_removal
                          && (check_removal(at->first, rights().subject.value_or(fresh.key))
                              || (hidden && check_removal(at->first, *hidden)));
  if (const auto end = ban_end(at->first, fresh.key)) {
    out.push_back(refused{refused::what::unauthorized});
    return close_for_good(at, departure::banned, out, ban_list::notice(*end));
  }
  if (is_removed || earlier == rejoin::removed) return close_for_good(at, departure::removed, out);
  if (!shared_.setup.asks_joins) return admit(at, fresh, now, out);
  at->second.admission().hold(std::move(fresh));
  at->second.ask_joins(out);
}

std::optional<key_origin> client::check_join(const frame& f, join_request& fresh, actions& out) {
  using part = join_request::part;
  const limits sizes;
  const auto wrong = [&](std::string_view why, std::string_view message) {
    refuse(out, f, why, refused::what::payload, message);
    return std::nullopt;
  };
  if (fresh.wrong == part::frame) return wrong(fresh.error, fresh.message);
  if (channels_.size() >= shared_.limits.max_channels) {
    refuse(out, f, "limit_reached", refused::what::channels,
           "too many channels for --max-channels: leave another one first");
    return std::nullopt;
  }
  if (fresh.wrong == part::settings) return wrong(fresh.error, fresh.message);
  if (fresh.realtime && !accepts(f, *fresh.realtime, out)) return std::nullopt;
  const topic_access access{shared_.who, f.topic};
  // `joins` can admit whom it gets, so it must get nobody without a valid token.
  if ((!shared_.setup.asks_joins || shared_.who.lacks_token())
      && !access.require(access.needed_by(fresh), f, out))
    return std::nullopt;
  if (fresh.wrong == part::presence) return wrong(fresh.error, fresh.message);
  if (fresh.tracks) fresh.data = shared_.who.vouched(std::move(fresh.data));
  if (!fresh.data.valid()) return wrong(to_string(fresh.data.why()), describe(fresh.data.why()));
  const bool default_key = fresh.key.empty();
  if (fresh.key.size() > sizes.max_key_bytes) return wrong("too_large", key_form);
  const auto as = access.require(access_to::use_key, f, out, fresh.key);
  if (!as) return std::nullopt;
  if ((fresh.tracks || fresh.realtime) && default_key) {
    if (as.key.size() > sizes.max_key_bytes) return wrong("too_large", key_form);
    fresh.key = as.role == caller_role::service ? random_key_() : std::string{as.key};
  }
  if (fresh.wrong == part::payload) return wrong(fresh.error, fresh.message);
  if (!default_key) return key_origin::chosen;
  return as.role == caller_role::user ? key_origin::subject : key_origin::random;
}

bool client::accepts(const frame& f, const realtime_join& x, actions& out) {
  if (!x.access_token.empty() && !tokens_.on_join(f, x.access_token, out)) return false;
  if (x.replay) {
    refuse(out, f, "unsupported", refused::what::payload, nothing_is_stored);
    return false;
  }
  if (!x.is_private || shared_.setup.options == nullptr) return true;
  const auto why = why_not_private(*shared_.setup.options, *shared_.setup.rules, f.topic);
  if (!why.empty()) refuse(out, f, "unauthorized", refused::what::unauthorized, why);
  return why.empty();
}

void client::admit(channel_map::iterator which, join_request& fresh, instant now, actions& out) {
  auto& [topic, x] = *which;
  if (!x.admit(fresh, out)) {
    end_grace(topic, departure::lost_permission, out);
    rejoins_.on_rejection(retry_of(topic, x.address().join_ref, fresh.key, x.joined_at()), now);
    return drop(which, out);
  }
  if (x.state() != phase::joined) return;
  rejoins_.settle(topic);
  release_early(which, now, out);
}

expected_rejoins::channel client::retry_of(const std::string& topic, const std::string& join_ref,
                                           const std::string& key, instant joined_at) const {
  const bool is_own = topic_access{shared_.who, topic}.allows(access_to::use_key, key);
  return {topic, join_ref, is_own ? key : std::string{}, joined_at};
}

expected_rejoins::channel client::retry_of(const client_channel& x) {
  return {x.address().topic, x.address().join_ref, x.key(), x.joined_at()};
}

// -- answers of the application and the tracker

actions client::answered(channel_id id, std::uint64_t number, const answer::outcome& how,
                         instant now, decider by) {
  if (number != 0) return shared_.events.answered(number, how);
  actions out;
  const auto at = std::ranges::find(channels_, id, id_of);
  if (at == channels_.end()) return out;
  const auto what = at->second.admission().on_answer(at->first, how, by);
  if (what == channel_admission::verdict::reject_join && by == decider::application
      && !suggests_outage(how.reason))
    end_grace(at->first, departure::lost_permission, out);
  carry_out(what, at, how, now, out);
  return out;
}

void client::carry_out(channel_admission::verdict what, channel_map::iterator at,
                       const answer::outcome& how, instant now, actions& out) {
  using verdict = channel_admission::verdict;
  auto& x = at->second;
  switch (what) {
  case verdict::none:
    return;
  case verdict::ask_again:
    return x.ask_joins(out);
  case verdict::reject_join: {
    const auto why = how.what == answer::outcome::kind::refused
                         ? reason(how.reason, how.message)
                         : reason(to_string(how.response.why()));
    out.push_back(refused{refused::what::unauthorized});
    x.reject_join(why, out);
    rejoins_.on_rejection(retry_of(x), now, how.reason == "timed_out");
    return drop(at, out);
  }
  case verdict::admit:
    return admit(at, *x.admission().take_join(), now, out);
  case verdict::keep:
  case verdict::keep_and_ask:
    x.on_readmitted();
    if (!x.has_permissions()) return close_for_good(at, departure::lost_permission, out);
    return what == verdict::keep ? use_new_permissions(at, out) : x.ask_joins(out);
  case verdict::retry: {
    const bool has_grace = !x.presence().is_anonymous();
    rejoins_.on_failed_renewal(retry_of(x), !x.is_join_confirmed(), has_grace);
    out.push_back(refused{refused::what::unauthorized});
    return fail(at, how.reason, how.message, departure::failed, out, has_grace);
  }
  case verdict::rejoin:
  case verdict::expel:
    out.push_back(refused{refused::what::unauthorized});
    out.push_back(expelled{how.reason});
    if (what == verdict::expel)
      return close_for_good(at, departure::lost_permission, out, reason(how.reason, how.message));
    rejoins_.on_failure(retry_of(x), !x.is_join_confirmed(), now);
    return fail(at, how.reason, how.message, departure::failed, out);
  }
}

actions client::tracked(channel_id id, const tracker_answer& answer, instant now) {
  actions out;
  const auto at = std::ranges::find(channels_, id, id_of);
  if (at == channels_.end()) return out; // the client left meanwhile, and stop_tracking was emitted
  // A failed join forgets its key.
  auto retry = answer.error.empty() ? expected_rejoins::channel{} : retry_of(at->second);
  if (at->second.on_tracked(answer, now, out)) {
    rejoins_.settle(at->first);
    release_early(at, now, out);
  } else {
    rejoins_.on_rejection(std::move(retry), now);
    drop(at, out);
  }
  return out;
}

actions client::updated(channel_id id, const std::string& topic, const std::string& ref,
                        const tracker_answer& answer) {
  actions out;
  const auto found = channels_.find(topic);
  if (found == channels_.end() || id_of(*found) != id) return out;
  const bool ok = answer.error.empty();
  if (!ref.empty()) out.push_back(found->second.address().reply(ref, ok, tracker_response(answer)));
  if (!found->second.presence().on_updated(ref, ok))
    fail(found, answer.error, "the meta cannot take the claims of the new token: join again",
         departure::failed, out);
  return out;
}

actions client::replaced(const update_meta& x) {
  actions out;
  const auto found = channels_.find(x.topic);
  if (found != channels_.end() && id_of(*found) == x.channel && !x.ref.empty())
    out.push_back(replaced_reply(found->second.address().join_ref, x.ref, x.topic));
  return out;
}

// -- time

std::optional<instant> client::wake_time() const {
  const auto when =
      std::min({tokens_.wake_time(), shared_.tracks.wake_time(), shared_.updates.wake_time()});
  return when == instant::max() ? std::nullopt : std::optional{when};
}

void client::on_resumed(instant::duration frozen) noexcept {
  shared_.joins.add_time(frozen);
  shared_.updates.add_time(frozen);
  for (auto& [topic, x] : channels_) x.on_resumed(frozen);
}

actions client::wake(instant now) {
  actions out;
  tokens_.wake(now, out);
  while (const auto topic = shared_.tracks.take_due(now)) channels_.at(*topic).retry_track(out);
  const auto if_waiting = [this](const std::string& topic) {
    const auto found = channels_.find(topic);
    const bool waits = found != channels_.end() && found->second.presence().has_delayed_update();
    return waits ? &found->second.presence() : nullptr;
  };
  while (auto* x = shared_.updates.take_due(now, if_waiting)) x->send_delayed_update(out);
  return out;
}

// -- tokens

void client::sign_out(std::string_view why, actions& out) {
  shared_.who.sign_out();
  end_graces_of_user(out);
  while (!channels_.empty())
    fail(channels_.begin(), "unauthorized", why, departure::other_user, out);
}

std::string client::take_grant(grant given, bool may_switch, actions& out) {
  auto who = shared_.who.with_grant(std::move(given), random_key_);
  const auto& fresh = who.rights();
  const auto &user = user_of(rights()), &next_user = user_of(fresh);
  if (!may_switch)
    for (const auto& [topic, x] : channels_)
      if (!x.suits(who) || (user && next_user && user != next_user && !x.presence().key().empty()))
        return "the token is for a different key than the one this connection uses: connect again";
  const bool other_user = may_switch && user && user != next_user;
  // Her channels must keep rejoining, as after `sign_out`, or they would miss her next sign-in.
  const bool signs_out = other_user && !next_user;
  const bool asks_again = shared_.setup.asks_joins && !have_same_claims(rights(), fresh);
  if (user != next_user || rights().subject != fresh.subject) end_graces_of_user(out);
  shared_.who = std::move(who);
  out.push_back(renewed{});
  for (auto next = channels_.begin(); next != channels_.end();) {
    const auto at = next++;
    auto& x = at->second;
    if (const auto end = ban_end(at->first, x.key())) {
      close_for_good(at, departure::banned, out, ban_list::notice(*end));
    } else if (!signs_out && !x.has_permissions()) {
      close_for_good(at, departure::lost_permission, out);
    } else if (other_user || (may_switch && !x.can_keep_key())) {
      fail(at, "user_changed", "the token is for another user: join again", departure::other_user,
           out);
    } else {
      x.on_new_identity();
      if (asks_again && x.admission().on_new_claims()) x.ask_joins(out);
      if (!shared_.setup.asks_joins) use_new_permissions(at, out);
    }
  }
  return {};
}

// A page of supabase-js tracks after each join, so only a rejoin makes it try again.
void client::use_new_permissions(channel_map::iterator at, actions& out) {
  if (!at->second.may_repeat_track()) return at->second.listen_if_allowed(out);
  fail(at, "user_changed", "the new token allows the track that was denied: join again",
       departure::other_user, out);
}

// -- queries

bool client::has_channel(channel_id id) const {
  return std::ranges::find(channels_, id, id_of) != channels_.end();
}

bool client::is_anonymous(const std::string& topic) const {
  const auto found = channels_.find(topic);
  return found != channels_.end() && found->second.presence().is_anonymous();
}

std::vector<std::pair<std::string, std::string>> client::presences() const {
  std::vector<std::pair<std::string, std::string>> all;
  for (const auto& [topic, x] : channels_)
    if (x.presence().is_tracked()) all.emplace_back(topic, x.key());
  return all;
}

bool client::uses(std::string_view key) const {
  if (user_of(rights()) == key || (!key.empty() && shared_.who.guest_key() == key)) return true;
  return std::any_of(channels_.begin(), channels_.end(),
                     [&](const auto& one) { return uses(one.second, key); });
}

bool client::uses(const client_channel& x, std::string_view key) const {
  return shared_.who.has_key(key) || x.key() == key;
}

std::optional<millis> client::ban_end(const std::string& topic,
                                      const std::string& channel_key) const {
  const auto end_of = [&](const std::string& key) {
    return key.empty() || !shared_.setup.ban_end ? std::nullopt : shared_.setup.ban_end(topic, key);
  };
  const auto& own_key = rights().subject ? *rights().subject : shared_.who.guest_key();
  const auto own = std::max(end_of(own_key), rights().hidden.name.and_then(end_of));
  return channel_key == own_key ? own : std::max(own, end_of(channel_key));
}

millis client::end_of_general_bans() const {
  std::optional<millis> end;
  for (const auto& [topic, x] : channels_) end = std::max(end, ban_end({}, x.key()));
  for (const auto& x : rejoins_.all())
    end = std::max({end, ban_end({}, x.key), ban_end({}, x.key_in_grace)});
  return end.value_or(millis{0});
}

std::vector<std::string> client::keys_in(const std::string& topic) const {
  const auto found = channels_.find(topic);
  return shared_.who.keys_with(found == channels_.end() ? std::string{} : found->second.key());
}

bool client::retries_with(std::string_view key, instant now) const {
  return !key.empty() && std::ranges::any_of(rejoins_.all(), [&](const auto& x) {
    return x.state_at(now) == expected_rejoins::phase::waiting && x.key == key;
  });
}

void client::collect_keys(std::vector<std::string>& keys, instant now) const {
  const auto add = [&keys](const std::string& key) {
    if (!key.empty() && (keys.empty() || keys.back() != key)) keys.push_back(key);
  };
  add(user_of(rights()).value_or(""));
  add(shared_.who.guest_key());
  for (const auto& x : rejoins_.all())
    if (x.state_at(now) == expected_rejoins::phase::waiting) add(x.key);
  for (const auto& [topic, x] : channels_) add(x.key());
}

// -- the end of channels

void client::drop(channel_map::iterator which, actions& out, const char* why, bool has_grace) {
  which->second.stop(why, has_grace, out);
  channels_.erase(which);
}

void client::end_grace(const std::string& topic, const char* why, actions& out) {
  if (const auto* x = rejoins_.find(topic); x != nullptr && !x->key_in_grace.empty())
    out.push_back(stop_grace{topic, x->key_in_grace, why});
}

void client::end_graces_of_user(actions& out) {
  for (const auto& x : rejoins_.all())
    if (!x.key_in_grace.empty())
      out.push_back(stop_grace{x.topic, x.key_in_grace, departure::other_user});
  rejoins_.forget_keys();
}

void client::fail(channel_map::iterator which, std::string_view code, std::string_view message,
                  const char* why, actions& out, bool has_grace) {
  auto last = which->second.address().farewell("phx_error", reason(code, message));
  drop(which, out, why, has_grace);
  out.push_back(std::move(last));
}

actions client::fail_channel(const std::string& topic, std::string_view code,
                             std::string_view message, instant now) {
  actions out;
  const auto found = channels_.find(topic);
  if (found == channels_.end()) return out;
  rejoins_.on_failure(retry_of(found->second), !found->second.is_join_confirmed(), now);
  fail(found, code, message, departure::failed, out);
  return out;
}

void client::close_for_good(channel_map::iterator which, const char* why, actions& out,
                            const std::optional<std::string>& refusal) {
  const auto& [topic, x] = *which;
  const bool lacks_permission = std::string_view{why} == departure::lost_permission;
  const auto told = refusal.value_or(
      reason("unauthorized", lacks_permission ? why : "the backend has removed this user"));
  if (x.dialect() == channel_dialect::realtime && (refusal || lacks_permission))
    tell_realtime_client(out, topic, told);
  // Without a reply, the join times out, and phoenix.js repeats it in spite of `phx_close`.
  if (x.state() == phase::joining) x.reject_join(told, out);
  auto last = x.address().farewell("phx_close", refusal.value_or("{}"));
  end_grace(topic, why, out);
  rejoins_.settle(topic);
  drop(which, out, why);
  out.push_back(std::move(last));
}

actions client::close_channel(const std::string& topic, std::string_view key, instant before,
                              const char* why) {
  actions out;
  const auto found = channels_.find(topic);
  if (found == channels_.end() || found->second.joined_at() > before || !uses(found->second, key))
    return out;
  std::optional<std::string> refusal;
  if (std::string_view{why} == departure::banned)
    refusal = ban_list::notice(ban_end(topic, found->second.key()).value_or(millis{0}));
  close_for_good(found, why, out, refusal);
  return out;
}

bool client::close_rejoin(const std::string& topic, std::string_view key, instant before,
                          instant now) {
  auto* x = rejoins_.find(topic);
  if (x == nullptr || x->state_at(now) != expected_rejoins::phase::waiting || x->joined_at > before)
    return false;
  if (!shared_.who.has_key(key) && x->key != key) return false;
  x->state = expected_rejoins::phase::removed;
  return true;
}

actions client::close_channels(const char* why) {
  actions out;
  const bool is_ban = std::string_view{why} == departure::banned;
  const auto general_end = is_ban ? end_of_general_bans() : millis{0};
  const auto refusal_in = [&](const std::string& topic,
                              const std::string& key) -> std::optional<std::string> {
    if (!is_ban) return std::nullopt;
    return ban_list::notice(std::max(general_end, ban_end(topic, key).value_or(millis{0})));
  };
  while (!channels_.empty()) {
    const auto first = channels_.begin();
    close_for_good(first, why, out, refusal_in(first->first, first->second.key()));
  }
  for (const auto& x : rejoins_.all()) {
    if (x.state != expected_rejoins::phase::settled) {
      const auto refusal = refusal_in(x.topic, x.key);
      if (refusal && x.topic.starts_with("realtime:")) tell_realtime_client(out, x.topic, *refusal);
      stop_retries(out, x.topic, refusal.value_or("{}"));
    }
    rejoins_.settle(x.topic);
  }
  return out;
}

actions client::close_removed_rejoins(instant now) const {
  actions out;
  for (const auto& x : rejoins_.all())
    if (x.state_at(now) == expected_rejoins::phase::removed) stop_retries(out, x.topic);
  return out;
}

actions client::ended() {
  actions out;
  for (const auto& [topic, x] : channels_) x.unlisten(out);
  channels_.clear();
  shared_.updates.clear();
  shared_.tracks.clear();
  tokens_.clear();
  return out;
}

} // namespace rollcall::gateway
