// A random run in which a node freezes while one of its deadlines is near. What would satisfy that
// deadline arrives in time, but must wait in a socket or a mailbox. The node must blame nobody.
#pragma once

#include <cstdint>
#include <string>

namespace runs {

struct freeze_result {
  std::string failure; ///< It is empty if the run has passed.
  std::string trace;
};

freeze_result run_freeze(std::uint64_t seed);

} // namespace runs
