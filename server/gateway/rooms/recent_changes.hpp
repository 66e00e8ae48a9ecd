// The last messages to the listeners of a topic, for listeners that were too slow for them.
//
// Pure. Each flush of changes has a number. A listener that was left out of some flushes gets the
// sum of them when it can take more, in place of the state of the whole topic: so it always
// reaches the newest state, however slow it is, and however large the topic.
#pragma once

#include "gateway/rooms/gatherer.hpp"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>

namespace rollcall::gateway {

class recent_changes {
public:
  using number = std::uint64_t;

  /// Returns the number of the newest flush.
  number newest() const noexcept { return newest_; }
  /// Counts a flush, and keeps its changes if `keep` is set. Drops the oldest ones beyond `most`
  /// changes in all.
  void add(const gatherer::changes&, bool keep, std::size_t most);
  /// Returns the sum of all flushes after that one; nothing if some of them were not kept.
  std::optional<gatherer::changes> since(number) const;
  /// Forgets all changes; the next flush has a new number.
  void clear() noexcept;

  std::size_t size() const noexcept { return size_; } ///< the number of changes that are kept

private:
  std::deque<gatherer::changes> kept_; ///< of the flushes up to `newest_`
  std::size_t size_ = 0;
  number newest_ = 0;
};

} // namespace rollcall::gateway
