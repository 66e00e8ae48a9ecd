#include "cluster/gossip/arrival_pacer.hpp"

#include "cluster/wire/dispatch.hpp"

#include <utility>

namespace rollcall::cluster {

std::list<arrival> arrival_pacer::admit(std::list<arrival> fresh, const receiver_count& receivers,
                                        bool is_delivering) {
  std::list<arrival> admitted;
  if (!is_delivering) {
    deliveries_ = 0;
    // Their heartbeats wait here, too, so they must not count as silent.
    for (const auto& [node, count] : senders_)
      admitted.push_back({arrival::kind::link_receiving, waiting_.front().at, node});
  }
  for (const auto& one : fresh) ++senders_[one.from];
  waiting_.splice(waiting_.end(), fresh);
  while (!waiting_.empty() && admits_first(receivers, admitted)) {
    if (const auto from = senders_.find(waiting_.front().from); --from->second == 0)
      senders_.erase(from);
    admitted.splice(admitted.end(), waiting_, waiting_.begin());
  }
  return admitted;
}

std::list<arrival> arrival_pacer::admit_all(std::list<arrival> fresh) {
  senders_.clear();
  fresh.splice(fresh.begin(), waiting_);
  return fresh;
}

/// If only the first part of a batch fits, it admits that part with the stamp, and returns false.
bool arrival_pacer::admits_first(const receiver_count& receivers, std::list<arrival>& admitted) {
  auto& next = waiting_.front();
  if (next.what != arrival::kind::messages) return true;
  if (deliveries_ >= max_deliveries) return false;
  std::size_t end = 0;
  for (const auto& message : split_dispatches(next.bytes)) {
    if (deliveries_ >= max_deliveries) {
      admitted.push_back({next.what, next.at, next.from, next.bytes.substr(0, end),
                          std::exchange(next.stamp, {})});
      next.bytes.erase(0, end);
      return false;
    }
    deliveries_ += message.topic.empty() ? 1 : receivers(message.topic);
    end = static_cast<std::size_t>(message.payload.data() - next.bytes.data())
          + message.payload.size();
  }
  return true;
}

} // namespace rollcall::cluster
