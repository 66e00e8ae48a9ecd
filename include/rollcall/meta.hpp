// The data that goes with a presence: a JSON-like map, immutable and shared.
//
//     auto m = rollcall::meta{{"name", "ada"}, {"status", "online"}, {"age", 36}};
//     if (auto status = m.view()["status"].as_string())
//       fmt::print("{}\n", *status);
//
//     rollcall::meta{{"tags", {"a", "b"}}, {"pos", {{"x", 1}, {"y", 2}}}, {"roles", a_vector}};
//     rollcall::meta::from_json(R"({"status":"online"})");
//     rollcall::meta::from(player{"ada", 1500}).view().as<player>();   // with CAF's `inspect`
//
// A meta holds only its canonical encoding: keys sorted, one form for each value.
// Equality is equality of bytes, a copy costs one reference count, and the same bytes are
// stored, sent and read without being decoded.
//
// Values: null, bool, int64, double (no NaN; 1 != 1.0), string, array, map.
// -0.0 becomes 0.0, so that equal numbers are equal bytes. Strings are byte
// strings. Depth (the map itself is 1) <= limits::max_meta_depth, encoded size
// <= limits::max_meta_bytes.
// A meta that breaks a rule is still a value: `valid()` is false, `why()` and `why_text()` say
// what is wrong, and it reads as the empty map. `track` returns `bad_meta` or `too_large` for it.
//
// Thread-safety: immutable; any thread. Throws nothing but std::bad_alloc.
#pragma once

#include "rollcall/errc.hpp"

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <iterator>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

namespace rollcall {

class meta;
class meta_view;

namespace detail {

struct meta_access;
struct meta_field;
template <class T>
struct meta_codec; // meta::from and meta_view::as need CAF: include <rollcall/tracker.hpp>

template <class T>
concept string_like =
    std::is_convertible_v<T, std::string_view> || std::is_convertible_v<T, std::string>;

template <class T>
concept meta_container = !string_like<const T&> && !std::same_as<T, meta_view>
                         && requires(const T& x) { std::begin(x) != std::end(x); };

} // namespace detail

/// A mutable tree of values, from which a `meta` is built and into which one is decoded.
class meta_value {
public:
  using array = std::vector<meta_value>;
  using member = std::pair<std::string, meta_value>;
  using map = std::vector<member>; ///< any order; of equal keys the last wins

  meta_value() = default; ///< null
  meta_value(std::nullptr_t) {}
  /// Accepts bool only, not other types that convert to bool.
  template <std::same_as<bool> T>
  meta_value(T x) : data_(x) {}
  meta_value(int x) : data_(std::int64_t{x}) {}
  meta_value(long x) : data_(static_cast<std::int64_t>(x)) {}
  meta_value(long long x) : data_(static_cast<std::int64_t>(x)) {}
  meta_value(unsigned x) : data_(std::int64_t{x}) {}
  /// A number beyond int64 makes the meta invalid: `bad_meta`.
  meta_value(unsigned long x) : meta_value(static_cast<unsigned long long>(x)) {}
  meta_value(unsigned long long x);
  meta_value(float x) : data_(double{x}) {}
  meta_value(double x) : data_(x) {}
  meta_value(const char* x) { // a null pointer is null
    if (x != nullptr) data_ = std::string{x};
  }
  meta_value(std::string_view x) : data_(std::string{x}) {}
  meta_value(std::string x) : data_(std::move(x)) {}
  meta_value(array x) : data_(std::move(x)) {}
  meta_value(map x) : data_(std::move(x)) {}
  // The following are templates, so that they never compete for a list in braces.
  template <std::same_as<std::nullopt_t> T>
  meta_value(T) {}
  /// An empty optional is null.
  template <class T>
  meta_value(const std::optional<T>&);
  /// A container of pairs with string keys is a map. Any other container is an array.
  template <detail::meta_container T>
  meta_value(const T&);
  /// An invalid meta makes the enclosing meta invalid: `bad_meta`.
  template <std::same_as<meta> T>
  meta_value(const T& x) : meta_value(of(x)) {}
  template <std::same_as<meta_view> T>
  meta_value(const T& x) : meta_value(x.to_value()) {}

  using variant = std::variant<std::monostate, bool, std::int64_t, double, std::string, array, map>;
  const variant& data() const noexcept { return data_; }
  variant& data() noexcept { return data_; }

private:
  static meta_value of(const meta&);

