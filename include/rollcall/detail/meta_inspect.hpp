// The CAF inspectors behind `meta::from` and `meta_view::as`. Not an interface for users.
//
// CAF 1.x walks through containers and structs itself, and calls the inspector for each part. On
// CAF 0.17 the inspector has to do that.
#pragma once

#include "rollcall/detail/caf_compat.hpp"
#include "rollcall/detail/meta_tree.hpp"
#include "rollcall/meta.hpp"

#if ROLLCALL_CAF_0
#  include <caf/meta/save_callback.hpp>
#  include <caf/optional.hpp>
#else
#  include <caf/inspector_access.hpp>
#  include <caf/load_inspector_base.hpp>
#  include <caf/save_inspector_base.hpp>
#endif

#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>

namespace rollcall::detail {

/// Completes the error of a conversion. `cause`: the error of the inspector, which an invariant, a
/// setter or a callback of the type may have set.
void report_rejection(meta_builder&, const caf::error& cause);
caf::error load_error(meta_cursor&, const caf::error& cause);

// -- what both series of CAF treat alike ------------------------------------------------

template <class T>
inline constexpr bool is_time = false;
template <class Rep, class Period>
inline constexpr bool is_time<std::chrono::duration<Rep, Period>> = true;
template <class Clock, class Duration>
inline constexpr bool is_time<std::chrono::time_point<Clock, Duration>> = true;

template <class T>
inline constexpr bool is_optional = false;
template <class T>
inline constexpr bool is_optional<std::optional<T>> = true;
#if ROLLCALL_CAF_0
template <class T>
inline constexpr bool is_optional<caf::optional<T>> = true;
#endif

template <class T>
inline constexpr bool is_actor_handle =
    std::is_same_v<T, caf::actor> || std::is_same_v<T, caf::actor_addr> //
    || std::is_same_v<T, caf::strong_actor_ptr> || std::is_same_v<T, caf::weak_actor_ptr>;
template <class... Signatures>
inline constexpr bool is_actor_handle<caf::typed_actor<Signatures...>> = true;

/// No node could read a handle back. CAF would also keep the actor alive once it is written.
inline constexpr const char* actor_handle_problem =
    "is an actor handle, which a meta cannot hold: remove it, and resolve the presence's pid to "
    "get "
    "a handle";

/// Times are here because CAF's text form of a duration is rounded.
template <class T>
concept meta_leaf = std::is_arithmetic_v<T> || std::same_as<T, std::string> || is_time<T>
                    || std::same_as<T, meta> || std::same_as<T, meta_value> || is_actor_handle<T>;

template <meta_leaf T>
bool write_leaf(meta_builder& out, const T& x) {
  if constexpr (is_actor_handle<T>)
    return out.fail(actor_handle_problem);
  else if constexpr (requires { x.time_since_epoch(); })
    return write_leaf(out, x.time_since_epoch());
  else if constexpr (is_time<T>)
    return write_leaf(out, x.count());
  else if constexpr (std::same_as<T, meta>)
    return out.add_meta(x);
  else if constexpr (std::floating_point<T>)
    return out.add_double(static_cast<double>(x));
  else if constexpr (std::unsigned_integral<T> && !std::same_as<T, bool>)
    return out.add_unsigned(x);
  else
    return out.add(x);
}

template <meta_leaf T>
bool read_leaf(meta_cursor& in, T& x) {
  using bounds = std::numeric_limits<T>;
  if (in.read_decoded(x)) return true;
  if constexpr (is_actor_handle<T>) {
    return in.fail(actor_handle_problem);
  } else if constexpr (requires { x.time_since_epoch(); }) {
    typename T::duration since_epoch{};
    if (!read_leaf(in, since_epoch)) return false;
    x = T{since_epoch};
  } else if constexpr (is_time<T>) {
    typename T::rep ticks{};
    if (!read_leaf(in, ticks)) return false;
    x = T{ticks};
  } else if constexpr (std::same_as<T, meta_value>) {
    x = in.take().to_value();
  } else if constexpr (std::floating_point<T>) {
    using narrower = std::conditional_t<std::same_as<T, float>, float, double>;
    double value = 0;
    if (!in.read(value, std::numeric_limits<narrower>::max())) return false;
    x = static_cast<T>(value);
  } else if constexpr (std::signed_integral<T>) {
    std::int64_t value = 0;
    if (!in.read(value, bounds::min(), bounds::max())) return false;
    x = static_cast<T>(value);
  } else if constexpr (std::unsigned_integral<T> && !std::same_as<T, bool>) {
    std::uint64_t value = 0;
    if (!in.read(value, bounds::max())) return false;
    x = static_cast<T>(value);
  } else {
    return in.read(x);
  }
  return true;
}

template <class Reader, class T>
bool read_optional(Reader& f, meta_cursor& in, T& x) {
  if (in.next_is_empty()) {
    in.take();
    x = T{};
    return true;
  }
  std::remove_cvref_t<decltype(*x)> value{};
  if (!f.apply(value)) return false;
  x = std::move(value);
  return true;
}

#if !ROLLCALL_CAF_0

// -- CAF 1.x ----------------------------------------------------------------------------

using type_list_span = caf::span<const caf::type_id_t>;

/// A variant has a second field, "@NAME-type", as in CAF's JSON.
bool write_variant_type(meta_builder&, std::string_view field, caf::type_id_t);
bool read_variant_type(meta_cursor&, std::string_view field, type_list_span, std::size_t& index);

class meta_writer final : public caf::save_inspector_base<meta_writer> {
public:
  explicit meta_writer(meta_builder& out) : out_(out) {}

