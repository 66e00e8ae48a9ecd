// The one way to call code of the application: whatever it throws is caught and described.
//
//     if (const auto thrown = call_user_code([&] { result = options.authorize(request); }))
//       warn("authorize threw an exception: " + *thrown);
//
// Thread-safety: any thread. This header does not include CAF.
#pragma once

#include <exception>
#include <optional>
#include <string>
#include <utility>

namespace rollcall {

/// Returns the message of an exception, which is never empty. Knows `std::exception`, `caf::error`,
/// `errc` and strings; for any other type it returns the name of that type.
std::string exception_message(const std::exception_ptr&);

/// Returns the message, too. A virtual cluster also prints and traces it.
std::string on_user_exception(const std::exception_ptr&);

/// Calls `f`. Returns the message of the exception if it throws, and nothing otherwise.
template <class F>
[[nodiscard]] std::optional<std::string> call_user_code(F&& f) {
  try {
    std::forward<F>(f)();
  } catch (...) {
    return on_user_exception(std::current_exception());
  }
  return std::nullopt;
}

} // namespace rollcall
