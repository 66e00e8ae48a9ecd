// Builds a meta value by value, and reads one in the same order. CAF's inspectors work in this way
// (meta_inspect.hpp). Installed because those are templates; not an interface for users.
//
// Each function returns false after an error. The first error counts, and its message names the
// field that was being written or read.
#pragma once

#include "rollcall/meta.hpp"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::detail {

class meta_builder {
public:
  bool begin_array();
  bool begin_map();
  /// Closes the innermost array or map.
  bool end_container();
  /// Names the next value of the innermost map. Without this call, a value is a key.
  bool name_next(std::string_view name);

  bool add(meta_value);
  bool add_double(double);
  bool add_unsigned(std::uint64_t);
  bool add_meta(const meta&);

  /// `problem` continues a sentence that begins with the name of the field.
  bool fail(const std::string& problem, errc = errc::bad_meta);
  meta finish() const;

private:
  struct open_container {
    meta_value value;
    std::optional<std::string> name; ///< of the next value of a map
  };
  bool begin(meta_value empty);

  std::vector<open_container> open_;
  meta_value root_;
  std::size_t values_ = 0;
  meta failure_; // valid until there is an error
};

class meta_cursor {
public:
  explicit meta_cursor(meta_view root) : next_(root) {}

  /// Reads an array. `exactly`: the size that it must have.
  bool begin_array(std::size_t& size, std::optional<std::size_t> exactly = {});
  /// Reads a map. Select its values with `select_field` or `select_entry`.
  bool begin_map(std::size_t& size);
  bool end_container();

  /// Makes a field of the innermost map the next value. It may be absent.
  bool select_field(std::string_view name);
  /// Makes the key and the value of the next entry of the innermost map the next two values.
  bool select_entry();
  bool deselect();
  /// Returns a field of the innermost map, without selecting it.
  meta_view field(std::string_view name) const;

  /// Returns true if the next value is absent or null.
  bool next_is_empty() const;
  /// Returns the next value as it is.
  meta_view take();
  bool read(bool&);
  bool read(std::string&);
  bool read(meta&);
  bool read(double&, double max);
  bool read(std::int64_t&, std::int64_t min, std::int64_t max);
  bool read(std::uint64_t&, std::uint64_t max);

  /// `problem` continues a sentence that begins with the name of the field.
  bool fail(const std::string& problem);
  /// Empty until there is an error.
  const std::string& error() const noexcept { return error_; }

private:
  struct open_container {
    meta_view all;
    meta_view::iterator rest;
    std::size_t taken = 0;           ///< elements of an array
    std::optional<std::string> name; ///< of the selected value of a map
  };
  bool in_array() const;
  bool begin(meta_view::kind, const char* wanted, std::size_t& size);
  bool mismatch(meta_view found, const std::string& wanted);
  template <class Integer>
  bool read_integer(Integer&, Integer min, Integer max);

  std::vector<open_container> open_;
  meta_view next_;                      // the root, or the selected value of a map
  std::optional<std::string_view> key_; // precedes `next_` after `select_entry`
  std::string error_;
};

} // namespace rollcall::detail
