// The events for channels that are admitted, and wait for the tracker's reply to their join.
//
// They cannot be sent yet. The tracker may still reject the join, and the reply may carry a history
// that they continue.
//
// Pure. Complexity: linear in the waiting channels of one topic.
#pragma once

#include "gateway/basics/instant.hpp"

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace rollcall::gateway {

using shared_text = std::shared_ptr<const std::string>;

class held_events {
public:
  struct event {
    shared_text frame;
    /// Numbers the events of backends. It is 0 for those of clients, which have no order across
    /// channels.
    std::uint64_t order = 0;
  };
  /// What one channel is owed.
  struct entry {
    instant since{};
    std::vector<event> events{};
    std::uint64_t missed = 0; ///< events after those
    bool gap = false;         ///< it may have missed an unknown number of events
  };

  /// A frame counts against `max_bytes` once for each channel.
  explicit held_events(std::size_t max_bytes) : free_bytes_(max_bytes) {}

  void begin(const std::string& topic, std::uint64_t client, entry x) {
    topics_[topic].try_emplace(client, std::move(x));
  }
  /// Returns nothing if that channel was not waiting.
  std::optional<entry> end(const std::string& topic, std::uint64_t client) {
    const auto found = topics_.find(topic);
    if (found == topics_.end()) return std::nullopt;
    auto x = found->second.extract(client);
    if (found->second.empty()) topics_.erase(found);
    if (!x) return std::nullopt;
    for (const auto& one : x.mapped().events) free_bytes_ += one.frame->size();
    return std::move(x.mapped());
  }
  bool wants(const std::string& topic) const { return topics_.contains(topic); }

  /// A null frame stands for an event that was lost.
  void add(const std::string& topic, const shared_text& frame, std::uint64_t order = 0) {
    const auto found = topics_.find(topic);
    if (found == topics_.end()) return;
    for (auto& [client, x] : found->second) {
      if (!frame || x.missed != 0 || x.gap || frame->size() > free_bytes_) {
        ++x.missed;
        continue;
      }
      x.events.push_back({frame, order});
      free_bytes_ -= frame->size();
    }
  }
  /// See `event_fanout::report_gap`.
  void report_gap(instant until) {
    for (auto& [topic, clients] : topics_)
      for (auto& [client, x] : clients) x.gap = x.gap || x.since <= until;
  }

private:
  std::map<std::string, std::map<std::uint64_t, entry>> topics_;
  std::size_t free_bytes_;
};

} // namespace rollcall::gateway