  variant data_;
};

namespace detail {

/// Converts a value, or stops the compiler with one short message.
template <class T>
meta_value checked_meta_value(T&& x) {
  constexpr bool fits_in_a_meta = std::is_convertible_v<T, meta_value>;
  static_assert(fits_in_a_meta,
                "a field of a meta must be null, a bool, a number, a string, a meta, or an optional "
                "or a container of these: convert other types with rollcall::meta::from(x)");
  if constexpr (fits_in_a_meta)
    return std::forward<T>(x);
  else
    return {};
}

/// The value of a field in the braces of a meta. Its constructors are not those of `meta_value`,
/// because `meta_value{42}` must remain a number.
struct meta_literal {
  meta_literal() = default;
  template <class T>
  meta_literal(T x) : value(checked_meta_value(std::move(x))) {}
  meta_literal(std::initializer_list<meta_literal>);

  mutable meta_value value; ///< mutable, so that it can be moved out of an initializer list
  bool is_field = false;    ///< it was written as {"name", value}
};

/// A field in the braces of a meta.
struct meta_field {
  meta_field() = default;
  template <string_like Name>
  meta_field(Name&& name, const meta_literal& x)
      : member(std::string(std::forward<Name>(name)), std::move(x.value)) {}
  template <std::convertible_to<meta_value::member> Pair>
  meta_field(Pair x) : member(std::move(x)) {}

  meta_value::member member;
};

} // namespace detail

template <class T>
meta_value::meta_value(const std::optional<T>& x)
    : meta_value(x ? detail::checked_meta_value(*x) : meta_value{}) {}

template <detail::meta_container T>
meta_value::meta_value(const T& all) {
  if constexpr (requires { requires detail::string_like<decltype((*std::begin(all)).first)>; }) {
    auto& fields = data_.emplace<map>();
    for (const auto& x : all) fields.emplace_back(x.first, detail::checked_meta_value(x.second));
  } else {
    auto& elements = data_.emplace<array>();
    for (const auto& x : all) elements.push_back(detail::checked_meta_value(x));
  }
}

/// Reads an encoded value in place. Valid as long as the bytes that it refers to.
class meta_view {
public:
  enum class kind : std::uint8_t { absent, null, boolean, integer, real, string, array, map };

  meta_view() = default; ///< absent
  /// Requires that `bytes` is the whole canonical encoding of one value; see
  /// `meta::from_bytes`, which checks that.
  explicit meta_view(std::string_view bytes) : bytes_(bytes) {}

  kind type() const noexcept;
  explicit operator bool() const noexcept { return !bytes_.empty(); }

  // Each returns nothing if the value is of another kind: an integer is not a double,
  // and null is none of them.
  bool is_null() const noexcept { return type() == kind::null; }
  std::optional<bool> as_bool() const noexcept;
  std::optional<std::int64_t> as_int() const noexcept;
  std::optional<double> as_double() const noexcept;
  std::optional<std::string_view> as_string() const noexcept;
  /// Returns an integer or a double as a double. Use it for numbers from JSON, where 1500.0 is
  /// usually written as 1500.
  std::optional<double> as_number() const noexcept;
  /// Returns an `expected<T>`: the value as any type that `meta::from` accepts, or as a number, a
  /// string or a container. Ignores fields that `T` does not have. An integer is accepted for a
  /// double, and a whole double for an integer. Errors: bad_meta, with the name of the field.
  /// On CAF 0.17 fields have only positions, so a new field must be appended.
  template <class T>
  [[nodiscard]] auto as() const {
    return detail::meta_codec<T>::load(*this);
  }

  /// Returns the number of members of a map, or of elements of an array; 0 otherwise.
  std::size_t size() const noexcept;
  struct member;
  class iterator;
  /// Visits the members of a map in order of name, or the elements of an array, whose names are
  /// empty. All of them take one pass over the bytes:
  ///     for (auto [name, value] : p.meta()) ...
  iterator begin() const noexcept;
  iterator end() const noexcept;
  // The following search from the front each time, so a loop over them is quadratic.
  /// Returns the member of that name; absent if there is none, or this is not a map.
  meta_view operator[](std::string_view key) const noexcept;
  /// Returns the i-th element of an array, or the i-th member of a map in order of key.
  meta_view at(std::size_t i) const noexcept;
  /// Returns the name of the i-th member of a map.
  std::string_view key_at(std::size_t i) const noexcept;

