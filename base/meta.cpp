#include "base/encoding.hpp"
#include "base/float_bits.hpp"
#include "base/meta_access.hpp"
#include "base/text.hpp"
#include "rollcall/meta.hpp"
#include "rollcall/options.hpp"

#include <algorithm>
#include <bit>
#include <cassert>
#include <functional>
#include <limits>
#include <utility>

namespace rollcall::crdt {

// -- the encoding -------------------------------------------------------------------

namespace {

const char* skip_bytes(const char* p, const char* end, std::uint64_t n) noexcept {
  return n > static_cast<std::uint64_t>(end - p) ? nullptr : p + n;
}

const char* skip_string(const char* p, const char* end) noexcept {
  std::uint64_t n = 0;
  p = get_varint(p, end, n);
  return p == nullptr ? nullptr : skip_bytes(p, end, n);
}

const char* check_string(const char* p, const char* end, std::string_view& text) noexcept {
  std::uint64_t n = 0;
  p = get_shortest_varint(p, end, n);
  if (p == nullptr || (end = skip_bytes(p, end, n)) == nullptr) return nullptr;
  text = {p, static_cast<std::size_t>(n)};
  return end;
}

const char* check_real(const char* p, const char* end) noexcept {
  if (end - p < 8) return nullptr;
  const float_bits x{load_le64(p)};
  if (x.is_nan() || x.is_negative_zero()) return nullptr;
  return p + 8;
}

} // namespace

const char* check_value(const char* p, const char* end, std::size_t depth) noexcept {
  if (p == end) return nullptr;
  std::string_view text;
  std::uint64_t n = 0;
  switch (static_cast<meta_tag>(*p++)) {
  case meta_tag::null:
  case meta_tag::boolean_false:
  case meta_tag::boolean_true:
    return p;
  case meta_tag::integer:
    return get_shortest_varint(p, end, n);
  case meta_tag::real:
    return check_real(p, end);
  case meta_tag::string:
    return check_string(p, end, text);
  case meta_tag::array:
    if (depth == 0 || (p = get_shortest_varint(p, end, n)) == nullptr) return nullptr;
    return check_values(p, end, n, depth - 1);
  case meta_tag::map:
    if (depth == 0 || (p = check_shape(p, end, n)) == nullptr) return nullptr;
    return check_values(p, end, n, depth - 1);
  }
  return nullptr;
}

const char* check_shape(const char* p, const char* end, std::uint64_t& count) noexcept {
  p = get_shortest_varint(p, end, count);
  std::string_view last, key;
  for (std::uint64_t i = 0; i < count && p != nullptr; ++i) {
    p = check_string(p, end, key);
    if (i > 0 && key <= last) return nullptr;
    last = key;
  }
  return p;
}

// Every value takes at least one byte, so a wrong count ends at `end`.
const char* check_values(const char* p, const char* end, std::uint64_t count,
                         std::size_t depth) noexcept {
  for (std::uint64_t i = 0; i < count && p != nullptr; ++i) p = check_value(p, end, depth);
  return p;
}

bool check_map(std::string_view bytes, std::size_t depth) noexcept {
  auto end = bytes.data() + bytes.size();
  return !bytes.empty() && bytes[0] == static_cast<char>(meta_tag::map)
         && check_value(bytes.data(), end, depth) == end;
}

const char* skip_value(const char* p, const char* end) noexcept {
  // The number of values that are not skipped yet. No recursion.
  for (std::uint64_t pending = 1; pending > 0; --pending) {
    if (p == nullptr || p == end) return nullptr;
    std::uint64_t n = 0;
    switch (static_cast<meta_tag>(*p++)) {
    case meta_tag::null:
    case meta_tag::boolean_false:
    case meta_tag::boolean_true:
      break;
    case meta_tag::integer:
      p = get_varint(p, end, n);
      break;
    case meta_tag::real:
      p = skip_bytes(p, end, 8);
      break;
    case meta_tag::string:
      p = skip_string(p, end);
      break;
    case meta_tag::array:
      p = get_varint(p, end, n);
      pending += n;
      break;
    case meta_tag::map:
      p = skip_shape(p, end, n);
      pending += n;
      break;
    default:
      return nullptr;
    }
  }
  return p;
}

const char* skip_shape(const char* p, const char* end, std::uint64_t& count) noexcept {
  p = get_varint(p, end, count);
  for (std::uint64_t i = 0; i < count && p != nullptr; ++i) p = skip_string(p, end);
  return p;
}

} // namespace rollcall::crdt

