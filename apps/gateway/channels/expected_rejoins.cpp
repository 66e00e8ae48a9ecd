#include "gateway/channels/expected_rejoins.hpp"

#include "gateway/basics/timing.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::gateway {

void expected_rejoins::on_attempt(std::string_view topic, const std::string& join_ref,
                                  instant now) {
  auto* x = find(topic);
  if (x == nullptr) return;
  x->join_ref = join_ref;
  x->attempted_at = x->may_time_out_at = now;
  x->settles_at = instant::max();
}

void expected_rejoins::on_rejection(channel which, instant now) {
  auto& x = expect(std::move(which));
  // A late reply may cross the timeout. A prompt one misses it only if the connection stalls.
  if (now - x.attempted_at < timing::prompt_reply)
    x.may_time_out_at = x.attempted_at + timing::client_join_timeout - timing::prompt_reply;
  enforce_limit();
}

void expected_rejoins::on_failure(channel which, bool has_grace) {
  auto& x = expect(std::move(which));
  x.was_member = true;
  x.may_time_out_at = instant::max();
  if (has_grace) x.key_in_grace = x.key;
  enforce_limit();
}

void expected_rejoins::on_leave_before_reply(channel which, instant now) {
  const auto& x = expect(std::move(which));
  on_leave(x.topic, x.join_ref, now);
  enforce_limit();
}

void expected_rejoins::on_leave(std::string_view topic, std::string_view join_ref, instant now) {
  auto* x = find(topic);
  if (x == nullptr || x->state == phase::settled) return;
  if (join_ref != "null" && join_ref != x->join_ref) return; // It belongs to an earlier join.
  // An attempt times out only once, so a second leave comes from the user.
  if (now < std::exchange(x->may_time_out_at, instant::max())) return settle(topic);
  x->settles_at = now + timing::moving_time;
  wake_time_ = std::min(wake_time_, x->settles_at);
}

void expected_rejoins::settle(std::string_view topic) {
  if (auto* x = find(topic)) x->state = phase::settled;
}

void expected_rejoins::forget_keys() {
  for (auto& x : all_) {
    x.key.clear();
    x.key_in_grace.clear();
  }
}

void expected_rejoins::wake(instant now) {
  if (now < wake_time_) return;
  wake_time_ = instant::max();
  for (auto& x : all_) {
    if (x.settles_at <= now)
      x.state = phase::settled;
    else
      wake_time_ = std::min(wake_time_, x.settles_at);
  }
}

expected_rejoins::entry* expected_rejoins::find(std::string_view topic) {
  const auto found = std::ranges::find(all_, topic, &entry::topic);
  return found == all_.end() ? nullptr : &*found;
}

expected_rejoins::entry& expected_rejoins::expect(channel which) {
  auto* x = find(which.topic);
  if (x == nullptr) x = &all_.emplace_back();
  if (x->state == phase::settled) {
    const auto since = which.joined_at;
    *x = {std::move(which),           phase::waiting, false,
          std::move(x->key_in_grace), since,          since + timing::prompt_reply};
  } else if (!which.key.empty()) {
    x->key = std::move(which.key);
  }
  return *x;
}

void expected_rejoins::enforce_limit() {
  std::erase_if(all_,
                [](const entry& x) { return x.state == phase::settled && x.key_in_grace.empty(); });
  const auto importance = [](const entry& x) {
    return std::pair{x.state != phase::settled, x.was_member};
  };
  if (all_.size() > limit_) all_.erase(std::ranges::min_element(all_, {}, importance));
}

} // namespace rollcall::gateway
