// The channels of one client that were told to join again, because the application could not
// decide on them. A removal must reach them between their attempts, and a refusal ends their grace.
//
// Pure.
#pragma once

#include "gateway/basics/instant.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace rollcall::gateway {

class expected_rejoins {
public:
  enum class phase : std::uint8_t {
    waiting,
    removed, ///< Its next join is closed for good.
    settled, ///< It was admitted or closed. A grace may still run, since realtime-js tracks later.
  };
  struct entry {
    std::string topic;
    std::string key; ///< empty if it has none, or the user has changed
    instant joined_at;
    phase state = phase::waiting;
  };

  /// At the limit, a settled entry makes room, or else the oldest one.
  void add(entry x, std::size_t limit) {
    std::erase_if(all_, [&](const entry& old) { return old.topic == x.topic; });
    if (!all_.empty() && all_.size() >= limit) {
      const auto spare = std::ranges::find(all_, phase::settled, &entry::state);
      all_.erase(spare == all_.end() ? all_.begin() : spare);
    }
    all_.push_back(std::move(x));
  }
  entry* find(const std::string& topic) {
    const auto found = std::ranges::find(all_, topic, &entry::topic);
    return found == all_.end() ? nullptr : &*found;
  }
  void settle(const std::string& topic) {
    if (auto* x = find(topic)) x->state = phase::settled;
  }
  void forget_keys() {
    for (auto& x : all_) x.key.clear();
  }
  const std::vector<entry>& all() const noexcept { return all_; }

private:
  std::vector<entry> all_;
};

} // namespace rollcall::gateway
