#include "gateway/channels/token_renewal.hpp"

#include "gateway/basics/timing.hpp"
#include "gateway/channels/replies.hpp"

namespace rollcall::gateway {

void token_renewal::on_message(const frame& f, bool may_switch, instant now, actions& out) {
  const auto payload = f.parse_payload();
  const auto* given = payload.is_object() ? payload.get_object().if_contains(f.event) : nullptr;
  const auto token = given != nullptr && given->is_string()
                         ? std::string{given->get_string().subview()}
                         : std::string{};
  // realtime-js sends the same token on each of its channels.
  const bool repeated = pending_ && pending_->token == token;
  if (repeated && pending_->requests.size() >= max_requests_)
    return reply(out, f, false, reason("unavailable", awaits_keys::text));
  if (!repeated) {
    drop_pending(out);
    pending_ = std::make_unique<pending_token>();
    pending_->token = token;
    pending_->within_rate = !setup_.check || std::hash<std::string>{}(token) == token_;
  }
  if (may_switch) pending_->may_switch = true;
  pending_->requests.push_back(reply_address(f.join_ref, f.ref, f.topic, f.event));
  if (!repeated) check_pending(now, out);
}

void token_renewal::check_pending(instant now, actions& out) {
  // A signature takes time. Over the rate the token waits, because no library would repeat it.
  pending_->within_rate = pending_->within_rate || rate_.take(now);
  if (!pending_->within_rate) {
    pending_->next_check = rate_.next();
    return;
  }
  const auto [why, undecided] = pending_->token.empty()
                                    ? result{R"(the payload must be {"access_token": TOKEN})"}
                                    : renew(pending_->token, pending_->may_switch, out);
  pending_->next_check = now + timing::token_check_interval;
  if (undecided) return;
  const auto decided = std::exchange(pending_, nullptr);
  for (const auto& f : decided->requests) {
    if (why.empty())
      reply(out, f, true, "{}");
    else
      refuse(out, f, "unauthorized", refused::what::unauthorized, why);
  }
  // realtime-js ignores that reply. Its former user must not stay signed in.
  if (why.empty() || !decided->may_switch || !setup_.check) return;
  token_ = 0;
  owner_.sign_out(why, out);
}

void token_renewal::drop_pending(actions& out) {
  if (const auto dropped = std::exchange(pending_, nullptr))
    for (const auto& f : dropped->requests)
      out.push_back(replaced_reply(f.join_ref, f.ref, f.topic));
}

bool token_renewal::on_join(const frame& f, const std::string& token, actions& out) {
  const auto before = token_;
  const auto [why, undecided] = renew(token, true, out);
  if (undecided)
    reply(out, f, false, reason("unavailable", why)); // The client joins again.
  else if (!why.empty())
    refuse(out, f, "unauthorized", refused::what::unauthorized, why);
  else if (token_ != before)
    drop_pending(out);
  return why.empty();
}

void token_renewal::wake(instant now, actions& out) {
  if (wake_time() <= now) check_pending(now, out);
}

token_renewal::result token_renewal::renew(const std::string& token, bool may_switch,
                                           actions& out) {
  const auto hash = std::hash<std::string>{}(token);
  if (!setup_.check || hash == token_) return {};
  auto checked = setup_.check(token);
  if (auto* why = std::get_if<std::string>(&checked)) return {std::move(*why)};
  if (const auto* x = std::get_if<awaits_keys>(&checked)) return {std::string{x->why}, true};
  auto why = owner_.take_grant(std::get<grant>(std::move(checked)), may_switch, out);
  if (why.empty()) token_ = hash;
  return {std::move(why)};
}

} // namespace rollcall::gateway
