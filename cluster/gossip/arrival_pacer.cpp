#include "cluster/gossip/arrival_pacer.hpp"

#include "cluster/wire/dispatch.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::cluster {

std::list<arrival> arrival_pacer::admit(std::list<arrival> fresh, const receiver_count& receivers,
                                        const is_undelivered& is_in_inbox) {
  std::list<arrival> admitted;
  for (auto next = links_.begin(); next != links_.end();) {
    auto& [node, one] = *next;
    const bool is_done = !is_in_inbox(node);
    if (is_done && !one.waiting.empty()) {
      // The peer's heartbeats wait here, too, so it must not count as silent.
      admitted.push_back({arrival::kind::link_receiving, one.waiting.front().at, node});
      one.deliveries = 0;
      take(one, receivers, admitted);
    } else if (is_done) {
      next = links_.erase(next);
      continue;
    }
    ++next;
  }
  while (!fresh.empty()) {
    auto& one = links_[fresh.front().from];
    one.waiting.splice(one.waiting.end(), fresh, fresh.begin());
    if (one.waiting.size() == 1) take(one, receivers, admitted);
  }
  return admitted;
}

bool arrival_pacer::can_continue(const is_undelivered& is_in_inbox) const {
  return std::ranges::any_of(links_, [&](const auto& entry) {
    return !entry.second.waiting.empty() && !is_in_inbox(entry.first);
  });
}

/// The first part of a batch takes its stamp, and the rest follows that part.
void arrival_pacer::take(link& from, const receiver_count& receivers,
                         std::list<arrival>& admitted) {
  for (; !from.waiting.empty();
       admitted.splice(admitted.end(), from.waiting, from.waiting.begin())) {
    auto& next = from.waiting.front();
    if (next.what != arrival::kind::messages) continue;
    std::size_t end = 0;
    for (const auto& message : split_dispatches(next.bytes)) {
      if (from.deliveries >= max_deliveries) {
        if (end == 0) return;
        admitted.push_back({next.what, next.at, next.from, next.bytes.substr(0, end),
                            std::exchange(next.stamp, {})});
        next.bytes.erase(0, end);
        return;
      }
      from.deliveries += message.topic.empty() ? 1 : receivers(message.topic);
      end = static_cast<std::size_t>(message.payload.data() - next.bytes.data())
            + message.payload.size();
    }
  }
}

} // namespace rollcall::cluster
