// Checks the events that a client sends in one channel, and passes them to the topic or to the
// application. Requests for pages of the list count against the same rate.
//
// Pure.
#pragma once

#include "gateway/channels/channel_context.hpp"

#include <cstdint>
#include <string>

namespace rollcall::gateway {

enum class channel_dialect : std::uint8_t { phoenix, realtime };

class channel_events {
public:
  channel_events(channel_context& shared, channel_id id)
      : shared_(shared), id_(id), rate_(shared.limits.update_rate) {}

  /// `key` is that of the channel's presence.
  void send(frame&, channel_dialect, const topic_access&, const std::string& key, instant now,
            actions&);
  /// Handles the message `presence_list`.
  void list(const frame&, const topic_access&, instant now, actions&);
  /// Makes the events reach their sender, too.
  void enable_echo() noexcept { echoes_ = true; }
  /// Call this when the identity or the permissions of the client have changed.
  void forget_sender() noexcept { sender_.clear(); }
  void add_time(instant::duration time) noexcept { rate_.add_time(time); }

private:
  /// Returns true if the handler takes this event from a client that may not broadcast.
  bool is_for_readers(const frame&, channel_dialect) const;
  /// Returns false, and replies, if the options do not let a client send this event.
  bool may_send(const frame&, channel_dialect, actions&) const;
  broadcast make_event(const frame&, const access_decision&, const std::string& key);

  channel_context& shared_;
  channel_id id_;
  token_bucket rate_;
  sender_usage usage_;
  std::string sender_; ///< The first event encodes the field `phx_sender` for the later ones.
  bool echoes_ = false;
};

} // namespace rollcall::gateway
