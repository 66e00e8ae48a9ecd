// Splits the usual frame of version 2 into its parts, without parsing it.
//
// Nearly all frames have no spaces or escapes before their payload, and their payload is only
// passed on. All other frames are left to the JSON parser, which also explains what is wrong.
//
// Pure. Complexity: linear in the part before the payload.
#pragma once

#include <cstddef>
#include <optional>
#include <string_view>

namespace rollcall::gateway {

struct plain_frame {
  std::string_view join_ref, ref; ///< JSON text
  std::string_view topic, event;  ///< without their quotes
  std::string_view payload;       ///< the rest, which may not be JSON
};

/// Removes a string of printable ASCII without escapes from the front of `text`, and the comma
/// after it. Returns the string with its quotes, or an empty view if `text` starts differently.
inline std::string_view take_plain_string(std::string_view& text) noexcept {
  if (!text.starts_with('"')) return {};
  std::size_t end = 1;
  const auto is_plain = [](char x) { return x >= ' ' && x <= '~' && x != '"' && x != '\\'; };
  while (end < text.size() && is_plain(text[end])) ++end;
  if (!text.substr(end).starts_with("\",")) return {};
  const auto string = text.substr(0, end + 1);
  text.remove_prefix(end + 2);
  return string;
}

inline std::optional<plain_frame> split_plain_frame(std::string_view text) noexcept {
  if (!text.starts_with('[') || !text.ends_with(']')) return std::nullopt;
  text = text.substr(1, text.size() - 2);
  const auto take_reference = [&text]() -> std::string_view {
    if (!text.starts_with("null,")) return take_plain_string(text);
    text.remove_prefix(5);
    return "null";
  };
  const auto join_ref = take_reference();
  const auto ref = take_reference();
  const auto topic = take_plain_string(text);
  const auto event = take_plain_string(text);
  if (join_ref.empty() || ref.empty() || topic.empty() || event.empty()) return std::nullopt;
  return plain_frame{join_ref, ref, topic.substr(1, topic.size() - 2),
                     event.substr(1, event.size() - 2), text};
}

} // namespace rollcall::gateway
