// The text of the server-sent events that GET /api/changes responds with:
//
//     event: leave
//     data: {"event":"leave","time":1767225600000,"topic":"room:1","key":"ada",…,"last":true}
//
// The data repeats the name, so that a reader needs only the lines that start with "data:". JSON
// escapes line breaks, so users' text cannot end a line or an event.
//
// Pure. Thread-safety: any thread.
#pragma once

#include "gateway/basics/http_reply.hpp"
#include "rollcall/options.hpp"
#include "rollcall/presence.hpp"

#include <chrono>
#include <cstddef>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::gateway {

/// A part ends with the first event that takes it past this size. One part is one write, which must
/// finish within the send timeout even on a slow network.
inline constexpr std::size_t event_part_bytes = 32 * 1024;

/// When the gateway learned what an event says, since 1970. A slow reader gets it much later.
using event_time = std::chrono::milliseconds;

/// Events in order. Invariant: each part holds whole events, so a stream may end after any part.
struct event_text {
  std::vector<std::string> parts;
  std::size_t events = 0;
  std::size_t bytes = 0;
  event_time time{};
};

/// Returns an event `present` for each presence, except in the `excluded` topics.
event_text state_events(const std::vector<presence>&, event_time,
                        const std::set<std::string>& excluded = {});

/// Returns the events `join`, `update` and `leave`. The leaves of a topic come last, so that a key
/// that moves to another node is never absent.
event_text change_events(const diff&, event_time, const std::set<std::string>& excluded = {});

/// The events of one topic, for a reader who may not get all topics.
struct topic_events {
  std::string topic;
  event_text text;
  std::ptrdiff_t growth = 0; ///< of the number of its presences
};
std::vector<topic_events> state_events_by_topic(const std::vector<presence>&, event_time,
                                                const std::set<std::string>& excluded);
std::vector<topic_events> change_events_by_topic(const diff&, event_time,
                                                 const std::set<std::string>& excluded);

/// Announces a state, which replaces everything that the reader knows.
std::string reset_event(std::string_view reason, event_time);
/// Says that the state is complete.
std::string synced_event(std::size_t presences, event_time);
/// Says why the stream ends.
std::string end_event(std::string_view error, std::string_view message, event_time,
                      std::optional<millis> ban_end = {});
/// Shows that an idle stream is alive. It is a comment, and an event, which an EventSource can see.
std::string keepalive_event(event_time);

/// An EventSource never reconnects after a status other than 200. Returns a temporary rejection as
/// a stream that ends at once, and any other response unchanged.
http_reply for_event_source(http_reply, event_time);

/// Makes an EventSource reconnect after one second. Browsers would wait three to five.
inline constexpr std::string_view retry_field = "retry: 1000\n\n";
/// The ID of the last event for a user whom the backend has removed. An EventSource reconnects by
/// itself, and is then recognized by its header Last-Event-ID.
inline constexpr std::string_view removed_event_id = "removed";

} // namespace rollcall::gateway
