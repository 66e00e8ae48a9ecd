// What this process uses, as the clients of Prometheus name it, and when a certificate ends.
#pragma once

#include <optional>
#include <string>
#include <vector>

namespace rollcall::tool {

struct process_figure {
  const char* name; ///< "process_open_fds"
  const char* help;
  bool is_total; ///< never decreases
  double value;
};
/// Reads them from /proc; leaves out what cannot be read.
std::vector<process_figure> process_figures();

/// Returns when the first certificate in a PEM file expires, in Unix time.
std::optional<double> certificate_ends(const std::string& path);

} // namespace rollcall::tool
