#include "base/float_bits.hpp"
#include "base/meta_access.hpp"
#include "rollcall/detail/meta_tree.hpp"

#include <charconv>
#include <cmath>
#include <limits>
#include <type_traits>
#include <utility>

namespace rollcall::detail {

namespace {

/// Returns "a string" and the like. A number stands for itself.
std::string description_of(meta_view x) {
  switch (x.type()) {
  case meta_view::kind::absent:
    return "missing";
  case meta_view::kind::string:
    return "a string";
  case meta_view::kind::array:
    return "an array";
  case meta_view::kind::map:
    return "a map";
  default:
    return x.to_json();
  }
}

template <class Integer>
std::optional<Integer> parse_decimal(std::string_view text) {
  Integer x = 0;
  const auto* const end = text.data() + text.size();
  const auto read = std::from_chars(text.data(), end, x);
  return read.ec == std::errc{} && read.ptr == end ? std::optional{x} : std::nullopt;
}

/// `Integer`: int64_t or uint64_t.
template <class Integer>
std::optional<Integer> integer_in(meta_view x) {
  using bounds = std::numeric_limits<Integer>;
  if (const auto n = x.as_int())
    return std::in_range<Integer>(*n) ? std::optional{static_cast<Integer>(*n)} : std::nullopt;
  if (const auto n = x.as_double(); n && std::trunc(*n) == *n
                                    && *n >= static_cast<double>(bounds::min())
                                    && *n < std::ldexp(1.0, bounds::digits))
    return static_cast<Integer>(*n);
  // `meta_builder` writes a string only for a number that does not fit in an int64.
  if (const auto n = parse_decimal<Integer>(x.as_string().value_or(""));
      n && !std::in_range<std::int64_t>(*n))
    return n;
  return std::nullopt;
}

} // namespace

// -- containers -----------------------------------------------------------------------

bool meta_cursor::in_array() const {
  return !open_.empty() && open_.back().all.type() == meta_view::kind::array;
}

bool meta_cursor::begin(meta_view::kind kind, const char* wanted, std::size_t& size) {
  const auto x = take();
  if (x.type() != kind) return mismatch(x, wanted);
  size = x.size();
  open_.push_back({x, x.begin(), 0, std::nullopt});
  return true;
}

bool meta_cursor::begin_array(std::size_t& size, std::optional<std::size_t> exactly) {
  if (!begin(meta_view::kind::array, "an array", size)) return false;
  return !exactly || size == *exactly
         || fail("must have " + std::to_string(*exactly) + " elements, but has "
                 + std::to_string(size));
}

bool meta_cursor::begin_map(std::size_t& size) {
  return begin(meta_view::kind::map, "a map", size);
}

bool meta_cursor::end_container() {
  if (open_.empty())
    return fail("has an inspect function with an end call that has no matching begin call");
  open_.pop_back();
  return true;
}

meta_view meta_cursor::field(std::string_view name) const {
  return open_.empty() ? meta_view{} : open_.back().all[name];
}

bool meta_cursor::select_field(std::string_view name) {
  if (open_.empty()) return fail("has an inspect function with a field outside an object");
  open_.back().name = name;
  next_ = field(name);
  return true;
}

bool meta_cursor::select_entry() {
  if (open_.empty() || open_.back().rest == meta_view::iterator{})
    return fail("has fewer entries than its inspect function reads");
  const auto [name, value] = *open_.back().rest++;
  open_.back().name = name;
  key_ = name;
  next_ = value;
  return true;
}

bool meta_cursor::deselect() {
  if (!open_.empty()) open_.back().name.reset();
  next_ = {};
  return true;
}

// -- values ---------------------------------------------------------------------------

bool meta_cursor::next_is_empty() const {
  if (key_) return false;
  if (!in_array()) return !next_ || next_.is_null();
  return open_.back().rest == meta_view::iterator{} || (*open_.back().rest).value.is_null();
}

meta_view meta_cursor::take() {
  if (std::exchange(key_, std::nullopt)) {
    fail("is in a map whose keys are neither strings nor integers: use a vector of pairs");
    return {};
  }
  if (!in_array()) return std::exchange(next_, {});
  auto& array = open_.back();
  ++array.taken;
  return array.rest == meta_view::iterator{} ? meta_view{} : (*array.rest++).value;
}

bool meta_cursor::read(bool& to) {
  const auto x = take();
  const auto value = x.as_bool();
  if (!value) return mismatch(x, "true or false");
  to = *value;
  return true;
}

bool meta_cursor::read(std::string& to) {
  auto text = std::exchange(key_, std::nullopt);
  if (!text) {
    const auto x = take();
    text = x.as_string();
    if (!text) return mismatch(x, "a string");
  }
  to = *text;
  return true;
}

bool meta_cursor::read(meta& to) {
  const auto x = take();
  if (x.type() != meta_view::kind::map) return mismatch(x, "a map");
  to = x;
  return true;
}

bool meta_cursor::read(double& to, double max) {
  const auto x = take();
  const auto value = x.as_number();
  if (!value) return mismatch(x, "a number");
  if (float_bits::of(*value).is_finite() && std::abs(*value) > max)
    return mismatch(x, "in the range of a float");
  to = *value;
  return true;
}

template <class Integer>
bool meta_cursor::read_integer(Integer& to, Integer min, Integer max) {
  const auto key = std::exchange(key_, std::nullopt);
  const auto x = key ? meta_view{} : take();
  const auto value = key ? parse_decimal<Integer>(*key) : integer_in<Integer>(x);
  if (value && *value >= min && *value <= max) {
    to = *value;
    return true;
  }
  const auto range = "an integer from " + std::to_string(min) + " to " + std::to_string(max);
  if (key) return fail("must have a name that is " + range);
  const auto number = x.as_number();
  return mismatch(x, number && std::trunc(*number) == *number ? range : "an integer");
}

bool meta_cursor::read(std::int64_t& to, std::int64_t min, std::int64_t max) {
  return read_integer(to, min, max);
}

bool meta_cursor::read(std::uint64_t& to, std::uint64_t max) {
  return read_integer(to, std::uint64_t{0}, max);
}

// -- errors ---------------------------------------------------------------------------

bool meta_cursor::mismatch(meta_view found, const std::string& wanted) {
  return fail("must be " + wanted + ", but is " + description_of(found));
}

bool meta_cursor::fail(const std::string& problem) {
  if (!error_.empty()) return false;
  field_path path;
  for (auto x = open_.rbegin(); x != open_.rend(); ++x) {
    if (x->name)
      path.prepend(*x->name);
    else if (x->taken != 0)
      path.prepend(x->taken - 1);
  }
  error_ = path.subject() + ' ' + problem;
  return false;
}

} // namespace rollcall::detail
