#include "phoenix/remote_slice.hpp"

#include "base/hash.hpp"
#include "phoenix/limits.hpp"

#include <numeric>
#include <utility>

namespace rollcall::phoenix {

namespace {

/// Returns a new entry with the hashes of that presence.
remote_slice::held entry_of(const tracked& x) {
  std::string bytes;
  encode(bytes, x.topic);
  encode(bytes, x.key);
  const auto user = hash_bytes(bytes);
  encode(bytes, x.pid);
  return {0, hash_bytes(bytes), user};
}

std::size_t unread_bytes(const own_part& x) {
  return x.unread_cloud.bytes() + x.unread_values.bytes();
}

} // namespace

bool remote_slice::take(own_part&& part) {
  const bool full = part.what == own_part::form::full;
  if (part.what == own_part::form::none || part.to < known_) return true;
  if (!full && part.to == known_) return true;
  if (!full && part.from > known_) return false;
  if (full && parts_.size() > 1) parts_.erase(parts_.begin() + 1, parts_.end()); // it has them
  const auto bytes =
      std::accumulate(parts_.begin(), parts_.end(), unread_bytes(part),
                      [](std::size_t n, const waiting& x) { return n + unread_bytes(x.part); });
  if (parts_.size() >= limit::waiting_parts || bytes > limit::waiting_bytes) return false;
  if (full) lacking_ = 0;
  const auto before = std::exchange(known_, part.to);
  parts_.push_back({std::move(part), before});
  return true;
}

void remote_slice::merge(std::size_t most, const merge_context& with) {
  const auto show_waiting = [&](auto node) {
    auto& v = node.mapped();
    if (!live_.contains(v.clock)) show(std::move(v), entry_of(v), with);
  };
  while (most != 0 && !parts_.empty()) {
    auto& x = parts_.front();
    if (!std::exchange(x.begun, true) && x.part.what == own_part::form::full)
      doubtful_.swap(live_);
    for (const auto clock : std::exchange(x.part.cloud, {}))
      if (auto ended = live_.extract(clock)) doubtful_.insert(std::move(ended));
    for (auto& v : std::exchange(x.part.values, {})) see(std::move(v), x, with);
    if (!x.part.unread_cloud.at_end() || !x.part.unread_values.at_end()) {
      with.unreadable += read_more(x.part, who_, most);
      continue;
    }
    for (; most != 0 && !doubtful_.empty(); --most) {
      const auto gone = doubtful_.extract(doubtful_.begin()).mapped();
      with.out.push_back({mirror_change::kind::leave, gone.id});
      clocks_.erase(gone.identity);
      if (auto again = fresh_.extract(gone.user)) show_waiting(std::move(again));
    }
    for (; most != 0 && !fresh_.empty(); --most)
      show_waiting(fresh_.extract(fresh_.begin()));
    if (doubtful_.empty() && fresh_.empty()) parts_.pop_front();
  }
}

void remote_slice::see(tracked&& v, const waiting& from, const merge_context& with) {
  if (auto stays = doubtful_.extract(v.clock)) {
    live_.insert(std::move(stays));
    return;
  }
  const bool known = from.part.what == own_part::form::delta && v.clock <= from.before;
  if (known || v.clock > from.part.to || live_.contains(v.clock) || !with.wants(v)) return;
  const auto entry = entry_of(v);
  if (doubtful_.empty() || clocks_.contains(entry.identity))
    show(std::move(v), entry, with);
  else
    fresh_.emplace(entry.user, std::move(v));
}

/// Adds a presence, or updates the one with the same identity.
void remote_slice::show(tracked&& v, held entry, const merge_context& with) {
  const auto before = clocks_.find(entry.identity);
  // A join of a known identity is an update: the earlier join has ended.
  const bool update = before != clocks_.end();
  if (!update && live_.size() >= with.max_size) {
    ++lacking_;
    if (with.on_full) with.on_full(v);
    return;
  }
  entry.id = with.next_id;
  if (update) {
    auto earlier = doubtful_.extract(before->second);
    if (!earlier) earlier = live_.extract(before->second);
    entry.id = earlier.mapped().id;
  } else {
    ++with.next_id;
  }
  live_[v.clock] = entry;
  clocks_[entry.identity] = v.clock;
  with.out.push_back({update ? mirror_change::kind::update : mirror_change::kind::join, entry.id,
                      who_.name, std::move(v)});
}

std::vector<remote_slice::presences> remote_slice::clear() {
  std::vector<presences> gone;
  for (auto* some : {&live_, &doubtful_})
    if (!some->empty()) gone.push_back(std::exchange(*some, {}));
  clocks_.clear();
  fresh_.clear();
  parts_.clear();
  lacking_ = 0;
  known_ = 0;
  return gone;
}

} // namespace rollcall::phoenix
