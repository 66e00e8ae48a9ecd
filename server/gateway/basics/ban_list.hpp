// Who is banned from which topic. An empty topic stands for all topics.
//
// The list keeps the latest record for each key and topic. Lists that have merged the same records
// are equal, in whatever order and however often they got them. A record has the spelling that its
// names have in JSON (json/names.hpp). Times count from 1970, like those of tokens.
//
// The wall clock may be ahead, so a record that looks expired is not forgotten at once. It no
// longer counts toward the limit and is not sent to peers, but it applies again if the clock goes
// back. It is forgotten when the list has held it for as long as it could last, or needs its room.
// That time begins again at a restart, so later records also count as proof that it has ended.
//
// Pure. Complexity: logarithmic in the number of records, unless a function says otherwise.
#pragma once

#include "json/writer.hpp"
#include "rollcall/options.hpp"

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace rollcall::gateway {

struct ban_record {
  std::string key, topic;
  millis version{0};    ///< The highest one counts.
  millis until{0};      ///< It is 0 if the ban was lifted.
  millis kept_until{0}; ///< A record is kept for as long as one that it has replaced could apply.

  /// Returns about what it takes in a list, and more than it takes in a message.
  std::size_t memory() const noexcept { return 256 + 2 * (key.size() + topic.size()); }
  bool is_lift() const noexcept { return until.count() == 0; }
  bool operator==(const ban_record&) const = default;
};

/// Says which records a list has forgotten, so that a file can drop them.
struct forgotten_bans {
  millis until{0}; ///< the latest `kept_until` among them
  /// The keys and topics whose records the list still holds, although they expire no later.
  std::set<std::pair<std::string, std::string>> except{};

  bool contains(const ban_record& x) const {
    return x.kept_until <= until && !except.contains({x.key, x.topic});
  }
};

class ban_list {
public:
  static constexpr millis min_ttl{100}, max_ttl = std::chrono::hours{24};
  /// What a banned client is told.
  static constexpr std::string_view reason = "banned", message = "the backend has banned this user";
  /// Returns that as a JSON object. HTTP calls the first field "error".
  static std::string notice(millis until, std::string_view first_field = "reason") {
    json_writer out;
    out.open('{').member(first_field, reason).member("message", message);
    return out.member("expires", until.count()).close('}').take();
  }

  using name = std::pair<std::string, std::string>; ///< key and topic
  enum class merge_result : std::uint8_t { changed, ignored, no_room };
  enum class selection : std::uint8_t { current, with_expired };
  struct changes {
    std::vector<ban_record> records;
    std::uint64_t revision = 0; ///< Together with the earlier ones, they lead to this revision.
    bool is_last = true;
  };

  /// The list is full at `max_bytes`. It still merges up to twice as much, so that it can take the
  /// bans from both sides of a partition. It holds each record for at least `min_hold`.
  explicit ban_list(std::size_t max_bytes, millis min_hold = {})
      : max_bytes_(max_bytes), min_hold_(min_hold) {}
  ban_list(const ban_list&) = delete;
  ban_list& operator=(const ban_list&) = delete;

  bool empty() const noexcept { return records_.empty(); }
  bool is_full() const noexcept { return bytes_ >= max_bytes_; }
  /// These return the sum of `ban_record::memory` for the current records, for those of them that
  /// lift a ban, and for all records.
  std::size_t memory() const noexcept { return bytes_; }
  std::size_t memory_of_lifts() const noexcept { return lift_bytes_; }
  std::size_t memory_with_expired() const noexcept { return bytes_ + expired_bytes_; }
  /// Returns true if it has a current record.
  bool has_record(std::string_view topic, std::string_view key) const;
  /// Returns when the bans end that keep this key out of the topic; nothing if none does.
  std::optional<millis> end_of(std::string_view topic, std::string_view key, millis now) const;
  /// Returns the topics from which that key is banned.
  std::set<std::string> topics_of(std::string_view key, millis now) const;
  /// Returns the next bans that are in force, in the order of their names. Complexity: linear.
  std::vector<ban_record> in_force(const name& after, std::size_t limit, millis now) const;
  /// Complexity: linear.
  std::size_t count_in_force(millis now) const;

  /// Returns a record that replaces the known one, even if that came from a clock that is ahead.
  /// A `ttl` of 0 lifts the ban. The lift is kept until the ban would have ended.
  ban_record successor(std::string_view topic, std::string_view key, millis ttl, millis now) const;
  merge_result merge(ban_record, millis now);
  /// Sorts the records into current and expired ones, and forgets those that cannot matter any
  /// more. `uptime` comes from a clock that never jumps. Returns the bans that have looked expired,
  /// and are in force again. Complexity: linear.
  std::vector<name> sweep(millis now, millis uptime);
  /// Returns true if the list has been used at a later time since the last sweep began.
  bool has_clock_gone_back(millis now) const noexcept { return now < latest_time_; }
  /// Complexity: linear.
  forgotten_bans forgotten() const;

  /// Returns the number of the last change. Each list has its own numbers.
  std::uint64_t revision() const noexcept { return revision_; }
  /// Returns the records that have changed since that revision, or at least one of them.
  /// Complexity: linear in the number of those that it returns or skips.
  changes changes_after(std::uint64_t revision, std::size_t max_bytes,
                        selection = selection::current) const;

private:
  struct entry {
    ban_record record;
    std::uint64_t revision = 0;
    bool is_expired = false; ///< as of the last merge or sweep
    millis held_until{0};    ///< an uptime
    millis hold{0};          ///< The next sweep extends `held_until` to this much after its uptime.
  };

  const entry* find(std::string_view topic, std::string_view key) const;
  /// Returns a time that has passed even if the clock is ahead. Complexity: linear.
  millis surely_past(millis now) const;
  void note_time(millis now) const noexcept { latest_time_ = std::max(latest_time_, now); }
  /// These add an entry to the sums and to `expired_`, and take it out.
  void count_in(entry&, millis now);
  void count_out(const entry&);
  /// Gives the entry the next revision. Requires that it is counted out.
  void revise(entry&);
  void forget(const entry&);

  std::size_t max_bytes_, bytes_ = 0, lift_bytes_ = 0, expired_bytes_ = 0;
  millis min_hold_, forgotten_until_{0};
  mutable millis latest_time_{0}; ///< A user whose ban ends by then may have been admitted.
  std::uint64_t revision_ = 0;
  std::map<name, entry> records_;
  std::map<std::uint64_t, const entry*> by_revision_;
  std::set<std::pair<millis, std::uint64_t>> expired_; ///< `kept_until` and revision
};

} // namespace rollcall::gateway
