#include "actors/subscriptions/stage_plan.hpp"

#include <algorithm>
#include <array>
#include <functional>
#include <string_view>

namespace rollcall::actors {

namespace {

/// The hashes under which a plan finds the changes that are related to one presence.
struct related_changes {
  related_changes(std::uint64_t run, const presence& x)
      : topic(std::hash<std::string>{}(x.topic)), key(std::hash<std::string>{}(x.key)) {
    of_key_in_topic = mix({0, run, topic, key});
    of_actor = mix({1, run, x.who.actor});
  }

  std::size_t joins_of_key() const { return mix({2, key}); }
  std::size_t leaves_of_key() const { return mix({3, key}); }

  static std::size_t mix(const std::array<std::uint64_t, 4>& parts) {
    return std::hash<std::string_view>{}({reinterpret_cast<const char*>(&parts), sizeof parts});
  }

  std::size_t topic;
  std::size_t key;
  std::size_t of_key_in_topic;
  std::size_t of_actor;
};

} // namespace

stage stage_plan::add(lane& own, const diff& changes) {
  const bool begins_run = own.run == 0;
  if (begins_run) own.run = ++runs_;
  const bool has_joins = !std::ranges::all_of(changes, [](auto& x) { return x.joins.empty(); });
  const bool keeps_order = begins_run || own.divisions < max_exact_stages;
  auto result = std::max(earliest(own.run, changes), keeps_order ? own.highest : own.lowest);
  if (has_joins) own.of_joins = result = std::max(result, own.of_joins);
  if (!begins_run && result > own.highest) ++own.divisions;
  own.highest = std::max(own.highest, result);
  if (keeps_order) own.lowest = result;
  is_divided_ |= result != 0;
  note(own.run, changes, result);
  return result;
}

stage stage_plan::earliest(std::uint64_t run, const diff& changes) const {
  stage result = 0;
  for (const auto& topic : changes) {
    for (const auto& one : topic.leaves) {
      const related_changes its{run, one};
      result = std::max(result, find(its.of_key_in_topic).of_all);
      if (one.reason == leave_reason::updated) continue;
      result = std::max({result, find(its.joins_of_key()).outside(its.topic),
                         find(its.of_actor).outside(its.topic)});
    }
    for (const auto& one : topic.joins) {
      const related_changes its{run, one};
      result = std::max(result, find(its.of_key_in_topic).of_all);
      if (!one.prev_ref) result = std::max(result, find(its.leaves_of_key()).outside(its.topic));
    }
  }
  return result;
}

void stage_plan::note(std::uint64_t run, const diff& changes, stage at) {
  const auto note_one = [&](const presence& one, bool joins, bool is_update) {
    const related_changes its{run, one};
    for (const auto subject : {its.of_key_in_topic, its.of_actor})
      successors_[subject].add(its.topic, at + 1);
    if (!is_update)
      successors_[joins ? its.joins_of_key() : its.leaves_of_key()].add(its.topic, at + 1);
  };
  for (const auto& topic : changes) {
    for (const auto& one : topic.leaves) note_one(one, false, one.reason == leave_reason::updated);
    for (const auto& one : topic.joins) note_one(one, true, one.prev_ref.has_value());
  }
}

stage_plan::successor stage_plan::find(std::size_t subject) const {
  const auto found = successors_.find(subject);
  return found == successors_.end() ? successor{} : found->second;
}

void stage_plan::successor::add(std::size_t its_topic, stage next) noexcept {
  if (its_topic != topic) of_other_topics = std::max(of_other_topics, std::min(of_all, next));
  if (next <= of_all) return;
  topic = its_topic;
  of_all = next;
}

} // namespace rollcall::actors
