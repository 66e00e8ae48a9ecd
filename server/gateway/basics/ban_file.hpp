// The format of the file in which a gateway stores its bans: a header, and one record in each line.
// Records are appended, and a reader merges them. server/gateway/bounds.md describes it.
//
// Pure.
#pragma once

#include "gateway/basics/ban_list.hpp"

#include <functional>
#include <iosfwd>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace rollcall::gateway::ban_file {

/// Release 1.0.0 opens only a file that begins with these bytes.
inline constexpr std::string_view header = "{\"rollcall_bans\":1}\n";

/// What decides the name of a gateway's file, and which other files it may merge.
struct owner {
  std::string cluster, tracker, address;
};
/// Returns a name that differs for each cluster and address, and that any file system takes.
std::string name_of(const owner&);
/// Returns true if the owner would have given its file that name at some address.
bool is_of_cluster(std::string_view name, const owner&);
/// Returns true if the name was cut, and may be one of the owner's. Its hash cannot be checked.
bool may_be_of_cluster(std::string_view name, const owner&);

std::string lines_of(const std::vector<ban_record>&);
/// Adds the tracker's name to each of those lines. Gateways of two trackers have different bans.
std::string with_tracker(std::string_view lines, std::string_view tracker);

struct damaged_line {
  std::size_t number = 0; ///< The first line is 1.
  std::string_view fault; ///< such as "is not UTF-8"
};
struct contents {
  std::size_t memory = 0;                   ///< of all its records, as by `ban_record::memory`
  std::size_t damaged_lines = 0;            ///< They are skipped.
  std::vector<damaged_line> first_damage{}; ///< a few of them
  /// The damaged lines that a crash has not torn, up to a limit. Somebody may yet correct them.
  std::string mistakes{};
  bool is_edited = false; ///< It has a form that release 1.0.0 does not read.
  /// The lines of other trackers, each with its `kept_until`.
  std::vector<std::pair<millis, std::string>> skipped{};
};
/// Passes each record to `take`. With `only_tracker`, it skips those that name another tracker.
/// Returns nothing if the file has another header, or cannot be read to its end.
std::optional<contents> read(std::istream&, const std::function<void(ban_record)>& take,
                             std::string_view only_tracker = {});
/// Returns a warning that names the damaged lines; empty if there are none.
std::string describe_damage(const contents&, std::string_view path);

struct remainder {
  std::string lines, mistakes;
  std::string of_other_trackers{}; ///< Their gateways may look for them from another address.

  bool empty() const noexcept {
    return lines.empty() && mistakes.empty() && of_other_trackers.empty();
  }
};
/// Returns what a rewrite must keep, or nothing as `read` does. It takes the records from the file,
/// so gateways that share one keep each other's. `max_bytes`: see `ban_list`.
std::optional<remainder> compact(std::istream&, std::size_t max_bytes, const forgotten_bans&,
                                 std::string_view tracker = {});

} // namespace rollcall::gateway::ban_file
