// What the operations of `disk_port` do to a file in memory. The tests of the engine use it, too.
#pragma once

#include "gateway/basics/ban_file.hpp"

#include <sstream>
#include <string>
#include <string_view>

namespace rollcall::sim::gateways {

struct ban_file_model {
  std::string bytes; ///< empty: there is no file

  void append(std::string_view lines) {
    if (bytes.empty()) bytes = gateway::ban_file::header;
    if (bytes.back() != '\n') bytes += '\n';
    bytes += lines;
  }
  void compact(std::size_t max_bytes, const gateway::forgotten_bans& forgotten) {
    std::istringstream file{bytes};
    const auto rest = gateway::ban_file::compact(file, max_bytes, forgotten);
    if (!rest) return;
    bytes.clear();
    if (!rest->empty()) append(rest->lines + rest->mistakes);
  }
};

} // namespace rollcall::sim::gateways
