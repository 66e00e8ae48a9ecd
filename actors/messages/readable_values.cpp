// Values under CAF's human-readable inspectors, such as caf::json_writer
// (detail/value_inspect.hpp).
//
// CAF's JSON classes cannot carry every value exactly. The writer rounds doubles to six decimals,
// has no null in arrays, copies bytes that are not UTF-8, and writes a vertical tab as "\v", which
// is not JSON. The reader cannot tell the type of an array element. So such a field is written in
// its nearest readable form, and its exact bytes follow in hexadecimal as the field "@NAME-bytes".
#include "base/enum_names.hpp"
#include "base/utf8.hpp"
#include "rollcall/detail/value_inspect.hpp"
#include "rollcall/error.hpp"
#include "rollcall/options.hpp"

#if !ROLLCALL_CAF_0

#  include <caf/deserializer.hpp>
#  include <caf/inspector_access.hpp>
#  include <caf/json_writer.hpp>
#  include <caf/serializer.hpp>
#  include <fmt/format.h>

#  include <charconv>
#  include <cmath>
#  include <optional>
#  include <string>
#  include <utility>

namespace rollcall::compat {

namespace {

bool reject_field(caf::load_inspector& f, std::string_view name, std::string_view problem) {
  f.set_error(rollcall::make_error(errc::bad_meta, fmt::format("the field {} {}", name, problem)));
  return false;
}

// -- the exact bytes of a field -----------------------------------------------------------

std::string exact_field_name(std::string_view name) { return fmt::format("@{}-bytes", name); }

bool save_exact(caf::serializer& f, std::string_view name, std::string_view bytes) {
  std::string hex;
  for (const char c : bytes) hex += fmt::format("{:02x}", static_cast<unsigned char>(c));
  return f.begin_field(exact_field_name(name)) && f.value(hex) && f.end_field();
}

/// Leaves `bytes` empty if the field has no exact form.
bool load_exact(caf::deserializer& f, std::string_view name, std::optional<std::string>& bytes) {
  const auto field = exact_field_name(name);
  bool present = false;
  std::string hex;
  if (!f.begin_field(field, present) || (present && !f.value(hex)) || !f.end_field()) return false;
  if (!present) return true;
  bytes.emplace();
  for (std::size_t i = 0; i < hex.size(); i += 2) {
    unsigned char byte = 0;
    const auto* const digits = hex.data() + i;
    if (i + 1 == hex.size() || std::from_chars(digits, digits + 2, byte, 16).ptr != digits + 2)
      return reject_field(f, field, "must be hexadecimal");
    *bytes += static_cast<char>(byte);
  }
  return true;
}

// -- byte strings ---------------------------------------------------------------------------

std::string readable_string(std::string_view bytes) {
  std::string result;
  while (!bytes.empty()) {
    const auto next = first_utf8_sequence(bytes);
    result += next.valid && bytes[0] != '\v' ? bytes.substr(0, next.size) : replacement_character;
    bytes.remove_prefix(next.size);
  }
  return result;
}

bool byte_string_field(caf::serializer& f, std::string_view name, std::string& x) {
  const auto readable = readable_string(x);
  return f.begin_field(name) && f.value(readable) && f.end_field()
         && (readable == x || save_exact(f, name, x));
}

bool byte_string_field(caf::deserializer& f, std::string_view name, std::string& x) {
  std::optional<std::string> exact;
  if (!load_exact(f, name, exact)) return false;
  if (!exact) return f.begin_field(name) && f.value(x) && f.end_field();
  x = std::move(*exact);
  return true;
}

// -- metas ----------------------------------------------------------------------------------

/// Writes the values of a meta, and notes whether `load_plain_map` would return the same.
class readable_meta_writer {
public:
  explicit readable_meta_writer(caf::serializer& f)
      : f_(f), exact_(dynamic_cast<caf::json_writer*>(&f) != nullptr) {}
  bool exact() const noexcept { return exact_; }

  bool write(meta_view x) {
    if (const auto value = x.as_bool()) return f_.value(*value);
    if (const auto value = x.as_int()) return f_.value(*value);
    if (const auto value = x.as_string()) return write_string(*value);
    if (x.type() == meta_view::kind::map) return write_map(x);
    exact_ = false;
    // CAF writes a large double as an integer that it cannot parse, and infinity as "inf".
    if (const auto value = x.as_double())
      return std::abs(*value) < 9e18 ? f_.value(*value) : f_.value(x.to_json());
    if (x.is_null()) return write_map({}); // as CAF writes an empty optional in a list
    if (!f_.begin_sequence(x.size())) return false;
    for (const auto element : x)
      if (!write(element.value)) return false;
    return f_.end_sequence();
  }

private:
  bool write_string(std::string_view x) {
    const auto readable = readable_string(x);
    exact_ = exact_ && readable == x;
    return f_.value(readable);
  }

  bool write_map(meta_view x) {
    std::size_t size = 0;
    for (const auto field : x) size += field.value.is_null() ? 0 : 1;
    exact_ = exact_ && size == x.size();
    if (!f_.begin_associative_array(size)) return false;
    for (const auto [name, value] : x)
      if (!value.is_null()
          && !(f_.begin_key_value_pair() && write_string(name) && write(value)
               && f_.end_key_value_pair()))
        return false;
    return f_.end_associative_array();
  }

