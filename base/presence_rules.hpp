// What topics, keys, metas and actors of presences may be.
#pragma once

#include "base/encoding.hpp"
#include "rollcall/errc.hpp"
#include "rollcall/lease.hpp"
#include "rollcall/meta.hpp"
#include "rollcall/options.hpp"

#include <cstdint>
#include <string_view>

namespace rollcall {

/// The largest topic, key and meta of any node. A tracker's own limits bind only what its callers
/// track. The presences of peers, and all calls that may name one, are checked against these.
inline constexpr limits format_limits;

/// The topic of the Phoenix bridges. They are rollcall's only own presences with a nested meta.
inline constexpr std::string_view bridges_topic = "rollcall:phoenix";

/// Errors: bad_topic, bad_key.
[[nodiscard]] inline errc check_names(const limits& most, std::string_view topic,
                                      std::string_view key) noexcept {
  if (topic.empty() || topic.size() > most.max_topic_bytes) return errc::bad_topic;
  if (key.empty() || key.size() > most.max_key_bytes) return errc::bad_key;
  return errc::none;
}
/// Errors: too_large, bad_meta if it is too deep, and those of an invalid meta.
[[nodiscard]] inline errc check_meta(const limits& most, const meta& x,
                                     std::string_view topic = {}) noexcept {
  if (!x.valid()) return x.why();
  if (x.bytes().size() > most.max_meta_bytes) return errc::too_large;
  if (most.max_meta_depth == format_limits.max_meta_depth || topic == bridges_topic)
    return errc::none;
  return crdt::check_map(x.bytes(), most.max_meta_depth) ? errc::none : errc::bad_meta;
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
