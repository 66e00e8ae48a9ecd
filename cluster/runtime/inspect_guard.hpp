// Serializing, deserializing and printing a message call the application's `inspect` functions,
// which may fail or throw anything.
//
// Thread-safety: any thread.
#pragma once

#include "base/safe_text.hpp"
#include "cluster/runtime/caf_actors.hpp"
#include "cluster/runtime/user_code.hpp"

#include <optional>
#include <string>

namespace rollcall::cluster {

struct inspect_failure {
  std::optional<std::string> thrown; ///< The message of the exception, which is safe to log.

  /// Returns the cause and the remedy, to follow "because".
  std::string describe() const {
    if (thrown) return "its inspect has thrown an exception (" + *thrown + "): send a valid value";
    return "this program does not know its type, or its inspect has rejected it: register the "
           "same type with CAF in all programs, and send a valid value";
  }
};

/// Calls `convert`, which returns true on success. Returns nothing if it has succeeded.
template <class Convert>
[[nodiscard]] std::optional<inspect_failure> guard_inspect(const Convert& convert) {
  // The message may quote the value, and a link carries only short errors.
  constexpr std::size_t max_message_bytes = 256;
  try {
    if (convert()) return std::nullopt;
    return inspect_failure{};
  } catch (...) {
    return inspect_failure{escape_controls(
        truncate_utf8(exception_message(std::current_exception()), max_message_bytes))};
  }
}

/// Returns CAF's string for an error, which may contain values of the application.
inline std::string print_error(const caf::error& error) {
  try {
    return to_string(error);
  } catch (...) { // The exception is not described, because it may be another such error.
    return "an error with a value whose inspect throws an exception";
  }
}

} // namespace rollcall::cluster
