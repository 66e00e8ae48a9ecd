#include "actors/service/unfetched_changes.hpp"

#include <algorithm>
#include <iterator>

namespace rollcall::actors {

void unfetched_changes::add(const roster_changes& changes) {
  if (keys_.empty()) max_keys_ = SIZE_MAX;
  const auto hold = [this](const auto& all, bool was_present, bool is_present) {
    for (const presence& x : all) {
      auto& held = keys_[{x.topic, x.key}];
      const auto [entry, is_new] = held.try_emplace(x.ref, change{x, was_present, is_present});
      if (!is_new) entry->second.is_present = is_present;
    }
  };
  hold(changes.net.leaves, true, false);
  hold(changes.net.joins, false, true);
  hold(changes.undone.leaves, true, true);
  hold(changes.undone.joins, false, false);
}

topic_diff unfetched_changes::pass(const topic_diff& changes, const is_listed& was_listed) {
  const auto hold = [&](const presence& x, bool is_present) {
    auto& keys = holder_of({x.topic, x.key});
    const auto key = keys.find({x.topic, x.key});
    if (key == keys.end()) return false;
    const auto entry = key->second.try_emplace(x.ref, change{x, !is_present}).first;
    entry->second.is_present = is_present;
    if (entry->second.was_present == is_present && !was_listed(x.ref)) key->second.erase(entry);
    return true;
  };
  topic_diff others{changes.topic, {}, {}};
  for (const auto& x : changes.leaves)
    if (!hold(x, false)) others.leaves.push_back(x);
  for (const auto& x : changes.joins)
    if (!hold(x, true)) others.joins.push_back(x);
  // Only now, so that the two halves of an update stay together.
  const auto erase_if_unchanged = [this](const presence& x) {
    auto& keys = holder_of({x.topic, x.key});
    const auto key = keys.find({x.topic, x.key});
    if (key != keys.end() && key->second.empty()) keys.erase(key);
  };
  std::ranges::for_each(changes.leaves, erase_if_unchanged);
  std::ranges::for_each(changes.joins, erase_if_unchanged);
  return others;
}

void unfetched_changes::erase_topics(const std::function<bool(const std::string&)>& is_covered) {
  for (auto* keys : {&keys_, &failed_alone_})
    std::erase_if(*keys, [&](const auto& entry) { return is_covered(entry.first.first); });
}

roster_changes unfetched_changes::begin_attempt() {
  const auto& keys = keys_to_try();
  auto key = keys.lower_bound(next_);
  if (key == keys.end()) key = keys.begin();
  next_ = key->first;
  const auto& topic = next_.first;
  roster_changes result{{topic, {}, {}}, {topic, {}, {}}};
  attempted_keys_ = 0;
  for (; key != keys.end() && key->first.first == topic && attempted_keys_ < max_keys_; ++key) {
    ++attempted_keys_;
    for (const auto& [id, x] : key->second) {
      auto& to = x.was_present == x.is_present ? result.undone : result.net;
      x.was_present ? to.leaves.push_back({x.what}) : to.joins.push_back({x.what});
    }
  }
  return result;
}

bool unfetched_changes::end_attempt(bool has_succeeded) {
  auto& keys = keys_to_try();
  const auto first = keys.find(next_);
  if (has_succeeded) {
    keys.erase(first, std::next(first, static_cast<std::ptrdiff_t>(attempted_keys_)));
    max_keys_ = std::max(max_keys_, 2 * attempted_keys_);
    fetch_works_ = true;
    return true;
  }
  max_keys_ = std::max<std::size_t>(attempted_keys_ / 2, 1);
  if (attempted_keys_ > 1) return true;
  failed_alone_.insert(keys.extract(first));
  next_.second += '\0'; // The next key has its turn.
  return std::exchange(fetch_works_, false);
}

} // namespace rollcall::actors
