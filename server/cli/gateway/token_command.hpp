// `rollcall token`: signs a token that a gateway with the same secret accepts.
#pragma once

#include <string>
#include <vector>

namespace rollcall::tool {

/// Returns the exit code. `args`: the arguments after `rollcall token`.
int run_token(const std::vector<std::string>& args);

} // namespace rollcall::tool
