// Knows which topics have filled the backlog of a link, so that the others can still use it.
//
// Pure. Thread-safety: none.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <string_view>

namespace rollcall::cluster {

class backlog_shares {
public:
  backlog_shares() = default;
  backlog_shares(backlog_shares&&) = default; // A copy would refer to the original's map.
  backlog_shares& operator=(backlog_shares&&) = default;

  /// Adds a message that ends at that position in the link's stream of payloads.
  void add(std::string_view topic, std::size_t bytes, std::uint64_t end) {
    if (runs_.empty() || runs_.back().topic->first != topic)
      runs_.push_back({bytes_.try_emplace(std::string{topic}).first});
    auto& last = runs_.back();
    last.topic->second += bytes;
    last.bytes += bytes;
    last.end = end;
  }

  /// The peer has delivered all messages up to that position.
  void forget_until(std::uint64_t position) {
    for (; !runs_.empty() && runs_.front().end <= position; runs_.pop_front()) {
      const auto& first = runs_.front();
      first.topic->second -= first.bytes;
      if (first.topic->second == 0) bytes_.erase(first.topic);
    }
  }

  std::size_t bytes_of(std::string_view topic) const {
    const auto found = bytes_.find(topic);
    return found == bytes_.end() ? 0 : found->second;
  }

private:
  using topic_map = std::map<std::string, std::size_t, std::less<>>;
  /// Consecutive messages of one topic. They count until the last one has been delivered.
  struct run {
    topic_map::iterator topic;
    std::size_t bytes = 0;
    std::uint64_t end = 0;
  };

  topic_map bytes_;
  std::deque<run> runs_;
};

} // namespace rollcall::cluster