  std::string_view bytes() const noexcept { return bytes_; }
  meta_value to_value() const;
  /// Returns JSON text. A double always shows as one ("1.0", infinities as "1e999");
  /// bytes that are not UTF-8 become U+FFFD; absent is "null".
  std::string to_json() const;

  friend bool operator==(meta_view a, meta_view b) noexcept { return a.bytes_ == b.bytes_; }

private:
  std::string_view bytes_;
};

struct meta_view::member {
  std::string_view name;
  meta_view value;
};

/// A forward iterator (multi-pass) that returns values.
class meta_view::iterator {
public:
  using iterator_concept = std::forward_iterator_tag;
  using iterator_category = std::input_iterator_tag;
  using value_type = member;
  using difference_type = std::ptrdiff_t;
  using reference = member;
  using pointer = void;

  iterator() = default;
  member operator*() const noexcept { return at_; }
  iterator& operator++() noexcept;
  iterator operator++(int) noexcept {
    auto old = *this;
    ++*this;
    return old;
  }
  /// Requires iterators of the same value.
  friend bool operator==(const iterator& a, const iterator& b) noexcept {
    return a.left_ == b.left_;
  }

private:
  friend class meta_view;
  void read() noexcept;

  member at_;
  std::string_view names_, values_; // behind that member, encoded
  std::size_t left_ = 0;            // with that member
};

inline meta_view::iterator meta_view::end() const noexcept { return {}; }

/// An encoded map. The empty map allocates nothing.
class meta {
public:
  meta() = default; ///< the empty map
  /// Takes {"name", value} for each field. A value in braces is a map if all its elements are
  /// {"name", value}, and otherwise an array. But `{}` is null: write `meta_value::array{}` or
  /// `meta_value::map{}` for an empty one.
  meta(std::initializer_list<detail::meta_field> fields);
  template <std::same_as<meta_value::member> T>
  meta(std::initializer_list<T> members) : meta(meta_value{meta_value::map(members)}) {}
  /// A value that is not a map gives an invalid meta: `bad_meta`.
  explicit meta(const meta_value& map);
  /// Copies the bytes of a view. A view of anything but a map gives an invalid meta: `bad_meta`.
  template <std::same_as<meta_view> T>
  meta(T x) : meta(from_bytes(x.bytes())) {}

  /// Converts a struct that has CAF's `inspect`, or a map with such values. CAF 0.17 has no field
  /// names, so the fields are named "0", "1" and so on there. A duration or a time point becomes
  /// its number of ticks, and an unsigned integer above INT64_MAX a decimal string.
  template <class T>
  static meta from(const T& x) {
    return detail::meta_codec<T>::save(x);
  }
  /// Parses a JSON object. A number without a fraction and an exponent is an integer, and must fit
  /// in an int64. Complexity: linear; it stops as soon as the meta exceeds a limit.
  static meta from_json(std::string_view json);
  /// Takes bytes from outside the process, and checks all of them.
  static meta from_bytes(std::string_view bytes);
  /// Requires canonical bytes, such as those of another meta.
  static meta from_trusted_bytes(std::string_view bytes);

  bool valid() const noexcept { return why_ == errc::none; }
  errc why() const noexcept { return why_; } ///< none, bad_meta or too_large
  /// Says what is wrong with an invalid meta, and names the field or the position in the JSON text.
  /// Empty for a valid meta.
  std::string why_text() const;
  meta_view view() const noexcept { return meta_view{bytes()}; }
  /// Returns the encoding. Never empty: the empty map has two bytes.
  std::string_view bytes() const noexcept;
  meta_value to_value() const { return view().to_value(); }
  std::string to_json() const { return view().to_json(); }

  friend bool operator==(const meta& a, const meta& b) noexcept {
    return a.why_ == b.why_ && a.bytes() == b.bytes();
  }

private:
  friend struct detail::meta_access;
  explicit meta(errc why) : why_(why) {}

  std::shared_ptr<const char> bytes_; // null: the empty map; if invalid: the error message
  std::uint32_t size_ = 0;
  errc why_ = errc::none;
};

/// Returns JSON text, as `to_json` does; for an invalid meta, the name of its error.
std::string to_string(const meta&);
std::string to_string(meta_view);

} // namespace rollcall
