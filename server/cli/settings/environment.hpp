// Settings in the environment: ROLLCALL_POOL_SIZE=4.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace rollcall::tool {

inline constexpr std::string_view variable_prefix = "ROLLCALL_";

/// Returns the variables of this process that begin with the prefix, as
/// NAME=VALUE, sorted.
std::vector<std::string> settings_in_environment();
/// Removes them, so that programs that this one starts are without them.
void forget_settings_in_environment();

/// Returns true for a variable that Kubernetes and Docker set for a service or
/// link with the name of this program: ROLLCALL_SERVICE_HOST=10.0.0.1,
/// ROLLCALL_PORT=tcp://10.0.0.1:4000. Pure.
bool is_service_link(std::string_view name, std::string_view value);

/// Writes a secret into a file in memory, for readers that want a file and read
/// it again at SIGHUP. Returns its path, which is valid until the program ends;
/// empty on failure.
std::string file_in_memory(std::string_view text);

} // namespace rollcall::tool
