// Builds a meta value by value, and reads one in the same order. CAF's inspectors work in this way
// (meta_inspect.hpp). Installed because those are templates; not an interface for users.
//
// Each function returns false after an error. The first error counts, and its message names the
// field that was being written or read.
#pragma once

#include "rollcall/meta.hpp"

#include <array>
#include <bit>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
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
  explicit meta_cursor(meta_view root) : next_{root} {}

  /// Reads an array. `exactly`: the size that it must have.
  bool begin_array(std::size_t& size, std::optional<std::size_t> exactly = {});
  /// Reads a map. Select its values with `select_field` or `select_entry`.
  bool begin_map(std::size_t& size);
  bool end_container();

  /// Makes a field of the innermost map the next value. It may be absent.
  /// Inlining lets the compiler compare a constant name without a call.
  [[gnu::always_inline]] bool select_field(std::string_view name) {
    if (index_.map != open_.all.bytes().data()) index_fields();
    for (const auto& x : std::span{index_.fields.data(), index_.size}) {
      if (x.name_size != name.size() || name != std::string_view{x.name, name.size()}) continue;
      open_.name = {x.name, name.size()};
      next_ = {meta_view{{x.value, x.value_size}}, &x};
      return true;
    }
    return select_other_field(name);
  }
  /// Makes the key and the value of the next entry of the innermost map the next two values.
  bool select_entry();
  bool deselect() {
    open_.name = {};
    open_.copied_name.reset();
    next_ = {};
    return true;
  }
  /// Returns a field of the innermost map, without selecting it.
  meta_view field(std::string_view name) const;

  /// Returns true if the next value is absent or null.
  bool next_is_empty() const;
  /// Returns the next value as it is.
  meta_view take() {
    return key_ || open_.is_array ? take_in_turn() : std::exchange(next_, {}).value;
  }
  /// Reads a field whose value needs no conversion. Returns false, without an error, for any other.
  template <class T>
  [[gnu::always_inline]] bool read_decoded(T& to) {
    using enum meta_view::kind;
    const auto* const x = next_.decoded;
    if (x == nullptr || key_) return false;
    if constexpr (std::same_as<T, std::string>) {
      if (x->kind != string) return false;
      const auto size = static_cast<std::size_t>(x->number);
      to.clear();
      to.append(x->value + x->value_size - size, size);
    } else if constexpr (std::same_as<T, double>) {
      if (x->kind != real) return false;
      to = std::bit_cast<double>(x->number);
    } else if constexpr (std::integral<T>) {
      if (x->kind != (std::same_as<T, bool> ? boolean : integer)) return false;
      const auto value = static_cast<T>(x->number);
      if (static_cast<std::int64_t>(value) != x->number) return false;
      if (std::unsigned_integral<T> && x->number < 0) return false;
      to = value;
    } else {
      return false;
    }
    next_ = {};
    return true;
  }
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
    bool is_array = false;
    std::optional<meta_view::iterator> rest; ///< A map has none until an entry is selected.
    std::size_t taken = 0;                   ///< elements of an array
    /// The name of the selected value is a view into the meta, if the index or `rest` has it.
    /// Otherwise it is a copy, because an error may outlive the string that `inspect` passed.
    std::string_view name;
    std::optional<std::string> copied_name;
  };
  struct decoded_field {
    const char *name, *value;
    std::size_t name_size, value_size;
    meta_view::kind kind; ///< absent if `number` does not hold the value
    std::int64_t number;  ///< a bool, an integer, the bits of a double, or the length of a string
  };
  /// The fields of one map, found in one pass. It has all of them, or none.
  struct field_index {
    const char* map = nullptr;
    std::size_t size = 0;
    /// Few structs have more fields. In a larger map, each field is searched for from the front.
    std::array<decoded_field, 16> fields;
  };
  struct selection {
    meta_view value;
    const decoded_field* decoded = nullptr;
  };
  void index_fields();
  bool select_other_field(std::string_view name);
  meta_view take_in_turn();
  bool begin(meta_view::kind, const char* wanted, std::size_t& size);
  [[gnu::cold]] bool mismatch(meta_view found, std::string_view wanted);
  template <class Integer>
  bool read_integer(Integer&, Integer min, Integer max);

  open_container open_;               // the innermost one; `all` is absent if there is none
  std::vector<open_container> outer_; // so only nested containers allocate
  field_index index_;
  selection next_;                      // the root, or the selected value of a map
  std::optional<std::string_view> key_; // precedes `next_` after `select_entry`
  std::string error_;
};

} // namespace rollcall::detail