  /// Enums are then written by name.
  static constexpr bool has_human_readable_format() noexcept { return true; }
  static caf::actor_system* context() noexcept { return nullptr; }

  bool begin_object(caf::type_id_t, std::string_view) { return out_.begin_map(); }
  bool end_object() { return out_.end_container(); }
  bool begin_field(std::string_view name) { return out_.name_next(name); }
  bool begin_field(std::string_view name, bool present) { return !present || begin_field(name); }
  bool begin_field(std::string_view name, type_list_span types, std::size_t index) {
    return write_variant_type(out_, name, types[index]) && begin_field(name);
  }
  bool begin_field(std::string_view name, bool present, type_list_span types, std::size_t index) {
    return !present || begin_field(name, types, index);
  }
  static bool end_field() { return true; }
  bool begin_tuple(std::size_t) { return out_.begin_array(); }
  bool end_tuple() { return out_.end_container(); }
  bool begin_sequence(std::size_t) { return out_.begin_array(); }
  bool end_sequence() { return out_.end_container(); }
  bool begin_associative_array(std::size_t) { return out_.begin_map(); }
  bool end_associative_array() { return out_.end_container(); }
  static bool begin_key_value_pair() { return true; }
  static bool end_key_value_pair() { return true; }

  template <meta_leaf T>
  bool value(const T& x) {
    return write_leaf(out_, x);
  }
  bool value(std::string_view x) { return out_.add(x); }
  bool value(std::byte x) { return value(std::to_integer<std::uint8_t>(x)); }
  bool value(caf::span<const std::byte> x) { return list(x); }
  bool value(const std::u16string& x) { return list(x); }
  bool value(const std::u32string& x) { return list(x); }

  template <meta_leaf T>
  bool builtin_inspect(const T& x) {
    return value(x);
  }
  template <class T>
  bool builtin_inspect(const std::optional<T>& x) {
    return x ? apply(*x) : out_.add(nullptr);
  }

private:
  meta_builder& out_;
};

class meta_reader final : public caf::load_inspector_base<meta_reader> {
public:
  explicit meta_reader(meta_cursor& in) : in_(in) {}

  static constexpr bool has_human_readable_format() noexcept { return true; }
  static caf::actor_system* context() noexcept { return nullptr; }

