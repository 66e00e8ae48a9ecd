#include "phoenix/peer_watch.hpp"

#include <utility>

namespace rollcall::phoenix {

void background_sync::start(const tracker& t, sync_msg request) {
  if (!reply_.valid()) reply_ = t.async(request);
}

std::optional<sync_reply> background_sync::take_reply() {
  if (!reply_.valid() || reply_.wait_for(instant{0}) != std::future_status::ready) return {};
  auto reply = reply_.get();
  if (!reply) return {};
  return std::move(*reply);
}

peer_watch::peer_watch(tracker t, const cluster_node& node) : tracker_(std::move(t)) {
  auto observer = node.observe([this](const cluster_event& x) {
    const std::lock_guard guard{mutex_};
    if (x.kind == cluster_event_kind::peer_up) linked_.insert(x.node);
    if (x.kind == cluster_event_kind::peer_down) lost_since_ping_.insert(linked_.extract(x.node));
  });
  if (observer) observer_ = scoped_subscription{std::move(*observer)};
}

void peer_watch::tick(bool has_partner, instant now) {
  // An idle node's last heartbeat can be half a `down_period` old when the node falls silent, so
  // the interval and the timeout together must be less than the other half.
  const auto down_period = tracker_.options().effective_down_period();
  const auto reply = ping_.take_reply();
  if (reply) silent_ = {reply->timed_out.begin(), reply->timed_out.end()};
  {
    const std::lock_guard guard{mutex_};
    for (const auto& node : linked_) last_linked_[node] = now;
    // A new link, which may lead to a new process, does not answer for the old one.
    for (const auto& node : lost_since_ping_) silent_.erase(node);
    if (!ping_.is_in_flight()) lost_since_ping_.clear();
  }
  if ((has_partner || !silent_.empty()) && now >= next_ping_) {
    next_ping_ = now + down_period / 12;
    ping_.start(tracker_, {static_cast<std::uint64_t>(down_period.count() / 4)});
  }
  std::erase_if(last_linked_, [&](const auto& x) { return now - x.second > down_period; });
  // A third of the grace period is left for the link to return, and the rest for the takeover.
  const auto grace = std::min(down_period, tracker_.options().link_grace.value_or(down_period));
  failed_.clear();
  for (const auto& [node, linked] : last_linked_)
    if (silent_.contains(node) || now - linked > grace / 3) failed_.insert(node);
  isolated_ = failed_.size() == last_linked_.size();
}

} // namespace rollcall::phoenix
