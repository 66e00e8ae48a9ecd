// `rollcall gateway`: a node that browsers connect to.
#pragma once

#include "cli/settings/option_reader.hpp"
#include "rollcall/gateway_options.hpp"

#include <string>
#include <vector>

namespace rollcall::tool {

/// The program; `args`: the arguments after `rollcall gateway`.
int run_gateway(const std::vector<std::string>& args);

/// Adds the options that a gateway has beside those of a node.
void add_gateway_options(option_reader&, gateway::gateway_options& to);

} // namespace rollcall::tool
