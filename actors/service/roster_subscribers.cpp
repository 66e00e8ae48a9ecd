#include "actors/service/roster_subscribers.hpp"

#include <utility>

namespace rollcall::actors {

/// A subscriber stays in the table until its callback is destroyed. So a second `unsubscribe` finds
/// it and waits, even if the first came from inside the callback.
struct roster_subscribers::captures {
  roster::callback callback;
  std::weak_ptr<roster_subscribers> owner;
  std::uint64_t id = 0;

  ~captures() {
    callback = nullptr;
    if (const auto table = owner.lock()) table->remove(id);
  }
};

std::uint64_t roster_subscribers::add(std::string topic, roster::callback callback) {
  auto owned = std::make_shared<captures>(); // if unused, destroyed without the lock
  owned->callback = std::move(callback);
  const std::lock_guard guard{mutex_};
  const auto id = ++last_id_;
  if (cancelled_ || !owned->callback) return id;
  owned->owner = weak_from_this();
  owned->id = id;
  const auto* const call = &owned->callback;
  by_topic_[topic].emplace(id, subscriber{std::make_shared<callback_gate>(std::move(owned)), call});
  topic_by_id_.emplace(id, std::move(topic));
  return id;
}

std::shared_ptr<callback_gate> roster_subscribers::gate_of(std::uint64_t id) const {
  const std::lock_guard guard{mutex_};
  const auto topic = topic_by_id_.find(id);
  return topic == topic_by_id_.end() ? nullptr : by_topic_.at(topic->second).at(id).gate;
}

std::vector<roster_subscribers::subscriber>
roster_subscribers::of_topic(const std::string& topic) const {
  std::vector<subscriber> result;
  const std::lock_guard guard{mutex_};
  if (const auto found = by_topic_.find(topic); found != by_topic_.end())
    for (const auto& [id, x] : found->second) result.push_back(x);
  return result;
}

bool roster_subscribers::has_topic(const std::string& topic) const {
  const std::lock_guard guard{mutex_};
  return by_topic_.contains(topic);
}

void roster_subscribers::cancel_all() {
  std::vector<std::shared_ptr<callback_gate>> gates;
  {
    const std::lock_guard guard{mutex_};
    cancelled_ = true;
    for (const auto& [topic, some] : by_topic_)
      for (const auto& [id, x] : some) gates.push_back(x.gate);
  }
  for (const auto& x : gates) x->cancel();
}

void roster_subscribers::remove(std::uint64_t id) {
  const std::lock_guard guard{mutex_};
  const auto topic = topic_by_id_.find(id);
  const auto found = by_topic_.find(topic->second);
  found->second.erase(id);
  if (found->second.empty()) by_topic_.erase(found);
  topic_by_id_.erase(topic);
}

} // namespace rollcall::actors
