#include "actors/subscriptions/change_log.hpp"

#include <algorithm>
#include <bit>
#include <string_view>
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
    for_each_presence(at(begin_ + indexed_++),
                      [this](const presence& x) { after_actor_[x.who.actor] = begin_ + indexed_; });
  const auto found = after_actor_.find(actor);
  return found == after_actor_.end() ? begin_ : found->second;
}

void change_log::add(const shared_diff& next, tick when, std::size_t max_bytes,
                     stage_plan* of_all_crowds) {
  const auto bytes = memory_of(*next);
  if (!is_cut_ && (runs_.back().bytes + bytes > max_bytes || !extends_run(*next))) cut();
  auto& [own, shared] = views_;
  if (!is_cut_ && own.lane.run == 0) plan_.add(own.lane, at(end() - 1));
  const stage own_stage = is_cut_ ? 0 : plan_.add(own.lane, *next);
  const auto shared_stage = of_all_crowds ? of_all_crowds->add(shared.lane, *next) : own_stage;
  const auto place = [&](std::size_t in_view, stage number) {
    auto& state = views_[in_view];
    const bool begins_stage =
        is_cut_
        || (number != entries_[runs_.back().begin - begin_].alone[in_view].number
            && state.later_stages.insert(number).second);
    state.stages += begins_stage ? 1 : 0;
    return staged_diff{next, end(), number, is_cut_, begins_stage};
  };
  const std::array alone{place(0, own_stage), place(1, shared_stage)};
  if (is_cut_) runs_.push_back({end(), end()});
  is_cut_ = false;
  entries_.push_back({alone, when, runs_.size() - 1});
  auto& last = runs_.back();
  last.end = end();
  last.bytes += bytes;
  for (auto& first : entries_[last.begin - begin_].alone) first.run_bytes = last.bytes;
  bytes_ += bytes;
}

bool change_log::extends_run(const diff& next) {
  for (const auto& topic : at(end() - 1))
    for (const auto& one : topic.joins) joined_.insert(one.ref);
  const auto has_joined = [this](const leave& x) { return joined_.contains(x.ref); };
  return std::ranges::none_of(
      next, [&](const topic_diff& topic) { return std::ranges::any_of(topic.leaves, has_joined); });
}

void change_log::cut() {
  if (std::exchange(is_cut_, true)) return;
  joined_.clear();
  plan_ = {};
  auto& [own, shared] = views_;
  own.lane = {.divisions = own.lane.divisions};
  shared.lane.run = 0;
  for (auto& one : views_) one.later_stages.clear();
}

change_log::block change_log::read(position from, position to, view how) {
  const auto in_view = std::size_t{std::to_underlying(how)};
  const auto& first = entries_[from - begin_];
  const auto& whole = runs_[first.run];
  // The last block of a run may be short, since it is the same for all its readers.
  auto size = whole.end <= to ? whole.end - from : std::bit_floor(to - from);
  if (const auto offset = from - whole.begin; offset != 0)
    size = std::min(size, position{1} << std::countr_zero(offset));
  if (size == 1) return {{&first.alone[in_view], 1}, from + 1};
  auto& stages = views_[in_view].blocks[{from, from + size}];
  if (stages.empty()) stages = merge(from, from + size, in_view);
  return {stages, from + size};
}

std::vector<staged_diff> change_log::merge(position from, position to, std::size_t in_view) const {
  struct parts {
    staged_diff first;
    std::map<std::string_view, std::vector<const topic_diff*>> by_topic{};
  };
  std::map<stage, parts> by_stage;
  for (auto next = from; next != to; ++next) {
    const auto& one = entries_[next - begin_].alone[in_view];
    auto& by_topic = by_stage.try_emplace(one.number, one).first->second.by_topic;
    for (const auto& topic : *one.changes) by_topic[topic.topic].push_back(&topic);
  }
  std::vector<staged_diff> result;
  for (const auto& [number, some] : by_stage) {
    auto merged = std::make_shared<diff>();
    for (const auto& [topic, all] : some.by_topic)
      merged->push_back({std::string{topic}, merge_by_key(all, &topic_diff::joins),
                         merge_by_key(all, &topic_diff::leaves)});
    result.emplace_back(some.first).changes = std::move(merged);
  }
  return result;
}

void change_log::clear() {
  const auto next = end();
  *this = {};
  begin_ = next;
}

} // namespace rollcall::actors
