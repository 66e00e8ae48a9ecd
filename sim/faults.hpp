// The kinds of faults, by name. Each one changes a script: it makes the network worse, or adds
// deeds. To add a kind, write its function and its row in the table of faults.cpp.
#pragma once

#include "sim/random.hpp"
#include "sim/script.hpp"

#include <string>
#include <string_view>
#include <vector>

namespace rollcall::sim {

struct fault {
  std::string_view name;
  std::string_view what; ///< for --help
  /// Each kind of fault has a stream of random numbers of its own.
  void (*arrange)(script&, random&);
};

const std::vector<fault>& all_faults();

/// Parses "all", "none", or names separated by commas. Returns false, and sets `unknown`, for an
/// unknown name.
bool parse_faults(std::string_view list, std::vector<const fault*>& out, std::string& unknown);

} // namespace rollcall::sim
