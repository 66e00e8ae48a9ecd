#include "actors/subscriptions/roster_reads.hpp"

#include <algorithm>

namespace rollcall::actors {

namespace {

std::vector<ref> sorted_refs(const presence_list& list) {
  std::vector<ref> refs;
  for (const auto x : list) refs.push_back(x.ref());
  std::ranges::sort(refs);
  return refs;
}

} // namespace

bool roster_reads::record(const std::string& topic, const std::optional<std::string>& key,
                          const presence_list& list, const roster_metas& reported) {
  if (topics_.contains(topic) && topics_[topic].size() >= max_changes) return false;
  const auto listed = sorted_refs(list);
  std::vector<ref> known;
  auto [from, to] = key ? reported.equal_range(*key) : std::pair{reported.begin(), reported.end()};
  for (; from != to; ++from)
    for (const auto& x : from->second)
      if (std::ranges::binary_search(listed, x.ref))
        known.push_back(x.ref);
      else
        topics_[topic][x.ref] = {{topic, from->first, x.who, x.meta, x.ref, x.prev_ref}, false};
  if (known.size() == listed.size()) return true;
  std::ranges::sort(known);
  for (const auto x : list)
    if (!std::ranges::binary_search(known, x.ref()))
      topics_[topic][x.ref()] = {x.to_presence(), true};
  return true;
}

void roster_reads::forget(const topic_diff& changes) {
  const auto found = topics_.find(changes.topic);
  if (found == topics_.end()) return;
  for (const auto& x : changes.leaves) found->second.erase(x.ref);
  for (const auto& x : changes.joins) found->second.erase(x.ref);
  if (found->second.empty()) topics_.erase(found);
}

std::map<std::string, topic_diff>
roster_reads::take_undone(const std::function<bool(const std::string&)>& covers,
                          const std::function<presence_list(const std::string&)>& list) {
  std::map<std::string, topic_diff> result;
  for (const auto& [topic, changes] : topics_) {
    if (!covers(topic)) continue;
    const auto listed = sorted_refs(list(topic));
    for (const auto& [id, x] : changes) {
      if (std::ranges::binary_search(listed, id) == x.is_join) continue; // Its diff will come.
      auto& undone = result[topic];
      undone.topic = topic;
      x.is_join ? undone.leaves.push_back(x.what) : undone.joins.push_back(x.what);
    }
  }
  for (const auto& [topic, undone] : result) forget(undone);
  return result;
}

} // namespace rollcall::actors
