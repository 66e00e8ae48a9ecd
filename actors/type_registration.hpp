// Detects a program that has not registered rollcall's message types. CAF 1.x crashes on the first
// message of an unregistered type.
#pragma once

#include "rollcall/error.hpp"

namespace rollcall::actors {

/// Returns an error that says how to register the types, unless they are registered. The error is
/// one of CAF's own, since rollcall's error category is among the missing types.
caf::error check_types_are_registered();

/// Writes that error to stderr. A program that spawns an actor may crash with its first message,
/// before it sees the exit reason.
void report_unregistered_types();

} // namespace rollcall::actors
