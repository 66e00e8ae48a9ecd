// The receivers of the topics that had a message since the last step of the state machine.
//
// Pure: no CAF, no clock. Thread-safety: none.
#pragma once

#include "actors/shard/routing/receiver_index.hpp"

#include <cstddef>
#include <string>
#include <string_view>
#include <unordered_map>

namespace rollcall::actors {

class recent_receivers {
public:
  /// Calls `find` unless the topic is known. The result is valid until the next `get`.
  template <class Find>
  const topic_receivers& get(std::string_view topic, Find find) {
    if (last_ != nullptr && last_->first == topic) return last_->second;
    if (last_ == nullptr || entries_ > max_entries) {
      topics_.erase(topics_.begin(), topics_.end()); // `clear` would visit each empty bucket.
      last_ = nullptr;
      entries_ = 0;
    }
    auto found = topics_.find(topic);
    if (found == topics_.end()) {
      found = topics_.emplace(topic, find()).first;
      entries_ += 1 + found->second.local.size() + found->second.remote.size();
    }
    last_ = &*found;
    return found->second;
  }
  void invalidate() noexcept { last_ = nullptr; }

private:
  /// That many topics, actors and nodes take about a megabyte.
  static constexpr std::size_t max_entries = 8192;

  struct name_hash : std::hash<std::string_view> {
    using is_transparent = void;
  };
  using table = std::unordered_map<std::string, topic_receivers, name_hash, std::equal_to<>>;

  table topics_;
  const table::value_type* last_ = nullptr; ///< Is null if `topics_` is out of date.
  std::size_t entries_ = 0;
};

} // namespace rollcall::actors
