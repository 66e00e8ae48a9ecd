#include "gateway/channels/client_identity.hpp"

#include "gateway/auth/claims.hpp"
#include "gateway/channels/replies.hpp"

#include <utility>

namespace rollcall::gateway {

client_identity::client_identity(grant rights, const client_setup& setup,
                                 const key_generator& random_key)
    : grant_(std::move(rights)), options_(setup.options), lacks_token_(setup.lacks_token) {
  if (needs_guest_key(grant_)) guest_key_ = "guest:" + random_key();
}

client_identity client_identity::with_grant(grant rights, const key_generator& random_key) const {
  client_identity next{std::move(rights), options_};
  const bool is_other_user = user_of(grant_) && user_of(grant_) != user_of(next.grant_);
  if (needs_guest_key(next.grant_))
    next.guest_key_ = guest_key_.empty() || is_other_user ? "guest:" + random_key() : guest_key_;
  return next;
}

void client_identity::sign_out() {
  grant none;
  none.expires = grant_.expires;
  grant_ = std::move(none);
  guest_key_.clear();
  lacks_token_ = true;
}

std::vector<std::string> client_identity::keys_with(const std::string& channel_key) const {
  std::vector<std::string> keys;
  const auto& own_key = grant_.subject ? *grant_.subject : guest_key_;
  if (!own_key.empty()) keys.push_back(own_key);
  if (!channel_key.empty() && channel_key != own_key) keys.push_back(channel_key);
  if (grant_.hidden.name) keys.push_back(*grant_.hidden.name);
  return keys;
}

meta client_identity::vouched(meta data) const {
  if (options_ == nullptr) return data;
  return with_claims(std::move(data), options_->meta_claims, grant_);
}

std::string_view client_identity::advice_for_handlers(denial why) const noexcept {
  if (options_ == nullptr || lacks_token_) return {};
  if (why == denial::no_permission && options_->joins)
    return "; `joins` can add the permission with `answer::admit`, but not with `answer::ok`";
  if (why == denial::other_key && options_->authorize)
    return "; `authorize` can allow another key by naming it in `grant::subject`";
  return {};
}

std::string topic_access::explain(access_to what, denial why, std::string_view key) const {
  return denial_text(who_.rights(), request_for(what, key), why)
      .append(who_.advice_for_handlers(why));
}

access_decision topic_access::require(access_to what, const frame& f, actions& out,
                                      std::string_view key) const {
  const auto decided = check(what, key);
  if (decided) return decided;
  auto text = explain(what, decided.why, key);
  if (f.event == "phx_join" && what == access_to::track)
    text += "; to listen without a presence, join with {track:false}";
  refuse(out, f, "unauthorized", refused::what::unauthorized, text);
  return decided;
}

access_to topic_access::needed_by(const join_request& x) const noexcept {
  // realtime-js tracks after its join. If it wants no presences, that may be all that it does.
  const bool tracks =
      x.tracks || (x.realtime && !x.realtime->presences && allows(access_to::track));
  return tracks ? access_to::track : access_to::read;
}

asker topic_access::describe() const {
  const auto& rights = who_.rights();
  return {usable_permissions(rights, request_for(access_to::read, {})),
          rights.subject.value_or("")};
}

} // namespace rollcall::gateway
