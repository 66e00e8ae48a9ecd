#include "actors/service/roster_table.hpp"

#include <algorithm>
#include <set>
#include <string_view>
#include <tuple>
#include <utility>

namespace rollcall::actors {

void roster_table::apply(const topic_diff& changes) {
  std::unique_lock lock{mutex_};
  auto& keys = topics_[changes.topic];
  lock.unlock();
  for (const auto& p : changes.leaves) {
    const auto key = keys.find(p.key);
    if (key == keys.end()) continue;
    remove(key->second, p.ref);
    if (!key->second.empty()) continue;
    indexes_.erase(&key->second);
    keys.erase(key);
  }
  for (const auto& p : changes.joins) add(keys[p.key], p);
  if (keys.empty()) erase(changes.topic);
}

std::vector<std::string> roster_table::topics() const {
  std::vector<std::string> result;
  result.reserve(topics_.size());
  for (const auto& [topic, keys] : topics_) result.push_back(topic);
  return result;
}

void roster_table::erase(const std::string& topic) {
  for (const auto& [key, all] : presences_of(topic)) indexes_.erase(&all);
  const std::lock_guard guard{mutex_};
  topics_.erase(topic);
}

const roster_metas& roster_table::presences_of(const std::string& topic) const {
  static const auto& none = *new roster_metas; // a roster may still run while the process exits
  const std::lock_guard guard{mutex_};
  const auto found = topics_.find(topic);
  return found == topics_.end() ? none : found->second;
}

diff roster_table::diff_to(const std::vector<presence>& state,
                           const std::function<bool(const std::string&)>& covers) const {
  std::map<std::string, topic_diff> changes;
  std::set<std::pair<std::string_view, ref>> present;
  for (const auto& p : state) {
    present.emplace(p.topic, p.ref);
    if (!contains(p)) changes[p.topic].joins.push_back({p});
  }
  for (const auto& [topic, keys] : topics_) {
    if (!covers(topic)) continue;
    for (const auto& [key, all] : keys)
      for (const auto& x : all)
        if (!present.contains({topic, x.ref}))
          changes[topic].leaves.push_back({{topic, key, x.who, x.meta, x.ref, x.prev_ref}});
  }
  diff result;
  for (auto& [topic, one] : changes) {
    std::sort(one.leaves.begin(), one.leaves.end(), [](const leave& a, const leave& b) {
      return std::tie(a.key, a.ref) < std::tie(b.key, b.ref);
    });
    one.topic = topic;
    result.push_back(std::move(one));
  }
  return result;
}

std::optional<std::size_t> roster_table::position_of(const key_presences& all, const ref& x) const {
  if (const auto index = indexes_.find(&all); index != indexes_.end()) {
    const auto found = index->second.find(x);
    return found == index->second.end() ? std::nullopt : std::optional{found->second};
  }
  for (std::size_t i = 0; i < all.size(); ++i)
    if (all[i].ref == x) return i;
  return std::nullopt;
}

bool roster_table::contains(const presence& p) const {
  const auto& keys = presences_of(p.topic);
  const auto key = keys.find(p.key);
  return key != keys.end() && position_of(key->second, p.ref);
}

void roster_table::add(key_presences& all, const presence& p) {
  if (position_of(all, p.ref)) return;
  all.push_back(roster_meta_of(p));
  if (all.size() <= max_ordered && !indexes_.contains(&all)) return;
  auto& index = indexes_[&all];
  for (auto i = index.size(); i < all.size(); ++i) index.emplace(all[i].ref, i);
}

void roster_table::remove(key_presences& all, const ref& x) {
  const auto at = position_of(all, x);
  if (!at) return;
  const auto index = indexes_.find(&all);
  if (index == indexes_.end()) {
    all.erase(all.begin() + static_cast<std::ptrdiff_t>(*at));
    return;
  }
  index->second[all.back().ref] = *at;
  index->second.erase(x);
  std::swap(all[*at], all.back());
  all.pop_back();
}

} // namespace rollcall::actors