  caf::serializer& f_;
  bool exact_;
};

template <class T>
bool try_load(caf::deserializer& f, meta_value& to) {
  T x{};
  if (f.value(x)) {
    to = std::move(x);
    return true;
  }
  f.set_error({});
  return false;
}

/// Reads a map of booleans, numbers, strings and such maps. A deserializer does not tell the type
/// of a value, so each type is tried.
bool load_plain_map(caf::deserializer& f, meta_value& to, std::size_t depth) {
  std::size_t size = 0;
  if (depth == limits{}.max_meta_depth || !f.begin_associative_array(size)) return false;
  for (auto& fields = to.data().emplace<meta_value::map>(); size > 0; --size) {
    auto& [name, value] = fields.emplace_back();
    if (!f.begin_key_value_pair() || !f.value(name)) return false;
    if (!try_load<bool>(f, value) && !try_load<std::int64_t>(f, value)
        && !try_load<double>(f, value) && !try_load<std::string>(f, value)
        && !load_plain_map(f, value, depth + 1))
      return false;
    if (!f.end_key_value_pair()) return false;
  }
  return f.end_associative_array();
}

} // namespace

bool save_meta_field(caf::serializer& f, std::string_view name, const meta& x) {
  if (!x.valid()) {
    f.set_error(rollcall::make_error(x.why(), x.why_text()));
    return false;
  }
  readable_meta_writer out{f};
  return f.begin_field(name) && out.write(x.view()) && f.end_field()
         && (out.exact() || save_exact(f, name, x.bytes()));
}

bool load_meta_field(caf::deserializer& f, std::string_view name, meta& x, bool* present) {
  std::optional<std::string> exact;
  if (!load_exact(f, name, exact)) return false;
  if (present != nullptr) *present = true;
  if (exact) {
    x = meta::from_bytes(*exact);
  } else {
    if (!(present == nullptr ? f.begin_field(name) : f.begin_field(name, *present))) return false;
    if (present != nullptr && !*present) return f.end_field();
    meta_value fields;
    if (!load_plain_map(f, fields, 0))
      return reject_field(f, name,
                          "must be a map of booleans, numbers, strings and nested maps of these: "
                          "parse any other JSON with meta::from_json");
    if (!f.end_field()) return false;
    x = meta{fields};
  }
  return x.valid() || reject_field(f, name, "is not a valid meta: " + x.why_text());
}

// -- the fields of each value -----------------------------------------------------------------

namespace {

template <class Inspector, class T>
bool one_field(Inspector& f, std::string_view name, T& x) {
  return f.field(name, x)(f);
}

template <class Inspector>
bool readable_fields(Inspector& f, meta& x) {
  return one_field(f, "value", x);
}

template <class Inspector>
bool readable_fields(Inspector& f, presence& x) {
  return byte_string_field(f, "topic", x.topic) && byte_string_field(f, "key", x.key)
         && one_field(f, "who", x.who) && one_field(f, "meta", x.meta) && one_field(f, "ref", x.ref)
         && one_field(f, "prev_ref", static_cast<std::optional<ref>&>(x.prev_ref));
}

template <class Inspector>
bool readable_fields(Inspector& f, join& x) {
  return readable_fields(f, static_cast<presence&>(x)) && one_field(f, "first", x.first);
}

template <class Inspector>
bool readable_fields(Inspector& f, leave& x) {
  const auto get = [&x] { return std::string{to_string(x.reason)}; };
  const auto set = [&x](const std::string& name) {
    const auto found = value_named<leave_reason>(name);
    if (found) x.reason = *found;
    return found.has_value();
  };
  return readable_fields(f, static_cast<presence&>(x)) && f.field("reason", get, set)(f)
         && one_field(f, "last", x.last);
}

template <class Inspector>
bool readable_fields(Inspector& f, topic_diff& x) {
  return byte_string_field(f, "topic", x.topic) && one_field(f, "joins", x.joins)
         && one_field(f, "leaves", x.leaves);
}

template <class Inspector>
bool readable_fields(Inspector& f, replica_state& x) {
  return one_field(f, "id", x.id) && one_field(f, "shard", x.shard) && one_field(f, "up", x.up)
         && one_field(f, "clock", x.clock);
}

/// Counters that are 0 are left out, so JSON stays readable when a counter is added.
template <class Inspector>
bool readable_fields(Inspector& f, tracker_stats& x) {
  const auto counted = [&f]<class T>(std::string_view name, T& value) {
    return f.field(name, value).fallback(T{})(f);
  };
  for (const auto& c : counters())
    if (!counted(c.name, x.*c.member)) return false;
  for (const auto& c : frame_counters())
    if (!counted(c.name, x.*c.member)) return false;
  return counted("busy", x.busy) && counted("lag", x.lag);
}

} // namespace

template <class Inspector, class T>
bool inspect_readable(Inspector& f, const char* type_name, T& x) {
  return f.begin_object(caf::invalid_type_id, type_name) && readable_fields(f, x) && f.end_object();
}

#  define ROLLCALL_READABLE(type)                                                                  \
    template bool inspect_readable(caf::serializer&, const char*, std::type_identity_t<type>&);    \
    template bool inspect_readable(caf::deserializer&, const char*, std::type_identity_t<type>&);
ROLLCALL_READABLE(meta)
ROLLCALL_READABLE(presence)
ROLLCALL_READABLE(join)
ROLLCALL_READABLE(leave)
ROLLCALL_READABLE(topic_diff)
ROLLCALL_READABLE(replica_state)
ROLLCALL_READABLE(tracker_stats)
#  undef ROLLCALL_READABLE

} // namespace rollcall::compat

#endif
