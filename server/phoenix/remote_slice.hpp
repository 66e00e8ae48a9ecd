// The own slice of a Phoenix replica, as received from it. Pure.
//
// A message may have a million presences, so messages are taken first, and then merged in pieces,
// in the order in which they came.
#pragma once

#include "phoenix/message.hpp"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <unordered_map>
#include <vector>

namespace rollcall::phoenix {

/// A change for the rollcall tracker. `id` identifies a Phoenix presence while it exists; updates
/// do not change it.
struct mirror_change {
  enum class kind : std::uint8_t { join, update, leave };
  kind what = kind::leave;
  std::uint64_t id = 0;
  std::string node{}; ///< of the replica, for join and update
  tracked value{};    ///< join, update
};

/// A Phoenix presence that is not visible in rollcall, for the log.
struct rejection {
  std::string topic, key, why;
};

/// What the merge of a slice shares with those of others.
struct merge_context {
  std::size_t max_size; ///< of this slice; presences beyond it are ignored
  std::function<bool(const tracked&)> wants;
  std::uint64_t& next_id;
  std::vector<mirror_change>& out;
  std::uint64_t& unreadable; ///< counts malformed presences
  std::function<void(const tracked&)> on_full{}; ///< called for a presence beyond `max_size`
};

class remote_slice {
public:
  struct held {
    std::uint64_t id = 0;
    std::uint64_t identity = 0; ///< a hash of pid, topic and key
    std::uint64_t user = 0;     ///< a hash of topic and key
  };
  using presences = std::unordered_map<std::uint64_t, held>; ///< by the clock of their join

  explicit remote_slice(replica who) : who_(std::move(who)) {}

  const replica& who() const noexcept { return who_; }
  /// Returns the clock up to which everything was taken.
  std::uint64_t known() const noexcept { return known_; }
  std::size_t size() const noexcept { return live_.size() + doubtful_.size(); }

  /// Takes a message of the replica, for `merge`. Returns false, and ignores it, if something
  /// before it is missing, or if too much waits: then the full state is needed.
  bool take(own_part&&);
  /// Returns true while a message that was taken is not merged.
  bool has_more() const noexcept { return !parts_.empty(); }
  /// Merges at most about `most` presences.
  void merge(std::size_t most, const merge_context&);
  /// Returns the number of presences ignored since the last full state. The next full state
  /// contains them.
  std::size_t lacking() const noexcept { return lacking_; }
  /// Removes all presences, as if no message had been received, and returns them.
  std::vector<presences> clear();

private:
  struct waiting {
    own_part part;
    std::uint64_t before = 0; ///< clock up to which everything was taken before it
    bool begun = false;
  };
  void see(tracked&&, const waiting& from, const merge_context&);
  void show(tracked&&, held, const merge_context&);

  replica who_;
  std::uint64_t known_ = 0;
  std::size_t lacking_ = 0;
  std::deque<waiting> parts_;
  presences live_;
  /// Presences that end with the message that is being merged, unless it has them.
  presences doubtful_;
  /// Joins that wait until it is known which of the doubtful ones end, by `held::user`. Else somebody
  /// who has connected again would be shown twice for a while.
  std::unordered_multimap<std::uint64_t, tracked> fresh_;
  std::unordered_map<std::uint64_t, std::uint64_t> clocks_; ///< of both, by identity
};

} // namespace rollcall::phoenix
