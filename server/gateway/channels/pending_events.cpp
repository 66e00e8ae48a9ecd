#include "gateway/channels/pending_events.hpp"

#include "gateway/channels/frame.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::gateway {

namespace {

void conclude_event(const std::string& topic, pending_events::event& x, const answer::outcome& how,
                    actions& out) {
  using kind = answer::outcome::kind;
  const auto send_reply = [&](bool ok, std::string_view response) {
    out.emplace_back(send_text{encode_reply(x.join_ref, x.ref, topic, ok, response)});
  };
  if (how.what == kind::refused) return send_reply(false, reason(how.reason, how.message));
  if (!how.response.valid())
    return send_reply(false, reason(to_string(how.response.why()), "the answer cannot be sent"));
  if (how.what == kind::ok) return send_reply(true, how.response.to_json());
  if (!x.if_passed) return send_reply(false, reason("unauthorized", {}));
  out.emplace_back(std::move(*x.if_passed));
  send_reply(true, "{}");
}

} // namespace

bool pending_events::is_full(const std::string& topic) const {
  const auto found = topics_.find(topic);
  return found != topics_.end() && found->second.size() >= max_per_topic;
}

void pending_events::add(const std::string& topic, event x) {
  const auto at = topics_.try_emplace(topic).first;
  unanswered_.emplace(at->second.emplace_back(std::move(x)).number, at);
}

actions pending_events::answered(std::uint64_t number, const answer::outcome& how) {
  actions out;
  const auto found = unanswered_.extract(number);
  if (!found) return out;
  auto& [topic, all] = *found.mapped();
  std::ranges::find(all, number, &event::number)->answered = how;
  auto next = all.begin();
  for (; next != all.end(); ++next) {
    const auto& outcome = next->answered;
    if (!outcome) break;
    conclude_event(topic, *next, *outcome, out);
  }
  all.erase(all.begin(), next);
  if (all.empty()) topics_.erase(found.mapped());
  return out;
}

} // namespace rollcall::gateway
