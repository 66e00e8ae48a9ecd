// One channel of a client, from its join until it ends. It passes each message to its presence or
// to its events.
//
//     joining --admitted and tracked--> joined --a later track--> tracking --answer--> joined
//
// Messages that come while the channel is not `joined` wait, so that they keep their order.
//
// Pure.
#pragma once

#include "gateway/channels/channel_admission.hpp"
#include "gateway/channels/channel_events.hpp"
#include "gateway/channels/channel_presence.hpp"

#include <string>
#include <string_view>
#include <vector>

namespace rollcall::gateway {

class client_channel {
public:
  enum class phase : std::uint8_t { joining, joined, tracking };

  /// `join_reply_ref` is the ref of the message `phx_join`.
  client_channel(channel_context&, channel_address, std::string join_reply_ref, key_origin,
                 instant joined_at);
  client_channel(const client_channel&) = delete;
  client_channel& operator=(const client_channel&) = delete;

  const channel_address& address() const noexcept { return address_; }
  instant joined_at() const noexcept { return joined_at_; }
  phase state() const noexcept { return state_; }
  channel_dialect dialect() const noexcept { return dialect_; }
  void set_dialect(channel_dialect x) noexcept { dialect_ = x; }
  channel_admission& admission() noexcept { return admission_; }
  channel_presence& presence() noexcept { return presence_; }
  const channel_presence& presence() const noexcept { return presence_; }
  /// Returns the key of its presence, or of the join that waits for the application.
  const std::string& key() const noexcept;

  // -- the join. A result of false means that the join has been rejected, and the channel must end.
  void ask_joins(actions&);
  [[nodiscard]] bool admit(join_request&, actions&);
  [[nodiscard]] bool on_tracked(const tracker_answer&, instant now, actions&);
  /// `why` is JSON text.
  void reject_join(std::string_view why, actions&) const;
  /// phoenix.js sends on a channel only after the reply to its join, which then cannot time out.
  void confirm_join() noexcept { is_join_confirmed_ = true; }
  bool is_join_confirmed() const noexcept { return is_join_confirmed_; }

  // -- messages
  void receive(frame&, instant now, actions&);
  /// Returns the messages that have waited. Call it whenever the channel has become `joined`.
  std::vector<frame> take_early() noexcept;
  void retry_track(actions&);

  // -- permissions
  /// Returns false if the client lacks a permission that this channel uses.
  bool has_permissions() const noexcept;
  /// Returns true if that identity may use the key of the presence.
  bool suits(const client_identity&) const noexcept;
  bool can_keep_key() const;
  bool may_repeat_track() const { return presence_.may_repeat_track(access()); }
  void on_new_identity();
  /// The handler `joins` has admitted the channel again, possibly with other permissions.
  void on_readmitted() noexcept { events_.forget_sender(); }
  void on_resumed(instant::duration frozen) noexcept { events_.add_time(frozen); }
  void listen_if_allowed(actions&);

  // -- the end
  void unlisten(actions&) const;
  /// Stops all that the channel has started, and rejects the messages that wait.
  void stop(const char* why, bool has_grace, actions&);

private:
  topic_access access() const noexcept {
    return {shared_.who, address_.topic, admission_.added_permissions()};
  }
  void accept_join(std::string response, actions&);
  void hold_back(frame&, actions&);

  channel_context& shared_;
  const channel_address address_;
  const instant joined_at_;
  std::string reply_ref_; ///< The pending join or track gets this reply. A retry gets none.
  phase state_ = phase::joining;
  channel_dialect dialect_ = channel_dialect::phoenix;
  bool may_read_ = false; ///< Such a channel listens once it has joined.
  bool is_join_confirmed_ = false;
  channel_admission admission_;
  channel_presence presence_;
  channel_events events_;
  std::vector<frame> early_;
};

} // namespace rollcall::gateway
