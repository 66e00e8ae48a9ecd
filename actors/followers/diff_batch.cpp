#include "actors/followers/diff_batch.hpp"

#include <algorithm>
#include <tuple>

namespace rollcall::actors {

namespace {

template <class Change>
std::vector<Change> merge_by_key(const std::vector<const topic_diff*>& parts,
                                 std::vector<Change> topic_diff::*member) {
  std::vector<const Change*> all;
  for (const auto* part : parts)
    for (const auto& one : part->*member) all.push_back(&one);
  std::ranges::sort(all, {}, [](const Change* x) { return std::tie(x->key, x->ref); });
  std::vector<Change> result;
  result.reserve(all.size());
  for (const auto* one : all) result.push_back(*one);
  return result;
}

} // namespace

bool diff_batch::add(const shared_diff& next, std::size_t max_bytes) {
  bytes_ += memory_of(*next);
  if (!parts_.empty()) {
    if (bytes_ > max_bytes) return false;
    const auto add_to_index = [this](const presence& x) {
      keys_.emplace(x.topic, x.key);
      auto& topic = topic_of_actor_.try_emplace(x.who.actor, x.topic).first->second;
      if (topic != x.topic) topic = {};
    };
    for (const auto& topic : *parts_.back()) {
      std::ranges::for_each(topic.joins, add_to_index);
      std::ranges::for_each(topic.leaves, add_to_index);
    }
    if (conflicts_with(*next)) return false;
  }
  parts_.push_back(next);
  return true;
}

bool diff_batch::conflicts_with(const diff& next) const {
  const auto repeats = [this](const presence& x) { return keys_.contains({x.topic, x.key}); };
  const auto may_be_a_move = [this](const leave& x) {
    if (x.reason == leave_reason::updated) return false;
    const auto earlier = topic_of_actor_.find(x.who.actor);
    return earlier != topic_of_actor_.end() && earlier->second != x.topic;
  };
  return std::ranges::any_of(next, [&](const topic_diff& topic) {
    return std::ranges::any_of(topic.joins, repeats) || std::ranges::any_of(topic.leaves, repeats)
           || std::ranges::any_of(topic.leaves, may_be_a_move);
  });
}

bool diff_batch::has_topic(std::string_view topic) const {
  if (parts_.empty()) return false;
  const auto earlier = keys_.lower_bound({topic, {}});
  return (earlier != keys_.end() && earlier->first == topic)
         || std::ranges::any_of(*parts_.back(), [&](const auto& x) { return x.topic == topic; });
}

shared_diff diff_batch::merged(std::size_t from) const {
  if (from == parts_.size()) return nullptr;
  if (from + 1 == parts_.size()) return parts_.back();
  std::map<std::string_view, std::vector<const topic_diff*>> by_topic;
  for (auto i = from; i != parts_.size(); ++i)
    for (const auto& topic : *parts_[i]) by_topic[topic.topic].push_back(&topic);
  auto result = std::make_shared<diff>();
  for (const auto& [topic, parts] : by_topic)
    result->push_back({std::string{topic}, merge_by_key(parts, &topic_diff::joins),
                       merge_by_key(parts, &topic_diff::leaves)});
  return result;
}

} // namespace rollcall::actors
