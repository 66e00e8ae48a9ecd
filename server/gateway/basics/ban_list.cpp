#include "gateway/basics/ban_list.hpp"

#include "json/names.hpp"

#include <algorithm>
#include <tuple>

namespace rollcall::gateway {

const ban_list::entry* ban_list::find(std::string_view topic, std::string_view key) const {
  const auto found = records_.find({spell_name(key), spell_name(topic)});
  return found == records_.end() ? nullptr : &found->second;
}

bool ban_list::has_record(std::string_view topic, std::string_view key) const {
  const auto* x = find(topic, key);
  return x != nullptr && !x->is_expired;
}

std::optional<millis> ban_list::end_of(std::string_view topic, std::string_view key,
                                       millis now) const {
  note_time(now);
  const auto until = [](const entry* x) { return x == nullptr ? millis{0} : x->record.until; };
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
  const auto* known = find(topic, key);
  const auto* old = known == nullptr ? nullptr : &known->record;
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
  note_time(now);
  auto at = records_.find({x.key, x.topic});
  const bool is_new = at == records_.end(), is_expired = x.kept_until <= now;
  // `successor` gives such a record to a lift that must take no room.
  if (is_new && is_expired && x.kept_until == x.version) return merge_result::ignored;
  if (is_new && !is_expired && bytes_ >= 2 * max_bytes_) return merge_result::no_room;
  // A lift does not say how long its ban was.
  const auto lifetime = is_new && x.is_lift() ? max_ttl : x.kept_until - x.version;
  if (is_new) at = records_.try_emplace({x.key, x.topic}, entry{x}).first;
  auto& held = at->second;
  held.hold = std::max({held.hold, min_hold_, std::min(lifetime, max_ttl)});
  if (!is_new) {
    const auto& old = held.record;
    const auto kept_until = std::max(x.kept_until, old.kept_until);
    if (std::tie(x.version, x.until) < std::tie(old.version, old.until)) x = old;
    x.kept_until = kept_until;
    if (x == old) return merge_result::ignored;
    count_out(held);
    held.record = std::move(x);
  }
  revise(held);
  count_in(held, now);
  while (memory_with_expired() > 2 * max_bytes_ && !expired_.empty())
    forget(*by_revision_.at(expired_.begin()->second));
  return merge_result::changed;
}

void ban_list::count_in(entry& x, millis now) {
  x.is_expired = x.record.kept_until <= now;
  (x.is_expired ? expired_bytes_ : bytes_) += x.record.memory();
  if (x.is_expired)
    expired_.emplace(x.record.kept_until, x.revision);
  else if (x.record.is_lift())
    lift_bytes_ += x.record.memory();
}

void ban_list::count_out(const entry& x) {
  (x.is_expired ? expired_bytes_ : bytes_) -= x.record.memory();
  if (x.is_expired)
    expired_.erase({x.record.kept_until, x.revision});
  else if (x.record.is_lift())
    lift_bytes_ -= x.record.memory();
}

void ban_list::revise(entry& x) {
  by_revision_.emplace(revision_ + 1, &x);
  by_revision_.erase(x.revision);
  x.revision = ++revision_;
}

void ban_list::forget(const entry& x) {
  const name its_name{x.record.key, x.record.topic};
  forgotten_until_ = std::max(forgotten_until_, x.record.kept_until);
  count_out(x);
  by_revision_.erase(x.revision);
  records_.erase(its_name);
}

// Take a record that was made at least `max_ttl` ago. If the clock was right then, its version has
// passed. If the clock was ahead already, it has since run for longer than any earlier ban lasts.
// The margin covers a record from another clock that was ahead by less than `max_ttl`.
millis ban_list::surely_past(millis now) const {
  millis latest{0};
  for (const auto& [its_name, x] : records_)
    if (x.record.version + max_ttl <= now) latest = std::max(latest, x.record.version);
  return latest - max_ttl;
}

std::vector<ban_list::name> ban_list::sweep(millis now, millis uptime) {
  const auto past = surely_past(now);
  std::vector<name> in_force_again;
  for (auto next = records_.begin(); next != records_.end();) {
    auto& [its_name, x] = *next++;
    x.held_until = std::max(x.held_until, uptime + std::exchange(x.hold, millis{0}));
    if (now < x.record.until && x.record.until <= latest_time_) in_force_again.push_back(its_name);
    if (x.is_expired != (x.record.kept_until <= now)) {
      count_out(x);
      if (x.is_expired) revise(x); // The peers may not have got it.
      count_in(x, now);
    }
    if (x.is_expired && (x.held_until <= uptime || x.record.kept_until < past)) forget(x);
  }
  latest_time_ = now;
  return in_force_again;
}

forgotten_bans ban_list::forgotten() const {
  forgotten_bans result{forgotten_until_};
  for (const auto& [its_name, x] : records_)
    if (x.record.kept_until <= forgotten_until_) result.except.insert(its_name);
  return result;
}

ban_list::changes ban_list::changes_after(std::uint64_t revision, std::size_t max_bytes,
                                          selection wanted) const {
  changes result{{}, revision_, true};
  std::size_t bytes = 0;
  for (auto i = by_revision_.upper_bound(revision); i != by_revision_.end(); ++i) {
    const auto& x = *i->second;
    if (x.is_expired && wanted == selection::current) continue;
    bytes += x.record.memory();
    if (bytes > max_bytes && !result.records.empty())
      return {std::move(result.records), i->first - 1, false};
    result.records.push_back(x.record);
  }
  return result;
}

} // namespace rollcall::gateway
