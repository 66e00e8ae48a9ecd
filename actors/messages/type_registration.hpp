// Detects a program that has not registered rollcall's message types. CAF 1.x crashes on the first
// message of an unregistered type.
#pragma once

#include "rollcall/error.hpp"

#include <string>

namespace rollcall::actors {

/// Returns an error that says how to register the types, unless they are registered. The error is
/// one of CAF's own, since rollcall's error category is among the missing types.
caf::error check_types_are_registered();

/// Logs why a spawned tracker or node has failed to start, since nobody may be watching its exit
/// reason. Missing types are written to stderr at once: the program may crash with its next
/// message.
void report_failed_start(const std::string& node, const std::string& tracker, const caf::error&);

} // namespace rollcall::actors
