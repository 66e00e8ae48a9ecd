// The text of the server-sent events that GET /api/changes responds with:
//
//     event: leave
//     data: {"event":"leave","topic":"room:1","key":"ada",…,"reason":"node_down","last":true}
//
// The data repeats the name, so that a reader needs only the lines that start with "data:". JSON
// escapes line breaks, so users' text cannot end a line or an event.
//
// Pure. Thread-safety: any thread.
#pragma once

#include "rollcall/presence.hpp"

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::gateway {

/// A part ends with the first event that takes it past this size. One part is one write, which must
/// finish within the send timeout even on a slow network.
inline constexpr std::size_t event_part_bytes = 32 * 1024;

/// Events in order. Invariant: each part holds whole events, so a stream may end after any part.
struct event_text {
  std::vector<std::string> parts;
  std::size_t events = 0;
  std::size_t bytes = 0;
};

/// Returns an event `present` for each presence.
event_text state_events(const std::vector<presence>&);

/// Returns the events `join`, `update` and `leave`. The leaves of a topic come last, so that a key
/// that moves to another node is never absent.
event_text change_events(const diff&);

/// Announces a state, which replaces everything that the reader knows.
std::string reset_event(std::string_view reason);
/// Says that the state is complete.
std::string synced_event(std::size_t presences);
/// Says why the stream ends.
std::string end_event(std::string_view error, std::string_view message);

/// Makes an EventSource reconnect after one second. Browsers would wait three to five.
inline constexpr std::string_view retry_field = "retry: 1000\n\n";
inline constexpr std::string_view keepalive_comment = ": keepalive\n\n";

} // namespace rollcall::gateway
