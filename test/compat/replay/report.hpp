// Reads files, and makes the lines that rollcall_replay prints.
#pragma once

#include "test/compat/replay/replayer.hpp"

#include <cstddef>
#include <iosfwd>
#include <optional>
#include <string>
#include <string_view>

namespace rollcall::replay {

struct tally {
  std::size_t passed = 0;
  std::size_t failed = 0;
};

/// Returns the content of the file; nothing if it cannot be read.
std::optional<std::string> read_file(const std::string& path);

/// Returns one line for the file.
void report_trace(std::ostream&, const std::string& path, std::string_view text, const settings&,
                  tally&);
/// Returns a line for each of the first failing records, and one for the file.
void report_phash2(std::ostream&, const std::string& path, std::string_view text, tally&);

} // namespace rollcall::replay