  bool begin_object(caf::type_id_t, std::string_view) {
    std::size_t size = 0;
    return in_.begin_map(size);
  }
  bool end_object() { return in_.end_container(); }
  bool begin_field(std::string_view name) { return in_.select_field(name); }
  bool begin_field(std::string_view name, bool& present) {
    if (!in_.select_field(name)) return false;
    present = !in_.next_is_empty();
    return true;
  }
  bool begin_field(std::string_view name, type_list_span types, std::size_t& index) {
    return begin_field(name) && read_variant_type(in_, name, types, index);
  }
  bool begin_field(std::string_view name, bool& present, type_list_span types, std::size_t& index) {
    return begin_field(name, present) && (!present || read_variant_type(in_, name, types, index));
  }
  bool end_field() { return in_.deselect(); }
  bool begin_tuple(std::size_t size) { return in_.begin_array(size, size); }
  bool end_tuple() { return in_.end_container(); }
  bool begin_sequence(std::size_t& size) { return in_.begin_array(size); }
  bool end_sequence() { return in_.end_container(); }
  bool begin_associative_array(std::size_t& size) { return in_.begin_map(size); }
  bool end_associative_array() { return in_.end_container(); }
  bool begin_key_value_pair() { return in_.select_entry(); }
  bool end_key_value_pair() { return in_.deselect(); }

  template <meta_leaf T>
  bool value(T& x) {
    return read_leaf(in_, x);
  }
  bool value(std::byte& x) { return value(reinterpret_cast<unsigned char&>(x)); }
  bool value(caf::span<std::byte> all) {
    if (!begin_tuple(all.size())) return false;
    for (auto& x : all)
      if (!value(x)) return false;
    return end_tuple();
  }
  bool value(std::u16string& x) { return list(x); }
  bool value(std::u32string& x) { return list(x); }

  template <meta_leaf T>
  bool builtin_inspect(T& x) {
    return value(x);
  }
  template <class T>
  bool builtin_inspect(std::optional<T>& x) {
    return read_optional(*this, in_, x);
  }

private:
  meta_cursor& in_;
};

#else

// -- CAF 0.17 ---------------------------------------------------------------------------

/// `inspect` calls this with the fields of a struct. They have no names, so they are numbered.
/// `Tree`: meta_builder to write, meta_cursor to read.
template <class Tree>
class positional_inspector {
public:
  using result_type = caf::error;
  static constexpr bool reads_state = std::same_as<Tree, meta_builder>;
  static constexpr bool writes_state = !reads_state;

  explicit positional_inspector(Tree& tree) : tree_(tree) {}
  const caf::error& get_error() const noexcept { return error_; }

  template <class... Fields>
  caf::error operator()(Fields&&... fields) {
    if ((visit_field(fields) && ...)) return caf::none;
    return error_ ? error_ : caf::error{caf::sec::invalid_argument};
  }

  template <class Value>
  bool apply(Value& value) {
    using T = std::remove_const_t<Value>;
    auto& x = const_cast<T&>(value); // `inspect` takes a mutable reference even to save a value
    if constexpr (meta_leaf<T> && reads_state)
      return write_leaf(tree_, x);
    else if constexpr (meta_leaf<T>)
      return read_leaf(tree_, x);
    else if constexpr (is_optional<T> && reads_state)
      return x ? apply(*x) : tree_.add(nullptr);
    else if constexpr (is_optional<T>)
      return read_optional(*this, tree_, x);
    else if constexpr (std::is_enum_v<T>)
      return visit_enum(x);
    else if constexpr (requires { inspect(*this, x); })
      return visit_struct(x);
    else if constexpr (std::is_array_v<T>)
      return visit_array(x);
    else if constexpr (requires { std::tuple_size<T>::value; })
      return begin_tuple(std::tuple_size_v<T>)
             && std::apply([this](auto&... parts) { return (this->apply(parts) && ...); }, x)
             && tree_.end_container();
    else if constexpr (requires { typename T::mapped_type; })
      return visit_map(x);
    else
      return visit_list(x);
  }

private:
  template <class Field>
  bool visit_field(Field& x) {
    using T = std::remove_const_t<Field>;
    if constexpr (reads_state ? caf::meta::is_save_callback<T>::value
                              : caf::meta::is_load_callback<T>::value) {
      error_ = x.fun();
      return !error_;
    } else if constexpr (caf::meta::is_annotation<T>::value) {
      return true;
    } else if constexpr (reads_state) {
      return tree_.name_next(std::to_string(position_++)) && apply(x);
    } else {
      return tree_.select_field(std::to_string(position_++)) && apply(x) && tree_.deselect();
    }
  }

