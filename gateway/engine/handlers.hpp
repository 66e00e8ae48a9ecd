// The one way in which the gateway calls code of the application.
#pragma once

#include <exception>
#include <optional>
#include <string>

namespace rollcall::gateway {

/// Calls `f`, and lets no exception escape. Returns a description of what `f` has thrown.
template <class F>
std::optional<std::string> exception_of(const F& f) {
  try {
    f();
    return std::nullopt;
  } catch (const std::exception& e) {
    return e.what();
  } catch (...) {
    return "an object that is not a std::exception";
  }
}

} // namespace rollcall::gateway
