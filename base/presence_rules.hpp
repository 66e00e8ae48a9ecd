// What topics, keys, metas and actors of presences may be, and which topics a pattern names.
#pragma once

#include "rollcall/errc.hpp"
#include "rollcall/lease.hpp"
#include "rollcall/meta.hpp"
#include "rollcall/options.hpp"

#include <cstdint>
#include <string_view>

namespace rollcall {

/// Errors: bad_topic, bad_key.
[[nodiscard]] inline errc check_names(const limits& most, std::string_view topic,
                                      std::string_view key) noexcept {
  if (topic.empty() || topic.size() > most.max_topic_bytes) return errc::bad_topic;
  if (key.empty() || key.size() > most.max_key_bytes) return errc::bad_key;
  return errc::none;
}
/// Errors: too_large, and those of an invalid meta.
[[nodiscard]] inline errc check_meta(const limits& most, const meta& x) noexcept {
  if (!x.valid()) return x.why();
  return x.bytes().size() > most.max_meta_bytes ? errc::too_large : errc::none;
}

/// Patterns of topics: "room:1" is one topic, "room:*" all that begin with "room:".
inline bool matches_topic(std::string_view pattern, std::string_view topic) noexcept {
  if (pattern.empty() || pattern.back() != '*') return pattern == topic;
  pattern.remove_suffix(1);
  return topic.starts_with(pattern);
}

/// The browsers of a gateway have numbers from here on, and leases above them. CAF counts actors
/// from 1 and would need years to reach this number, even with a million new actors a second.
inline constexpr std::uint64_t first_browser_number = std::uint64_t{1} << 48;

constexpr bool is_browser(std::uint64_t actor) noexcept {
  return actor >= first_browser_number && !is_lease(actor);
}

/// `dispatch` neither sends to others nor counts them.
constexpr bool takes_messages(std::uint64_t actor) noexcept { return actor < first_browser_number; }

} // namespace rollcall