  bool begin_map([[maybe_unused]] std::size_t& size) {
    if constexpr (reads_state)
      return tree_.begin_map();
    else
      return tree_.begin_map(size);
  }
  bool begin_tuple([[maybe_unused]] std::size_t size) {
    if constexpr (reads_state)
      return tree_.begin_array();
    else
      return tree_.begin_array(size, size);
  }

  template <class T>
  bool visit_enum(T& x) {
    auto number = static_cast<std::underlying_type_t<T>>(x);
    if (!apply(number)) return false;
    if constexpr (writes_state) x = static_cast<T>(number);
    return true;
  }

  template <class T>
  bool visit_struct(T& x) {
    std::size_t size = 0;
    if (!begin_map(size)) return false;
    const auto outer = std::exchange(position_, 0);
    error_ = inspect(*this, x);
    position_ = outer;
    return !error_ && tree_.end_container();
  }

  template <class T, std::size_t Size>
  bool visit_array(T (&all)[Size]) {
    if (!begin_tuple(Size)) return false;
    for (auto& x : all)
      if (!apply(x)) return false;
    return tree_.end_container();
  }

  template <class T>
  bool visit_map(T& all) {
    std::size_t size = 0;
    if (!begin_map(size)) return false;
    if constexpr (reads_state) {
      for (auto& [key, value] : all)
        if (!apply(key) || !apply(value)) return false;
    } else {
      for (all.clear(); size > 0; --size) {
        typename T::key_type key{};
        typename T::mapped_type value{};
        if (!tree_.select_entry() || !apply(key) || !apply(value)) return false;
        all.emplace(std::move(key), std::move(value));
      }
    }
    return tree_.end_container();
  }

  template <class T>
  bool visit_list(T& all) {
    constexpr bool has_inspect_or_is_container = meta_container<T>;
    static_assert(has_inspect_or_is_container,
                  "meta::from and meta_view::as need an inspect function for this type");
    if constexpr (!has_inspect_or_is_container) {
      return false;
    } else if constexpr (reads_state) {
      if (!tree_.begin_array()) return false;
      for (const auto& x : std::as_const(all))
        if (!apply(x)) return false;
    } else {
      std::size_t size = 0;
      if (!tree_.begin_array(size)) return false;
      for (all.clear(); size > 0; --size) {
        typename T::value_type x{};
        if (!apply(x)) return false;
        all.insert(all.end(), std::move(x));
      }
    }
    return tree_.end_container();
  }

  Tree& tree_;
  std::size_t position_ = 0; // of the next field in the innermost struct
  caf::error error_;
};

using meta_writer = positional_inspector<meta_builder>;
using meta_reader = positional_inspector<meta_cursor>;

#endif

template <class T>
struct meta_codec {
  static meta save(const T& x) {
    meta_builder out;
    meta_writer f{out};
    if (!f.apply(x)) report_rejection(out, f.get_error());
    return out.finish();
  }
  static caf::expected<T> load(meta_view from) {
    meta_cursor in{from};
    meta_reader f{in};
    caf::expected<T> result{T{}};
    if (!f.apply(*result)) result = load_error(in, f.get_error());
    return result;
  }
};

} // namespace rollcall::detail
