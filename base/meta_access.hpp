// For the code that builds and reads metas: their memory, invalid metas with a message, and the
// parts of those messages.
#pragma once

#include "base/encoding.hpp"
#include "rollcall/meta.hpp"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

namespace rollcall {

struct detail::meta_access {
  /// Requires the canonical encoding of a map that is not empty.
  static meta of_bytes(std::string_view bytes);
  static meta invalid(errc why, std::string_view message);
  /// Copies the bytes to that place, which the result keeps in memory.
  static meta stored_at(std::shared_ptr<char> place, std::string_view bytes) noexcept {
    bytes.copy(place.get(), bytes.size());
    meta result;
    result.bytes_ = std::move(place);
    result.size_ = static_cast<std::uint32_t>(bytes.size());
    return result;
  }
};

/// Makes metas that share blocks of memory, which spares most allocations when a list is copied.
class meta_blocks {
public:
  /// A meta keeps its whole block in memory, so a block is about as large as a `presence`. A larger
  /// meta has one to itself.
  static constexpr std::size_t max_block_bytes = 256;

  /// Requires canonical bytes, or none for the empty map. `expected` is the number of metas that
  /// are still to come, including this one.
  meta copy(std::string_view bytes, std::size_t expected) {
    if (bytes.empty() || bytes == crdt::empty_map) return {};
    if (bytes.size() > free_) add_block(bytes.size(), expected);
    free_ -= bytes.size();
    return detail::meta_access::stored_at({block_, block_.get() + free_}, bytes);
  }

private:
  void add_block(std::size_t meta_bytes, std::size_t expected);

  std::shared_ptr<char[]> block_;
  std::size_t free_ = 0; ///< A block is filled from its end.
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
