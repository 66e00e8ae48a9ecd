#include "base/float_bits.hpp"
#include "base/meta_access.hpp"
#include "rollcall/detail/meta_tree.hpp"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <limits>
#include <span>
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

/// Returns the end of the value at `p`, or null if it is truncated. Decodes it as a
/// `decoded_field`.
const char* decode(const char* p, const char* end, meta_view::kind& kind, std::int64_t& number) {
  using crdt::meta_tag;
  if (p == end) return nullptr;
  const auto tag = static_cast<meta_tag>(*p++);
  std::uint64_t n = 0;
  if (tag == meta_tag::string) {
    p = crdt::get_varint(p, end, n);
    kind = meta_view::kind::string;
    number = static_cast<std::int64_t>(n);
    return p == nullptr || n > static_cast<std::uint64_t>(end - p) ? nullptr : p + n;
  }
  if (tag == meta_tag::integer) {
    p = crdt::get_varint(p, end, n);
    kind = meta_view::kind::integer;
    number = crdt::unzigzag(n);
    return p;
  }
  if (tag == meta_tag::boolean_false || tag == meta_tag::boolean_true) {
    kind = meta_view::kind::boolean;
    number = tag == meta_tag::boolean_true ? 1 : 0;
    return p;
  }
  if (tag == meta_tag::real && end - p >= 8) {
    kind = meta_view::kind::real;
    number = static_cast<std::int64_t>(crdt::load_le64(p));
    return p + 8;
  }
  kind = meta_view::kind::absent;
  return crdt::skip_value(p - 1, end);
}

} // namespace

// -- containers -----------------------------------------------------------------------

[[gnu::flatten]] void meta_cursor::index_fields() {
  const auto bytes = open_.all.bytes();
  index_.map = bytes.data();
  index_.size = 0;
  if (!open_.all || open_.is_array) return;
  const auto* const end = bytes.data() + bytes.size();
  std::uint64_t count = 0;
  const auto* p = crdt::get_varint(bytes.data() + 1, end, count);
  if (p == nullptr || count > index_.fields.size()) return;
  const auto fields = std::span{index_.fields}.first(static_cast<std::size_t>(count));
  for (auto& x : fields) {
    std::uint64_t size = 0;
    x.name = crdt::get_varint(p, end, size);
    if (x.name == nullptr || size > static_cast<std::uint64_t>(end - x.name)) return;
    x.name_size = static_cast<std::size_t>(size);
    p = x.name + x.name_size;
  }
  for (auto& x : fields) {
    x.value = std::exchange(p, decode(p, end, x.kind, x.number));
    if (p == nullptr) return;
    x.value_size = static_cast<std::size_t>(p - x.value);
  }
  index_.size = fields.size();
}

bool meta_cursor::begin(meta_view::kind kind, const char* wanted, std::size_t& size) {
  const auto x = take();
  if (x.type() != kind) return mismatch(x, wanted);
  size = x.size();
  if (open_.all) outer_.push_back(std::exchange(open_, {}));
  open_.all = x;
  open_.is_array = kind == meta_view::kind::array;
  if (open_.is_array) open_.rest = x.begin();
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
  if (!open_.all)
    return fail("has an inspect function with an end call that has no matching begin call");
  if (outer_.empty()) {
    open_ = {};
  } else {
    open_ = std::move(outer_.back());
    outer_.pop_back();
  }
  return true;
}

meta_view meta_cursor::field(std::string_view name) const { return open_.all[name]; }

bool meta_cursor::select_other_field(std::string_view name) {
  if (!open_.all) return fail("has an inspect function with a field outside an object");
  open_.name = {};
  open_.copied_name = name;
  next_ = {index_.size == 0 ? field(name) : meta_view{}};
  return true;
}

bool meta_cursor::select_entry() {
  if (!open_.rest) open_.rest = open_.all.begin();
  if (open_.rest == meta_view::iterator{})
    return fail("has fewer entries than its inspect function reads");
  const auto [name, value] = *(*open_.rest)++;
  open_.name = name;
  key_ = name;
  next_ = {value};
  return true;
}

// -- values ---------------------------------------------------------------------------

bool meta_cursor::next_is_empty() const {
  if (key_) return false;
  if (!open_.is_array) return !next_.value || next_.value.is_null();
  return open_.rest == meta_view::iterator{} || (**open_.rest).value.is_null();
}

meta_view meta_cursor::take_in_turn() {
  if (std::exchange(key_, std::nullopt)) {
    fail("is in a map whose keys are neither strings nor integers: use a vector of pairs");
    return {};
  }
  ++open_.taken;
  return open_.rest == meta_view::iterator{} ? meta_view{} : (*(*open_.rest)++).value;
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

bool meta_cursor::mismatch(meta_view found, std::string_view wanted) {
  return fail("must be " + std::string{wanted} + ", but is " + description_of(found));
}

bool meta_cursor::fail(const std::string& problem) {
  if (!error_.empty()) return false;
  field_path path;
  const auto prepend = [&path](const open_container& x) {
    if (x.name.data() != nullptr)
      path.prepend(x.name);
    else if (x.copied_name)
      path.prepend(*x.copied_name);
    else if (x.taken != 0)
      path.prepend(x.taken - 1);
  };
  prepend(open_);
  std::for_each(outer_.rbegin(), outer_.rend(), prepend);
  error_ = path.subject() + ' ' + problem;
  return false;
}

} // namespace rollcall::detail
