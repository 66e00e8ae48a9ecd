#include "gateway/channels/channel_admission.hpp"

#include "base/text.hpp"
#include "gateway/auth/authorizer.hpp"

#include <utility>

namespace rollcall::gateway {

namespace {

/// Returns the fields of a response, except those that the gateway's own reply has.
std::string fields_for_reply(const join_request& join, meta_view response) {
  std::string out;
  for (const auto [name, value] : response) {
    const bool is_taken = join.realtime ? name == "postgres_changes"
                                        : !join.key.empty() && (name == "key" || name == "ref");
    if (is_taken) continue;
    if (!out.empty()) out += ',';
    append_json_string(out, name);
    out += ':';
    append_json(out, value);
  }
  return out;
}

} // namespace

void channel_admission::hold(join_request x) {
  payload_ = x.payload;
  join_ = std::make_unique<join_request>(std::move(x));
  state_ = state::joining;
}

bool channel_admission::on_new_claims() noexcept {
  if (state_ == state::joining)
    state_ = state::joining_outdated;
  else if (state_ == state::reviewing)
    state_ = state::reviewing_outdated;
  else if (state_ == state::admitted)
    state_ = state::reviewing;
  return state_ == state::reviewing;
}

// A channel only gets to a review if the answer to its last question has admitted it.
bool channel_admission::on_question(const std::string& user) {
  const bool is_same = std::exchange(user_, user) == user;
  return state_ == state::reviewing && is_same && !user.empty();
}

channel_admission::verdict channel_admission::on_answer(std::string_view topic,
                                                        const answer::outcome& how, decider by) {
  const bool is_refused = how.what == answer::outcome::kind::refused;
  const bool has_failed = by == decider::gateway || suggests_outage(how.reason);
  switch (state_) {
  case state::admitted:
    break;
  case state::joining_outdated:
    state_ = state::joining;
    return verdict::ask_again;
  case state::joining:
    if (is_refused || !how.response.valid()) return verdict::reject_join;
    if (how.what == answer::outcome::kind::ok)
      response_ = fields_for_reply(*join_, how.response.view());
    accept(topic, how);
    return verdict::admit;
  case state::reviewing:
    if (is_refused) return has_failed ? verdict::retry : verdict::expel;
    accept(topic, how);
    return verdict::keep;
  case state::reviewing_outdated:
    // The refusal counts. Otherwise a client could stay by changing its token all the time.
    if (is_refused) return has_failed ? verdict::retry : verdict::rejoin;
    accept(topic, how);
    state_ = state::reviewing;
    return verdict::keep_and_ask;
  }
  return verdict::none;
}

void channel_admission::accept(std::string_view topic, const answer::outcome& how) {
  state_ = state::admitted;
  constexpr auto of_channels = right::read | right::track | right::broadcast;
  added_permissions_ = is_reserved_topic(topic) ? 0 : how.added_rights & of_channels;
}

std::string channel_admission::complete_reply(std::string reply) {
  if (response_.empty()) return reply;
  reply.pop_back();
  if (reply.size() > 1) reply += ',';
  return reply + std::exchange(response_, {}) + '}';
}

} // namespace rollcall::gateway
