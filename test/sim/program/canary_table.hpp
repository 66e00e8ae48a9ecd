// The bugs that can be built in, by name.
#pragma once

#include "test/sim/program/canary.hpp"

#include <string_view>

namespace rollcall::sim {

struct canary_row {
  std::string_view name;
  bug what;
  std::string_view text; ///< description of the bug
};

/// Returns true if this program was built with the bugs.
#ifdef ROLLCALL_CANARIES
constexpr bool canaries_alive = true;
#else
constexpr bool canaries_alive = false;
#endif

#define ROLLCALL_ROW(name, text) {#name, bug::name, text},
inline constexpr canary_row canary_rows[] = {ROLLCALL_BUGS(ROLLCALL_ROW)};
#undef ROLLCALL_ROW

} // namespace rollcall::sim
