// The size of presences and diffs in memory and on a cluster link, and how to split those that
// exceed the link's limit.
//
// Pure: no actor, no clock. Encoded sizes are upper bounds.
#pragma once

#include "rollcall/presence.hpp"

#include <concepts>
#include <cstddef>
#include <memory>
#include <vector>

namespace rollcall::actors {

using shared_diff = std::shared_ptr<const diff>;

/// Returns the size by which a diff counts against `limits::subscriber_credit_bytes`.
std::size_t memory_of(const diff&);
/// The same for a presence, a join or a leave.
template <std::derived_from<presence> Presence>
std::size_t memory_of(const Presence& x) {
  return sizeof x + x.topic.size() + x.key.size() + x.meta.bytes().size();
}

/// Covers the numbers and lengths of a presence: its pid, two refs, and the flags of a change.
inline constexpr std::size_t fixed_bytes_per_presence = 128;

std::size_t encoded_size(const presence&) noexcept;
std::size_t encoded_size(const std::vector<presence>&) noexcept;
std::size_t encoded_size(const diff&) noexcept;

/// Keeps the first `max_bytes` of a state in `state`, and returns the rest as joins, in diffs of
/// about that size.
std::vector<diff> split_state(std::vector<presence>& state, std::size_t max_bytes,
                              bool mark_first = false);

/// Returns diffs of about `max_bytes` that have the same effect as `changes`. The leaves and joins
/// of a key stay in one diff, so that an update remains an update, unless that key alone has more
/// than `max_bytes`.
std::vector<diff> split_diff(const diff& changes, std::size_t max_bytes);

} // namespace rollcall::actors
