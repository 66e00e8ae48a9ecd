// `rollcall peers`, `rollcall stats` and `rollcall why TOPIC KEY`: ask a node that runs, through
// the Unix socket that its --health address names.
#pragma once

#include <string>
#include <vector>

namespace rollcall::tool {

/// `command`: "peers" or "stats". `args`: the arguments after it.
int run_ask(const std::string& command, const std::vector<std::string>& args);

/// Removes `--health HOST:PORT` from the arguments. Returns the address, by default that of the
/// variable ROLLCALL_HEALTH, else 127.0.0.1:9100.
std::string take_health_address(std::vector<std::string>& args);
/// Prints the story of a key. Returns the exit code.
int ask_why(const std::string& address, const std::string& topic, const std::string& key);

} // namespace rollcall::tool
