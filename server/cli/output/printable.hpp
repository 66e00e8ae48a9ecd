// Makes text from other nodes or from files safe to print on a terminal.
#pragma once

#include "base/safe_text.hpp"

#include <string>
#include <string_view>

namespace rollcall::tool {

inline std::string printable(std::string_view text) { return escape_controls(text); }

} // namespace rollcall::tool
