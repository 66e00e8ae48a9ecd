// `rollcall token --explain`: says what a caller may do at a gateway with the given settings.
#pragma once

#include <string>
#include <vector>

namespace rollcall::tool {

/// Returns the exit code: 0 if the gateway accepts the token, 1 if not, and 2 for bad settings.
int run_explain(const std::vector<std::string>& args);

} // namespace rollcall::tool
