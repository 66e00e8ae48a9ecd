// The slice of our own replica in one shard of Phoenix. Pure.
//
// A join and a leave take the next clock each; an update takes two, first for the leave. A clock
// identifies a join, and is not reused in this life. Deltas are contiguous: each begins where the
// previous one ended.
#pragma once

#include "phoenix/message.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace rollcall::phoenix {

class own_slice {
public:
  /// Adds a presence, or updates the one with the same `id`. Requires that the pid, topic and key
  /// of an id never change.
  void put(const std::string& id, term pid, term topic, term key, term meta);
  /// Idempotent.
  void remove(const std::string& id);

  bool has_delta() const noexcept { return clock_ != flushed_; }
  /// Returns the open delta, and begins a new one.
  own_part take_delta();
  /// Begins a new delta without building the open one.
  void skip_delta() noexcept;
  /// Returns all presences. The open delta stays open.
  own_part full() const;
  std::uint64_t clock() const noexcept { return clock_; }
  /// Returns the clock at which the last delta ended.
  std::uint64_t flushed() const noexcept { return flushed_; }
  std::size_t size() const noexcept { return by_id_.size(); }

private:
  std::uint64_t clock_ = 0, flushed_ = 0;
  std::map<std::string, std::uint64_t> by_id_;
  std::map<std::uint64_t, tracked> live_;
  std::vector<std::uint64_t> ended_; ///< clocks <= flushed_ of joins that ended since then
  /// Clocks of former joins of an updated presence, by the clock of its last one. Phoenix has one
  /// row for a presence. A new replica that missed an update may get the former join from a third
  /// one, whose messages are late, and would replace the row by it, and lose the presence with the
  /// next state. So a delta with an updated presence ends all former joins again.
  std::map<std::uint64_t, std::vector<std::uint64_t>> former_;
};

} // namespace rollcall::phoenix
