// What the parts of a channel know about their client and about the channel.
#pragma once

#include "gateway/channels/client_identity.hpp"
#include "gateway/channels/pending_events.hpp"
#include "gateway/channels/pending_tracks.hpp"
#include "gateway/channels/update_turns.hpp"

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

namespace rollcall::gateway {

/// All channels of a client share its identity, its rates and its queues.
struct channel_context {
  channel_context(const client_limits& bounds, grant rights, const key_generator& random_key,
                  client_setup how)
      : limits(bounds), setup(std::move(how)), who(std::move(rights), setup, random_key) {}

  const client_limits& limits;
  const client_setup setup;
  client_identity who;
  token_bucket joins{limits.join_rate};
  update_turns updates{limits.update_rate};
  pending_tracks tracks{limits.join_rate};
  pending_events events;
  std::uint64_t last_question = 0; ///< The events for the application are numbered from 1.
  std::size_t early_bytes = 0;     ///< So many bytes of messages wait for a join or a track.
};

struct channel_address {
  channel_id id = 0;
  std::string topic;
  std::string join_ref; ///< JSON text

  send_text reply(std::string_view to_ref, bool ok, std::string_view response) const {
    return {encode_reply(join_ref, to_ref, topic, ok, response)};
  }
  /// Returns the last message of a channel, which is `phx_close` or `phx_error`.
  send_text farewell(std::string_view event, std::string_view payload = "{}") const {
    return {encode_push(join_ref, join_ref, topic, event, payload)};
  }
};

} // namespace rollcall::gateway
