// The counters of a gateway. /metrics is made from one table: a member that is added here is
// exported.
#pragma once

#include <cstdint>

namespace rollcall::gateway {

struct counters {
  std::uint64_t connections = 0, long_polls = 0, channels = 0, rooms = 0, listeners = 0; // now
  std::uint64_t accepted = 0, requests = 0, messages_in = 0, messages_out = 0, bytes_out = 0;
  std::uint64_t changes_delivered = 0, diffs_encoded = 0, states_encoded = 0;
  std::uint64_t resyncs = 0, broadcasts = 0, broadcasts_dropped = 0, leases = 0;
  std::uint64_t disconnected = 0, fetches_late = 0;
  std::uint64_t refused_connections = 0, refused_requests = 0, refused_unauthorized = 0;
  std::uint64_t refused_rate = 0, refused_channels = 0, refused_payload = 0, refused_frames = 0;
  std::uint64_t polls_passed_on = 0, polls_repeated = 0, leases_passed_on = 0;
  std::uint64_t missed_notices = 0, disconnects_unconfirmed = 0, refused_subscriptions = 0;
  std::uint64_t streams = 0, stream_resets = 0;
  std::uint64_t closed_slow = 0, closed_expired = 0, throttled = 0;
  std::uint64_t events_shed = 0, updates_replaced = 0, refused_backend_events = 0;
  std::uint64_t refused_tracker_behind = 0, removed = 0, internal_errors = 0;
};

struct counter_row {
  const char* name;
  const char* help;
  std::uint64_t counters::*value;
  bool gauge;
};

inline constexpr counter_row counter_table[] = {
    {"connections", "Open HTTP and WebSocket connections", &counters::connections, true},
    {"long_polls", "Open long-poll sessions", &counters::long_polls, true},
    {"channels", "Joined channels", &counters::channels, true},
    {"rooms", "Topics to which this gateway subscribes for its clients", &counters::rooms, true},
    {"listeners", "Channels that receive events and presences", &counters::listeners, true},
    {"streams", "Open streams of server-sent events", &counters::streams, true},
    {"stream_resets_total", "Times that a stream fell behind and was sent the full state again",
     &counters::stream_resets, false},
    {"accepted_total", "Connections accepted", &counters::accepted, false},
    {"requests_total", "HTTP requests received", &counters::requests, false},
    {"messages_in_total", "Channel messages received from clients", &counters::messages_in, false},
    {"messages_out_total", "Channel messages sent to clients", &counters::messages_out, false},
    {"bytes_out_total", "Bytes of channel messages sent to clients", &counters::bytes_out, false},
    {"changes_delivered_total", "Joins and leaves sent in diffs, counted once per listener",
     &counters::changes_delivered, false},
    {"diffs_encoded_total", "Diffs encoded; each is shared by all listeners of its topic",
     &counters::diffs_encoded, false},
    {"states_encoded_total", "Presence states encoded", &counters::states_encoded, false},
    {"resyncs_total", "Times that presence changes were held back for a slow client, to be sent later",
     &counters::resyncs, false},
    {"broadcasts_total", "Events published on this gateway by clients or the backend",
     &counters::broadcasts, false},
    {"broadcasts_dropped_total", "Events dropped, counted once per slow client or unreachable gateway",
     &counters::broadcasts_dropped, false},
    {"events_shed_total", "Client events that were not delivered because the gateway was overloaded",
     &counters::events_shed, false},
    {"updates_replaced_total", "Updates replaced by a newer update while the tracker was behind",
     &counters::updates_replaced, false},
    {"missed_notices_total", "Notices sent to clients that missed, or may have missed, events",
     &counters::missed_notices, false},
    {"polls_passed_on_total", "Long-poll requests forwarded to the gateway that has the session",
     &counters::polls_passed_on, false},
    {"polls_repeated_total", "Long-poll responses sent again because the client did not receive them",
     &counters::polls_repeated, false},
    {"leases_total", "Leases created over HTTP", &counters::leases, false},
    {"leases_passed_on_total", "Lease requests forwarded to the other gateways",
     &counters::leases_passed_on, false},
    {"disconnected_total", "Clients disconnected by the application",
     &counters::disconnected, false},
    {"removed_total", "Channels closed because the application removed their key from the topic",
     &counters::removed, false},
    {"disconnects_unconfirmed_total", "Disconnects, removals and bans that another gateway did not confirm in time",
     &counters::disconnects_unconfirmed, false},
    {"fetches_late_total", "Calls of the fetch handler that exceeded fetch_timeout",
     &counters::fetches_late, false},
    {"refused_connections_total", "Connections rejected because of --max-connections",
     &counters::refused_connections, false},
    {"refused_requests_total", "HTTP requests rejected as invalid, too large, too slow or over a stream limit",
     &counters::refused_requests, false},
    {"refused_unauthorized_total", "Requests rejected for a bad token, a bad origin or a missing permission",
     &counters::refused_unauthorized, false},
    {"refused_rate_total", "Joins, events and HTTP requests rejected by a rate limit",
     &counters::refused_rate, false},
    {"refused_channels_total", "Joins rejected because of --max-channels",
     &counters::refused_channels, false},
    {"refused_payload_total", "Channel messages rejected for an invalid payload",
     &counters::refused_payload, false},
    {"refused_frames_total", "Frames rejected as malformed or too large",
     &counters::refused_frames, false},
    {"refused_subscriptions_total", "Channels ended with an error because the tracker rejected the subscription",
     &counters::refused_subscriptions, false},
    {"refused_backend_events_total", "Backend requests rejected because too many backend events were waiting",
     &counters::refused_backend_events, false},
    {"refused_tracker_behind_total", "Joins rejected because too many operations were waiting for the tracker",
     &counters::refused_tracker_behind, false},
    {"closed_slow_total", "Connections closed because the client read nothing for --send-timeout",
     &counters::closed_slow, false},
    {"closed_expired_total", "Connections closed because their token expired",
     &counters::closed_expired, false},
    {"internal_errors_total", "Exceptions in the event loop, such as running out of memory",
     &counters::internal_errors, false},
    {"throttled_total", "Times that reading from a client was paused by --message-rate",
     &counters::throttled, false},
};

} // namespace rollcall::gateway
