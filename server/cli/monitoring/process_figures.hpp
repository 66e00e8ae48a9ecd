// What this process uses, under the names that Prometheus clients give it.
#pragma once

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

} // namespace rollcall::tool
