#include "actors/subscriptions/change_log.hpp"

#include <algorithm>
#include <bit>
#include <tuple>

namespace rollcall::actors {

namespace {

template <class Change>
std::vector<Change> merge_by_key(const std::vector<const topic_diff*>& parts,
                                 std::vector<Change> topic_diff::* member) {
  std::vector<const Change*> all;
  for (const auto* part : parts)
    for (const auto& one : part->*member) all.push_back(&one);
  std::ranges::sort(all, {}, [](const Change* x) { return std::tie(x->key, x->ref); });
  std::vector<Change> result;
  result.reserve(all.size());
  for (const auto* one : all) result.push_back(*one);
  return result;
}

template <class Visit>
void for_each_presence(const diff& changes, Visit visit) {
  for (const auto& topic : changes) {
    std::ranges::for_each(topic.joins, visit);
    std::ranges::for_each(topic.leaves, visit);
  }
}

} // namespace

change_log::position change_log::after(tick when) const {
  if (empty() || entries_.back().when <= when) return end();
  const auto found = std::ranges::upper_bound(entries_, when, {}, &entry::when);
  return begin_ + static_cast<position>(found - entries_.begin());
}

change_log::position change_log::after_changes_of(std::uint64_t actor) {
  while (indexed_ != entries_.size())
    for_each_presence(*entries_[indexed_++].changes,
                      [this](const presence& x) { after_actor_[x.who.actor] = begin_ + indexed_; });
  const auto found = after_actor_.find(actor);
  return found == after_actor_.end() ? begin_ : found->second;
}

void change_log::add(const shared_diff& next, tick when, std::size_t max_bytes) {
  const auto bytes = memory_of(*next);
  if (!is_cut_ && (runs_.back().bytes + bytes > max_bytes || !extends_run(*next))) cut();
  if (is_cut_) runs_.push_back({end(), end()});
  is_cut_ = false;
  entries_.push_back({next, when, runs_.size() - 1});
  runs_.back().end = end();
  runs_.back().bytes += bytes;
  bytes_ += bytes;
}

bool change_log::extends_run(const diff& next) {
  for_each_presence(*entries_.back().changes, [this](const presence& x) {
    keys_.emplace(x.topic, x.key);
    auto& topic = topic_of_actor_.try_emplace(x.who.actor, x.topic).first->second;
    if (topic != x.topic) topic = {};
  });
  const auto repeats = [this](const presence& x) { return keys_.contains({x.topic, x.key}); };
  const auto may_be_a_move = [this](const leave& x) {
    if (x.reason == leave_reason::updated) return false;
    const auto earlier = topic_of_actor_.find(x.who.actor);
    return earlier != topic_of_actor_.end() && earlier->second != x.topic;
  };
  return std::ranges::none_of(next, [&](const topic_diff& topic) {
    return std::ranges::any_of(topic.joins, repeats) || std::ranges::any_of(topic.leaves, repeats)
           || std::ranges::any_of(topic.leaves, may_be_a_move);
  });
}

void change_log::cut() {
  is_cut_ = true;
  keys_.clear();
  topic_of_actor_.clear();
}

change_log::block change_log::read(position from, position to) {
  const auto& first = entries_[from - begin_];
  const auto& whole = runs_[first.run];
  // The last block of a run may be short, since it is the same for all its readers.
  auto size = whole.end <= to ? whole.end - from : std::bit_floor(to - from);
  if (const auto offset = from - whole.begin; offset != 0)
    size = std::min(size, position{1} << std::countr_zero(offset));
  if (size == 1) return {first.changes, from + 1, from == whole.begin, whole.bytes};
  auto& shared = blocks_[{from, from + size}];
  if (!shared) shared = merge(from, from + size);
  return {shared, from + size, from == whole.begin, whole.bytes};
}

shared_diff change_log::merge(position from, position to) const {
  std::map<std::string_view, std::vector<const topic_diff*>> by_topic;
  for (auto next = from; next != to; ++next)
    for (const auto& topic : at(next)) by_topic[topic.topic].push_back(&topic);
  auto result = std::make_shared<diff>();
  for (const auto& [topic, parts] : by_topic)
    result->push_back({std::string{topic}, merge_by_key(parts, &topic_diff::joins),
                       merge_by_key(parts, &topic_diff::leaves)});
  return result;
}

void change_log::clear() {
  const auto next = end();
  *this = {};
  begin_ = next;
}

} // namespace rollcall::actors
