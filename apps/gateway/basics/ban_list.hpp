// Who is banned from which topic. An empty topic stands for all topics.
//
// The list keeps the latest record for each key and topic. Lists that have merged the same records
// are equal, in whatever order and however often they got them. A record has the spelling that its
// names have in JSON (json/names.hpp). Times count from 1970, like those of tokens.
//
// Pure. Complexity: logarithmic in the number of records, unless a function says otherwise.
#pragma once

#include "json/writer.hpp"
#include "rollcall/options.hpp"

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
  struct changes {
    std::vector<ban_record> records;
    std::uint64_t revision = 0; ///< Together with the earlier ones, they lead to this revision.
    bool is_last = true;
  };

  /// The list is full at `max_bytes`. It still merges up to twice as much, so that it can take the
  /// bans from both sides of a partition.
  explicit ban_list(std::size_t max_bytes) : max_bytes_(max_bytes) {}
  ban_list(const ban_list&) = delete;
  ban_list& operator=(const ban_list&) = delete;

  bool empty() const noexcept { return records_.empty(); }
  bool is_full() const noexcept { return bytes_ >= max_bytes_; }
  /// These return the sum of `ban_record::memory` for all records, and for those that lift a ban.
  std::size_t memory() const noexcept { return bytes_; }
  std::size_t memory_of_lifts() const noexcept { return lift_bytes_; }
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
  /// Forgets the records that cannot matter any more. Complexity: linear.
  void sweep(millis now);

  /// Returns the number of the last change. Each list has its own numbers.
  std::uint64_t revision() const noexcept { return revision_; }
  /// Returns the records that have changed since that revision, or at least one of them.
  changes changes_after(std::uint64_t revision, std::size_t max_bytes) const;

private:
  struct entry {
    ban_record record;
    std::uint64_t revision = 0;
  };

  const ban_record* find(std::string_view topic, std::string_view key) const;

  std::size_t max_bytes_, bytes_ = 0, lift_bytes_ = 0;
  std::uint64_t revision_ = 0;
  std::map<name, entry> records_;
  std::map<std::uint64_t, const ban_record*> by_revision_;
};

} // namespace rollcall::gateway