namespace rollcall {

// -- building -----------------------------------------------------------------------
//
// Builds metas from trees and from untrusted bytes.

namespace {

using crdt::meta_tag;

constexpr rollcall::limits bounds;

/// Encodes a tree. Stops at the first value that a meta cannot contain.
class encoder {
public:
  std::string out;
  /// After an error: the path of the value that caused it, and what is wrong with that value.
  field_path path;
  std::string problem;

  errc value(const meta_value& x, std::size_t depth) {
    if (auto code = std::visit([&](auto& data) { return put(data, depth); }, x.data());
        code != errc::none)
      return code;
    return out.size() > bounds.max_meta_bytes ? too_large() : errc::none;
  }

  /// `depth`: the number of enclosing containers.
  template <class Members>
  errc map(const Members& members, std::size_t depth) {
    if (depth == bounds.max_meta_depth) return too_deep();
    std::vector<const meta_value::member*> sorted;
    sorted.reserve(members.size());
    for (const auto& x : members) sorted.push_back(&member_of(x));
    // The addresses keep equal keys in order. `stable_sort` would allocate.
    std::sort(sorted.begin(), sorted.end(), [](auto a, auto b) {
      const auto order = a->first.compare(b->first);
      return order != 0 ? order < 0 : std::less<>{}(a, b);
    });
    // If keys are equal, the last one wins.
    std::size_t kept = 0;
    for (auto member : sorted) {
      if (kept > 0 && sorted[kept - 1]->first == member->first) --kept;
      sorted[kept++] = member;
    }
    sorted.resize(kept);
    tag(meta_tag::map);
    crdt::append_varint(out, kept);
    for (auto member : sorted) {
      text(member->first);
      if (out.size() > bounds.max_meta_bytes) return too_large();
    }
    for (auto member : sorted)
      if (auto code = value(member->second, depth + 1); code != errc::none) {
        path.prepend(member->first);
        return code;
      }
    return errc::none;
  }

  /// Returns the meta of a map that `map` has encoded with this result.
  meta finish(errc code) {
    if (code == errc::none) return detail::meta_access::of_bytes(out);
    return detail::meta_access::invalid(code, path.subject() + ' ' + problem);
  }

private:
  static const meta_value::member& member_of(const meta_value::member& x) { return x; }
  static const meta_value::member& member_of(const detail::meta_field& x) { return x.member; }

  errc too_large() {
    problem = meta_too_large();
    return errc::too_large;
  }
  errc too_deep() {
    problem = meta_too_deep();
    return errc::bad_meta;
  }

  void tag(meta_tag x) { out.push_back(static_cast<char>(x)); }
  void text(const std::string& x) {
    crdt::append_varint(out, x.size());
    // Too large in any case, so do not copy it.
    out.append(x, 0, bounds.max_meta_bytes + 1);
  }

