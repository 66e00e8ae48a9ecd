#include "json/to_meta.hpp"

#include "base/float_bits.hpp"
#include "base/meta_access.hpp"

#include <cstdint>
#include <utility>

namespace rollcall {

namespace json = boost::json;

namespace {

std::string text_of(json::string_view x) { return {x.data(), x.size()}; }

/// Returns what is wrong; empty without error. Recursion is bounded by the depth of the JSON.
std::string convert(const json::value& from, meta_value& to) {
  switch (from.kind()) {
  case json::kind::null:
    return {};
  case json::kind::bool_:
    to = from.get_bool();
    return {};
  case json::kind::int64:
    to = static_cast<long long>(from.get_int64());
    return {};
  case json::kind::uint64: // beyond int64
    return meta_integer_too_large;
  case json::kind::double_:
    if (float_bits::of(from.get_double()).is_nan()) return meta_integer_too_large; // see read_json
    to = from.get_double();
    return {};
  case json::kind::string:
    to = text_of(from.get_string());
    return {};
  case json::kind::array: {
    meta_value::array list(from.get_array().size());
    for (std::size_t i = 0; i < list.size(); ++i)
      if (auto wrong = convert(from.get_array()[i], list[i]); !wrong.empty()) return wrong;
    to = std::move(list);
    return {};
  }
  case json::kind::object: {
    meta_value::map map;
    map.reserve(from.get_object().size());
    for (const auto& item : from.get_object()) {
      map.emplace_back().first = text_of(item.key());
      if (auto wrong = convert(item.value(), map.back().second); !wrong.empty()) return wrong;
    }
    to = std::move(map);
    return {};
  }
  }
  return {};
}

} // namespace

std::expected<meta_value, std::string> to_meta_value(const json::value& x) {
  meta_value result;
  if (auto wrong = convert(x, result); !wrong.empty()) return std::unexpected{std::move(wrong)};
  return result;
}

std::expected<meta, std::string> to_meta(const json::value& x) {
  if (!x.is_object()) return std::unexpected{meta_must_be_a_map};
  return to_meta_value(x).transform([](const meta_value& value) { return meta{value}; });
}

} // namespace rollcall
