#include "gateway/follow/topic_filter.hpp"

namespace rollcall::gateway {

bool topic_filter::add(std::vector<topic_events> all, event_time time, receiver to) {
  for (const auto& x : all) {
    const auto [at, is_new] = topics_.try_emplace(x.topic);
    if (topics_.size() > max_topics) return false;
    if (is_new) questions_.push_back(x.topic);
    at->second.presences += x.growth;
    ++at->second.waiting;
  }
  batches_.push_back({std::move(all), {{}, 0, 0, time}, std::move(to)});
  return true;
}

bool topic_filter::filter(batch& x) {
  for (; x.next < x.topics.size(); ++x.next) {
    auto& one = x.topics[x.next];
    auto& state = topics_.at(one.topic);
    if (!state.admitted.has_value()) return false;
    if (*state.admitted) {
      for (auto& part : one.text.parts) x.admitted.parts.push_back(std::move(part));
      x.admitted.events += one.text.events;
      x.admitted.bytes += one.text.bytes;
    }
    if (--state.waiting == 0 && state.presences <= 0) topics_.erase(one.topic);
  }
  return true;
}

void topic_filter::release() {
  while (!batches_.empty() && filter(batches_.front())) {
    auto x = std::move(batches_.front());
    batches_.pop_front();
    x.to(std::move(x.admitted));
  }
}

} // namespace rollcall::gateway
