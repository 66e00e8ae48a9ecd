#include "actors/subscriptions/selected_state.hpp"

#include "actors/subscriptions/combined_diff.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

namespace rollcall::actors {

std::vector<presence_list> lists_for(selection what, std::string_view text,
                                     const crdt::presence_table& table) {
  if (what == selection::topic) return {table.list(text)};
  std::vector<presence_list> lists;
  const auto prefix = what == selection::prefix ? text : "";
  table.each_topic(prefix, [&](std::string_view topic, std::size_t) {
    if (!topic.starts_with(prefix)) return false;
    lists.push_back(table.list(topic));
    return true;
  });
  return lists;
}

std::size_t size_of(const std::vector<presence_list>& lists) {
  std::size_t total = 0;
  for (const auto& list : lists) total += list.size();
  return total;
}

std::vector<presence> copy_of(const std::vector<presence_list>& lists) {
  std::vector<presence> presences;
  presences.reserve(size_of(lists));
  for (const auto& list : lists)
    for (const auto x : list) presences.push_back(x.to_presence());
  return presences;
}

std::vector<presence> unlisted_for(selection what, std::string_view text,
                                   const crdt::presence_table& table) {
  std::vector<presence> result;
  for (const auto x : table.unlisted(what == selection::all ? "" : text))
    if (what != selection::topic || x.topic() == text) result.push_back(x.to_presence());
  return result;
}

std::vector<presence> with_unlisted(std::vector<presence> listed,
                                    const std::vector<presence>& unlisted) {
  const auto order = [](const presence& x) { return std::tie(x.topic, x.key, x.ref); };
  const auto rest = listed.insert(listed.end(), unlisted.begin(), unlisted.end());
  std::ranges::inplace_merge(listed, rest, {}, order);
  return listed;
}

selected_state::selected_state(selection what, std::string_view text,
                               const crdt::presence_table& table)
    : what_(what), unlisted_(unlisted_for(what, text, table)) {
  for (const auto& list : lists_for(what, text, table)) {
    if (!list.empty()) lists_.emplace_hint(lists_.end(), (*list.begin()).topic(), list);
    size_ += list.size();
  }
}

void selected_state::refresh(const diff& changes, const crdt::presence_table& table) {
  for (const auto& changed : changes) {
    auto& list = lists_[changed.topic];
    size_ -= list.size();
    list = table.list(changed.topic);
    size_ += list.size();
    std::erase_if(unlisted_, [&](const presence& x) { return x.topic == changed.topic; });
    unlisted_ =
        with_unlisted(std::move(unlisted_), unlisted_for(selection::topic, changed.topic, table));
  }
}

std::vector<presence_list> selected_state::take_lists() {
  std::vector<presence_list> result;
  for (auto& [topic, list] : std::exchange(lists_, {})) result.push_back(std::move(list));
  return result;
}

diff selected_state::as_joins(std::vector<presence> listed) const {
  auto state = with_unlisted(std::move(listed), unlisted_);
  const auto topic_size = what_ == selection::topic ? state.size() : 0;
  diff joins;
  for (auto& one : state) append_join(joins, std::move(one), topic_size);
  return joins;
}

} // namespace rollcall::actors
