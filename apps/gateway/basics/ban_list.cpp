#include "gateway/basics/ban_list.hpp"

#include "json/names.hpp"

#include <algorithm>
#include <tuple>

namespace rollcall::gateway {

const ban_record* ban_list::find(std::string_view topic, std::string_view key) const {
  const auto found = records_.find({spell_name(key), spell_name(topic)});
  return found == records_.end() ? nullptr : &found->second.record;
}

bool ban_list::has_record(std::string_view topic, std::string_view key) const {
  return find(topic, key) != nullptr;
}

std::optional<millis> ban_list::end_of(std::string_view topic, std::string_view key,
                                       millis now) const {
  const auto until = [](const ban_record* x) { return x == nullptr ? millis{0} : x->until; };
  const auto end = std::max(until(find(topic, key)), until(find({}, key)));
  return now < end ? std::optional{end} : std::nullopt;
}

std::set<std::string> ban_list::topics_of(std::string_view key, millis now) const {
  std::set<std::string> topics;
  const name first{spell_name(key), {}};
  for (auto i = records_.lower_bound(first); i != records_.end() && i->first.first == first.first;
       ++i)
    if (now < i->second.record.until)
      for (auto& topic : names_spelled_as(i->first.second)) topics.insert(std::move(topic));
  return topics;
}

std::vector<ban_record> ban_list::in_force(const name& after, std::size_t limit, millis now) const {
  std::vector<ban_record> page;
  for (auto i = records_.upper_bound(after); i != records_.end() && page.size() < limit; ++i)
    if (now < i->second.record.until) page.push_back(i->second.record);
  return page;
}

std::size_t ban_list::count_in_force(millis now) const {
  return static_cast<std::size_t>(std::ranges::count_if(
      records_, [now](const auto& x) { return now < x.second.record.until; }));
}

ban_record ban_list::successor(std::string_view topic, std::string_view key, millis ttl,
                               millis now) const {
  const auto* old = find(topic, key);
  const auto version = old == nullptr ? now : std::max(now, old->version + millis{1});
  const bool lifts = ttl.count() == 0;
  auto kept_until = old == nullptr ? now : old->kept_until;
  if (!lifts) kept_until = std::max(kept_until, version + ttl);
  // This lift may be meant for a ban of any length that has yet to arrive here. But an application
  // that lifts bans which do not exist must not use up the room for real ones.
  if (lifts && kept_until <= now && lift_bytes_ < max_bytes_ / 2) kept_until = version + max_ttl;
  return {spell_name(key), spell_name(topic), version, lifts ? millis{0} : now + ttl, kept_until};
}

ban_list::merge_result ban_list::merge(ban_record x, millis now) {
  auto at = records_.find({x.key, x.topic});
  if (at != records_.end()) {
    const auto& old = at->second.record;
    const auto kept_until = std::max(x.kept_until, old.kept_until);
    if (std::tie(x.version, x.until) < std::tie(old.version, old.until)) x = old;
    x.kept_until = kept_until;
    if (x == old) return merge_result::ignored;
    if (old.is_lift()) lift_bytes_ -= old.memory();
  } else {
    if (x.kept_until <= now) return merge_result::ignored;
    if (bytes_ >= 2 * max_bytes_) return merge_result::no_room;
    at = records_.try_emplace({x.key, x.topic}, entry{x}).first;
    bytes_ += x.memory();
  }
  if (x.is_lift()) lift_bytes_ += x.memory();
  by_revision_.emplace(revision_ + 1, &at->second.record);
  by_revision_.erase(at->second.revision);
  at->second = {std::move(x), ++revision_};
  return merge_result::changed;
}

void ban_list::sweep(millis now) {
  std::erase_if(records_, [this, now](const auto& x) {
    if (now < x.second.record.kept_until) return false;
    bytes_ -= x.second.record.memory();
    if (x.second.record.is_lift()) lift_bytes_ -= x.second.record.memory();
    by_revision_.erase(x.second.revision);
    return true;
  });
}

ban_list::changes ban_list::changes_after(std::uint64_t revision, std::size_t max_bytes) const {
  changes result{{}, revision_, true};
  std::size_t bytes = 0;
  for (auto i = by_revision_.upper_bound(revision); i != by_revision_.end(); ++i) {
    bytes += i->second->memory();
    if (bytes > max_bytes && !result.records.empty())
      return {std::move(result.records), i->first - 1, false};
    result.records.push_back(*i->second);
  }
  return result;
}

} // namespace rollcall::gateway