  errc put(std::monostate, std::size_t) {
    tag(meta_tag::null);
    return errc::none;
  }
  errc put(bool x, std::size_t) {
    tag(x ? meta_tag::boolean_true : meta_tag::boolean_false);
    return errc::none;
  }
  errc put(std::int64_t x, std::size_t) {
    tag(meta_tag::integer);
    crdt::append_varint(out, crdt::zigzag(x));
    return errc::none;
  }
  errc put(double x, std::size_t) {
    const auto real = float_bits::of(x);
    if (real.is_nan()) {
      problem = "is NaN, an integer above INT64_MAX or an invalid meta: use null or a string";
      return errc::bad_meta;
    }
    tag(meta_tag::real);
    char buf[8];
    crdt::store_le64(buf, real.is_negative_zero() ? 0 : real.bits);
    out.append(buf, sizeof buf);
    return errc::none;
  }
  errc put(const std::string& x, std::size_t) {
    tag(meta_tag::string);
    text(x);
    return errc::none;
  }
  errc put(const meta_value::array& x, std::size_t depth) {
    if (depth == bounds.max_meta_depth) return too_deep();
    tag(meta_tag::array);
    crdt::append_varint(out, x.size());
    for (std::size_t i = 0; i < x.size(); ++i)
      if (auto code = value(x[i], depth + 1); code != errc::none) {
        path.prepend(i);
        return code;
      }
    return errc::none;
  }
  errc put(const meta_value::map& x, std::size_t depth) { return map(x, depth); }
};

} // namespace

// NaN represents it in the tree, since no meta contains NaN.
meta_value::meta_value(unsigned long long x) {
  if (x <= static_cast<unsigned long long>(std::numeric_limits<std::int64_t>::max()))
    data_ = static_cast<std::int64_t>(x);
  else
    data_ = std::numeric_limits<double>::quiet_NaN();
}

meta_value meta_value::of(const meta& x) {
  return x.valid() ? x.to_value() : meta_value{std::numeric_limits<double>::quiet_NaN()};
}

detail::meta_literal::meta_literal(std::initializer_list<meta_literal> all) {
  if (all.size() == 0) return;
  const auto* const first = all.begin();
  if (std::all_of(first, all.end(), [](const meta_literal& x) { return x.is_field; })) {
    auto& fields = value.data().emplace<meta_value::map>();
    for (const auto& x : all) {
      auto& pair = std::get<meta_value::array>(x.value.data());
      fields.emplace_back(std::move(std::get<std::string>(pair[0].data())), std::move(pair[1]));
    }
  } else {
    is_field = all.size() == 2 && std::holds_alternative<std::string>(first->value.data());
    auto& elements = value.data().emplace<meta_value::array>();
    for (const auto& x : all) elements.push_back(std::move(x.value));
  }
}

meta::meta(std::initializer_list<detail::meta_field> fields) {
  if (fields.size() == 0) return;
  encoder e;
  *this = e.finish(e.map(fields, 0));
}

meta::meta(const meta_value& map) {
  auto members = std::get_if<meta_value::map>(&map.data());
  if (members == nullptr) {
    *this = detail::meta_access::invalid(errc::bad_meta, meta_must_be_a_map);
  } else if (!members->empty()) {
    encoder e;
    *this = e.finish(e.map(*members, 0));
  }
}

std::string meta::why_text() const {
  if (valid()) return {};
  return bytes_ ? std::string(bytes_.get(), size_) : std::string{describe(why_)};
}

meta meta::from_bytes(std::string_view bytes) {
  if (bytes.size() > bounds.max_meta_bytes) return meta{errc::too_large};
  if (!crdt::check_map(bytes, bounds.max_meta_depth)) return meta{errc::bad_meta};
  return from_trusted_bytes(bytes);
}

meta meta::from_trusted_bytes(std::string_view bytes) {
  assert(crdt::check_map(bytes, bounds.max_meta_depth));
  return meta_blocks{}.copy(bytes, 1);
}

std::string_view meta::bytes() const noexcept {
  return bytes_ == nullptr || !valid() ? crdt::empty_map : std::string_view{bytes_.get(), size_};
}

// -- reading ------------------------------------------------------------------------
//
// Reads the bytes of a meta in place. Decodes only what is requested, allocates nothing. Bytes
// that are not canonical (which violates the contract) give absent values, never a read past
// their end.

namespace {

using crdt::meta_tag;

/// The positions of the members of a map or the elements of an array.
struct container {
  std::uint64_t count = 0;
  const char* keys = nullptr;   ///< for a map
  const char* values = nullptr; ///< nullptr: not a container
  const char* end = nullptr;
};

container open(std::string_view bytes) noexcept {
  container c;
  if (bytes.empty()) return c;
  c.end = bytes.data() + bytes.size();
  auto p = bytes.data() + 1;
  if (bytes[0] == static_cast<char>(meta_tag::array)) {
    c.values = crdt::get_varint(p, c.end, c.count);
  } else if (bytes[0] == static_cast<char>(meta_tag::map)) {
    std::uint64_t n = 0;
    c.keys = crdt::get_varint(p, c.end, n);
    c.values = crdt::skip_shape(p, c.end, c.count);
  }
  if (c.values == nullptr) c.count = 0;
  return c;
}

/// Reads the key at p. Requires that the whole key is before `end`.
std::string_view read_key(const char*& p, const char* end) noexcept {
  std::uint64_t n = 0;
  auto text = crdt::get_varint(p, end, n);
  p = text + n;
  return {text, static_cast<std::size_t>(n)};
}

/// Most fields are strings, which need no call.
inline const char* skip_field(const char* p, const char* end) noexcept {
  const bool is_string = p != end && *p == static_cast<char>(meta_tag::string);
  return is_string ? crdt::skip_string(p + 1, end) : crdt::skip_value(p, end);
}

meta_view value_at(const container& c, std::uint64_t i) noexcept {
  auto p = c.values;
  for (; i > 0 && p != nullptr; --i) p = skip_field(p, c.end);
  if (p == nullptr) return {};
  auto q = skip_field(p, c.end);
  if (q == nullptr) return {};
  return meta_view{{p, static_cast<std::size_t>(q - p)}};
}

} // namespace

meta_view::kind meta_view::type() const noexcept {
  if (bytes_.empty()) return kind::absent;
  switch (static_cast<meta_tag>(bytes_[0])) {
  case meta_tag::null:
    return kind::null;
  case meta_tag::boolean_false:
  case meta_tag::boolean_true:
    return kind::boolean;
  case meta_tag::integer:
    return kind::integer;
  case meta_tag::real:
    return kind::real;
  case meta_tag::string:
    return kind::string;
  case meta_tag::array:
    return kind::array;
  case meta_tag::map:
    return kind::map;
  }
  return kind::absent;
}

std::optional<bool> meta_view::as_bool() const noexcept {
  if (type() != kind::boolean) return std::nullopt;
  return bytes_[0] == static_cast<char>(meta_tag::boolean_true);
}

std::optional<std::int64_t> meta_view::as_int() const noexcept {
  std::uint64_t x = 0;
  if (type() != kind::integer
      || crdt::get_varint(bytes_.data() + 1, bytes_.data() + bytes_.size(), x) == nullptr)
    return std::nullopt;
  return crdt::unzigzag(x);
}

std::optional<double> meta_view::as_double() const noexcept {
  if (type() != kind::real || bytes_.size() != 9) return std::nullopt;
  return std::bit_cast<double>(crdt::load_le64(bytes_.data() + 1));
}

std::optional<double> meta_view::as_number() const noexcept {
  if (const auto x = as_int()) return static_cast<double>(*x);
  return as_double();
}

std::optional<std::string_view> meta_view::as_string() const noexcept {
  if (type() != kind::string) return std::nullopt;
  auto end = bytes_.data() + bytes_.size();
  std::uint64_t n = 0;
  auto p = crdt::get_varint(bytes_.data() + 1, end, n);
  if (p == nullptr || n != static_cast<std::uint64_t>(end - p)) return std::nullopt;
  return std::string_view{p, static_cast<std::size_t>(n)};
}

std::size_t meta_view::size() const noexcept {
  if (type() != kind::array && type() != kind::map) return 0;
  std::uint64_t n = 0;
  crdt::get_varint(bytes_.data() + 1, bytes_.data() + bytes_.size(), n);
  return static_cast<std::size_t>(n);
}

meta_view::iterator meta_view::begin() const noexcept {
  iterator i;
  const auto c = open(bytes_);
  if (c.count == 0) return i;
  if (c.keys != nullptr) i.names_ = {c.keys, static_cast<std::size_t>(c.values - c.keys)};
  i.values_ = {c.values, static_cast<std::size_t>(c.end - c.values)};
  i.left_ = static_cast<std::size_t>(c.count);
  i.read();
  return i;
}

meta_view::iterator& meta_view::iterator::operator++() noexcept {
  if (--left_ != 0) read();
  return *this;
}

void meta_view::iterator::read() noexcept {
  const auto* const begin = values_.data();
  const auto* const end = crdt::skip_value(begin, begin + values_.size());
  if (end == nullptr) { // not canonical
    left_ = 0;
    return;
  }
  const auto size = static_cast<std::size_t>(end - begin);
  at_.value = meta_view{values_.substr(0, size)};
  values_.remove_prefix(size);
  if (names_.empty()) return; // of an array
  const auto* name = names_.data();
  at_.name = read_key(name, name + names_.size());
  names_.remove_prefix(static_cast<std::size_t>(name - names_.data()));
}

// The values follow all keys, so one pass finds both the key and the first value.
meta_view meta_view::operator[](std::string_view key) const noexcept {
  if (type() != kind::map) return {};
  container c;
  c.end = bytes_.data() + bytes_.size();
  c.values = crdt::get_varint(bytes_.data() + 1, c.end, c.count);
  auto found = c.count;
  for (std::uint64_t i = 0; i < c.count && c.values != nullptr; ++i) {
    std::uint64_t n = 0;
    const auto* const name = crdt::get_varint(c.values, c.end, n);
    c.values = name == nullptr ? nullptr : crdt::skip_bytes(name, c.end, n);
    if (c.values != nullptr && found == c.count && key == std::string_view(name, c.values))
      found = i;
  }
  return found == c.count ? meta_view{} : value_at(c, found);
}

meta_view meta_view::at(std::size_t i) const noexcept {
  auto c = open(bytes_);
  return i < c.count ? value_at(c, i) : meta_view{};
}

std::string_view meta_view::key_at(std::size_t i) const noexcept {
  if (type() != kind::map) return {};
  auto c = open(bytes_);
  if (i >= c.count) return {};
  auto p = c.keys;
  for (; i > 0; --i) read_key(p, c.values);
  return read_key(p, c.values);
}

meta_value meta_view::to_value() const {
  switch (type()) {
  case kind::absent:
  case kind::null:
    break;
  case kind::boolean:
    return *as_bool();
  case kind::integer:
    if (auto x = as_int()) return static_cast<long long>(*x);
    break;
  case kind::real:
    if (auto x = as_double()) return *x;
    break;
  case kind::string:
    if (auto x = as_string()) return *x;
    break;
  case kind::array: {
    meta_value::array result;
    for (const auto [none, element] : *this) result.push_back(element.to_value());
    return result;
  }
  case kind::map: {
    meta_value::map result;
    for (const auto [name, value] : *this) result.emplace_back(name, value.to_value());
    return result;
  }
  }
  return {};
}

// -- text ---------------------------------------------------------------------------
//
// JSON text of a meta.

void append_json(std::string& out, const meta_view& x) {
  using kind = meta_view::kind;
  const auto kept = x.type();
  switch (kept) {
  case kind::boolean:
    out += *x.as_bool() ? "true" : "false";
    return;
  case kind::integer:
    if (const auto n = x.as_int()) {
      out += std::to_string(*n);
      return;
    }
    break;
  case kind::real:
    if (const auto n = x.as_double()) {
      if (!float_bits::of(*n).is_finite())
        out += *n > 0 ? "1e999" : "-1e999"; // JSON has no infinity; parsers overflow to it
      else
        append_json_double(out, *n);
      return;
    }
    break;
  case kind::string:
    if (const auto text = x.as_string()) {
      append_json_string(out, *text);
      return;
    }
    break;
  case kind::array:
  case kind::map: {
    out += kept == kind::map ? '{' : '[';
    bool first = true;
    for (const auto [name, value] : x) {
      if (!std::exchange(first, false)) out += ',';
      if (kept == kind::map) {
        append_json_string(out, name);
        out += ':';
      }
      append_json(out, value);
    }
    out += kept == kind::map ? '}' : ']';
    return;
  }
  case kind::absent:
  case kind::null:
    break;
  }
  out += "null";
}

std::string meta_view::to_json() const {
  std::string out;
  append_json(out, *this);
  return out;
}

std::string to_string(const meta& x) { return x.valid() ? x.to_json() : to_string(x.why()); }
std::string to_string(meta_view x) { return x.to_json(); }

} // namespace rollcall
