// For the code that builds and reads metas: invalid metas with a message, and the parts of those
// messages.
#pragma once

#include "rollcall/meta.hpp"

#include <cstddef>
#include <string>
#include <string_view>

namespace rollcall {

struct detail::meta_access {
  /// Requires the canonical encoding of a map that is not empty.
  static meta of_bytes(std::string bytes);
  static meta invalid(errc why, std::string message);
};

/// The position of a value in a meta, such as `players[2].name`. It is built from the inside out.
class field_path {
public:
  void prepend(std::string_view name);
  void prepend(std::size_t index);
  /// Returns `the field "players[2].name"`, or `the value` if the path is empty.
  std::string subject() const;

private:
  std::string path_; // each name is preceded by a dot
};

// These two continue a sentence that begins with `field_path::subject`.
std::string meta_too_large();
std::string meta_too_deep();

inline constexpr const char* meta_must_be_a_map =
    R"(a meta must be a map, such as {"status":"online"})";
inline constexpr const char* meta_integer_too_large =
    "an integer in a meta must fit in a signed 64-bit integer: send it as a string";

} // namespace rollcall
