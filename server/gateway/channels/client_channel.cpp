#include "gateway/channels/client_channel.hpp"

#include "gateway/auth/sender.hpp"
#include "gateway/channels/replies.hpp"
#include "json/names.hpp"

#include <utility>

namespace rollcall::gateway {

namespace {

constexpr std::size_t max_early_bytes = 256 * 1024; // for all channels of a client

} // namespace

client_channel::client_channel(channel_context& shared, channel_address address,
                               std::string join_reply_ref, key_origin origin, instant joined_at)
    : shared_(shared),
      address_(std::move(address)),
      joined_at_(joined_at),
      reply_ref_(std::move(join_reply_ref)),
      presence_(shared, address_, origin),
      events_(shared, address_.id) {}

const std::string& client_channel::key() const noexcept {
  const auto* held = admission_.held_join();
  return held != nullptr ? held->key : presence_.key();
}

// -- the join

void client_channel::ask_joins(actions& out) {
  // What the handler has granted before must not influence its next decision.
  auto who = topic_access{shared_.who, address_.topic}.describe();
  request what{address_.topic, {}, admission_.payload(), key(), shared_.who.rights().claims};
  who.is_renewal = admission_.on_question(who.user);
  out.push_back(ask_application{address_.id, 0, std::move(what), std::move(who),
                                shared_.setup.answer_timeout});
}

bool client_channel::admit(join_request& x, actions& out) {
  const auto& [id, topic, join_ref] = address_;
  // The token may have changed while the application decided.
  const auto to = reply_address(join_ref, reply_ref_, topic, "phx_join");
  if (!access().require(access().needed_by(x), to, out)
      || !access().require(access_to::use_key, to, out, x.key))
    return false;
  may_read_ = access().allows(access_to::read);
  if (x.tracks) {
    auto data = shared_.who.vouched(std::move(x.data));
    if (!data.valid()) {
      refuse_meta(out, to, data);
      return false;
    }
    presence_.track(std::move(x.key), std::move(data), may_read_, out);
    return true;
  }
  if (x.realtime) {
    dialect_ = channel_dialect::realtime;
    presence_.reserve(std::move(x.key));
    if (x.realtime->to_sender) events_.enable_echo();
  }
  accept_join(x.realtime ? x.realtime->response : "{}", out);
  if (may_read_)
    out.push_back(start_listening{id, topic, join_ref, x.realtime.has_value(),
                                  !x.realtime || x.realtime->presences});
  if (x.realtime && x.realtime->tables)
    out.push_back(send_text{encode_push("null", "null", topic, "system", no_tables(topic))});
  if (x.realtime && x.realtime->replication)
    out.push_back(send_text{encode_push("null", "null", topic, "system", no_replication(topic))});
  return true;
}

bool client_channel::on_tracked(const tracker_answer& result, instant now, actions& out) {
  if (state_ == phase::tracking) {
    state_ = phase::joined;
    if (!reply_ref_.empty())
      out.push_back(address_.reply(reply_ref_, result.error.empty(), tracker_response(result)));
    presence_.on_answer(result, now);
    presence_.refresh_claims();
    return true;
  }
  if (!result.error.empty()) {
    reject_join(reason(result.error), out);
    presence_.on_failed_join();
    return false;
  }
  std::string response = R"({"key":)";
  append_json_name(response, presence_.key());
  response.append(R"(,"ref":")").append(result.ref).append("\"}");
  accept_join(std::move(response), out);
  presence_.refresh_claims();
  if (may_read_) out.push_back(start_listening{address_.id, address_.topic, address_.join_ref});
  return true;
}

void client_channel::accept_join(std::string response, actions& out) {
  state_ = phase::joined;
  out.push_back(address_.reply(reply_ref_, true, admission_.complete_reply(std::move(response))));
}

void client_channel::reject_join(std::string_view why, actions& out) const {
  out.push_back(address_.reply(reply_ref_, false, why));
}

// -- messages

void client_channel::receive(frame& f, instant now, actions& out) {
  if (state_ != phase::joined) {
    hold_back(f, out);
  } else if (dialect_ == channel_dialect::realtime && f.event == "presence") {
    if (!presence_.on_message(f, access(), now, out)) return;
    reply_ref_ = std::move(f.ref);
    state_ = phase::tracking;
  } else if (f.event == "update") {
    presence_.update(f, payload_as_meta(f.payload_text), now, out);
  } else if (f.event == "presence_list") {
    events_.list(f, access(), now, out);
  } else if (is_gateway_event(f.topic, f.event, false)) {
    reply(out, f, false, reason("unknown_event", gateway_event_text));
  } else {
    events_.send(f, dialect_, access(), presence_.key(), now, out);
  }
}

void client_channel::hold_back(frame& f, actions& out) {
  if (shared_.early_bytes + f.bytes > max_early_bytes)
    return refuse(out, f, "not_joined", refused::what::payload,
                  "too many messages are waiting: send more after the join is answered");
  shared_.early_bytes += f.bytes;
  early_.push_back(std::move(f));
}

std::vector<frame> client_channel::take_early() noexcept {
  for (const auto& f : early_) shared_.early_bytes -= f.bytes;
  return std::exchange(early_, {});
}

void client_channel::retry_track(actions& out) {
  if (!presence_.retry(access(), out)) return;
  reply_ref_.clear();
  state_ = phase::tracking;
}

// -- permissions

bool client_channel::has_permissions() const noexcept {
  if (admission_.held_join() != nullptr) return true; // `admit` will check them.
  const bool needs_track = presence_.is_tracked() || !may_read_;
  return (!may_read_ || access().allows(access_to::read))
         && (!needs_track || access().allows(access_to::track));
}

bool client_channel::suits(const client_identity& who) const noexcept {
  const topic_access as{who, address_.topic, admission_.added_permissions()};
  return as.allows(access_to::use_key, presence_.key());
}

bool client_channel::can_keep_key() const {
  if (const auto* held = admission_.held_join())
    return access().allows(access_to::use_key, held->key);
  return presence_.can_keep_key(access());
}

void client_channel::on_new_identity() {
  events_.forget_sender();
  presence_.adapt_key(access());
  if (state_ == phase::joined) presence_.refresh_claims(); // Otherwise `on_tracked` does that.
}

void client_channel::listen_if_allowed(actions& out) {
  if (may_read_ || !access().allows(access_to::read)) return;
  may_read_ = true;
  if (state_ != phase::joining)
    out.push_back(start_listening{address_.id, address_.topic, address_.join_ref,
                                  dialect_ == channel_dialect::realtime});
}

// -- the end

void client_channel::unlisten(actions& out) const {
  if (may_read_ && state_ != phase::joining)
    out.push_back(stop_listening{address_.id, address_.topic});
}

void client_channel::stop(const char* why, bool has_grace, actions& out) {
  unlisten(out);
  presence_.stop(why, has_grace, out);
  for (const auto& f : take_early()) reply_unmatched(out, f);
}

} // namespace rollcall::gateway
