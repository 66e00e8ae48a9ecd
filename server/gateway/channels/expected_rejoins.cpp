#include "gateway/channels/expected_rejoins.hpp"

#include "gateway/basics/timing.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::gateway {

void expected_rejoins::on_attempt(std::string_view topic, const std::string& join_ref,
                                  instant now) {
  auto* x = find(topic);
  if (x == nullptr) return;
  x->state = x->state_at(now);
  x->settles_at = instant::max();
  x->join_ref = join_ref;
}

void expected_rejoins::on_rejection(channel which, instant now, bool is_timeout) {
  auto& x = expect(std::move(which));
  // Even a prompt rejection can get stuck on its way.
  x.may_time_out = is_timeout || x.renewal_failed;
  if (!x.renewal_failed) x.settles_at = now + timing::moving_time;
  enforce_limit();
}

void expected_rejoins::on_failure(channel which, bool may_time_out, instant now) {
  auto& x = expect(std::move(which));
  x.may_time_out = may_time_out;
  if (!x.renewal_failed) x.settles_at = now + timing::moving_time;
  enforce_limit();
}

void expected_rejoins::on_failed_renewal(channel which, bool may_time_out, bool has_grace) {
  auto& x = expect(std::move(which));
  x.may_time_out = may_time_out;
  x.renewal_failed = true;
  if (has_grace) x.key_in_grace = x.key;
  enforce_limit();
}

void expected_rejoins::on_leave_before_reply(channel which, instant now) {
  auto& x = expect(std::move(which));
  x.may_time_out = true;
  on_leave(x.topic, x.join_ref, now);
  enforce_limit();
}

void expected_rejoins::on_leave(std::string_view topic, std::string_view join_ref, instant now) {
  auto* x = find(topic);
  if (x == nullptr || x->state == phase::settled) return;
  if (join_ref != "null" && join_ref != x->join_ref) return; // It belongs to an earlier join.
  // An attempt times out only once, so a second leave comes from the user.
  if (!std::exchange(x->may_time_out, false)) return settle(topic);
  if (!x->renewal_failed) x->settles_at = now + timing::moving_time;
}

void expected_rejoins::settle(std::string_view topic) {
  if (auto* x = find(topic)) x->state = phase::settled;
}

void expected_rejoins::forget_keys() {
  for (auto& x : all_) {
    if (!x.renewal_failed) x.state = phase::settled; // Its retry is that of another user.
    x.key.clear();
    x.key_in_grace.clear();
  }
}

expected_rejoins::entry* expected_rejoins::find(std::string_view topic) {
  const auto found = std::ranges::find(all_, topic, &entry::topic);
  return found == all_.end() ? nullptr : &*found;
}

expected_rejoins::entry& expected_rejoins::expect(channel which) {
  auto* x = find(which.topic);
  if (x == nullptr) x = &all_.emplace_back();
  if (x->state == phase::settled)
    *x = {std::move(which), phase::waiting, false, std::move(x->key_in_grace)};
  else if (!which.key.empty())
    x->key = std::move(which.key);
  return *x;
}

void expected_rejoins::enforce_limit() {
  std::erase_if(all_,
                [](const entry& x) { return x.state == phase::settled && x.key_in_grace.empty(); });
  const auto importance = [](const entry& x) {
    return std::pair{x.state != phase::settled, x.renewal_failed};
  };
  if (all_.size() > limit_) all_.erase(std::ranges::min_element(all_, {}, importance));
}

} // namespace rollcall::gateway
