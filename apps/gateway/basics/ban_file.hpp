// The format of the file in which a gateway stores its bans: a header, and one record in each line.
// Records are appended, and a reader merges them. apps/gateway/bounds.md describes it.
//
// Pure.
#pragma once

#include "gateway/basics/ban_list.hpp"

#include <iosfwd>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::gateway::ban_file {

inline constexpr std::string_view header = "{\"rollcall_bans\":1}\n";

/// Returns a name that differs for each cluster and address, and that any file system takes.
std::string name_of(std::string_view cluster, std::string_view address);

std::string lines_of(const std::vector<ban_record>&);

struct contents {
  std::size_t memory = 0;        ///< of all its records, as by `ban_record::memory`
  std::size_t damaged_lines = 0; ///< They are skipped.
};
/// Merges the records into the list. Returns nothing if the file has another header, or cannot be
/// read to its end.
std::optional<contents> read(std::istream&, ban_list&, millis now);

/// Returns the lines of the records that still matter, or nothing as `read` does. It needs only the
/// file, so gateways that share one keep each other's records. `max_bytes`: see `ban_list`.
std::optional<std::string> compact(std::istream&, std::size_t max_bytes, millis now);

} // namespace rollcall::gateway::ban_file
