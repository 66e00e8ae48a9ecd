// The presence of one channel: its key, its tracks and its updates.
//
// phoenix.js tracks with its join. realtime-js only reserves a key then. It tracks and untracks
// with messages, and the gateway repeats a track that has failed (pending_tracks.hpp).
//
// Pure.
#pragma once

#include "gateway/basics/tracker_answer.hpp"
#include "gateway/channels/channel_context.hpp"

#include <optional>
#include <string>
#include <variant>

namespace rollcall::gateway {

enum class key_origin : std::uint8_t {
  chosen,  ///< The client has named the key.
  subject, ///< The key comes from the token.
  random,  ///< No later connection will use the key.
};

class channel_presence {
public:
  channel_presence(channel_context& shared, const channel_address& address, key_origin origin)
      : shared_(shared), address_(address), origin_(origin) {}

  /// Returns true from `start_tracking` until `stop_tracking`, or until the track fails.
  bool is_tracked() const noexcept { return !tracked_key_.empty(); }
  bool is_anonymous() const noexcept { return origin_ == key_origin::random; }
  /// Returns an empty key if the channel can only listen.
  const std::string& key() const noexcept { return is_tracked() ? tracked_key_ : reserved_key_; }

  // -- the join
  void track(std::string key, meta, bool then_listens, actions&);
  void reserve(std::string key) noexcept { reserved_key_ = std::move(key); }
  void on_failed_join() noexcept { tracked_key_.clear(); }
  void stop(const char* why, bool has_grace, actions&);

  // -- later tracks. A result of true means that a track has begun, and `on_answer` must follow.
  /// Handles the message `presence`.
  [[nodiscard]] bool on_message(frame&, const topic_access&, instant now, actions&);
  [[nodiscard]] bool retry(const topic_access&, actions&);
  void on_answer(const tracker_answer&, instant now);

  // -- updates. Over the rate, only the newest one waits for its turn.
  /// `read` is the new meta, or what is wrong with it.
  void update(frame&, std::variant<meta, std::string> read, instant now, actions&);
  bool has_delayed_update() const noexcept { return delayed_.has_value(); }
  void send_delayed_update(actions&);

  // -- new tokens
  /// Returns false if the client may no longer use a key that it has chosen, or has tracked.
  bool can_keep_key(const topic_access&) const;
  /// Returns true if the client's latest track was denied, and would now be allowed.
  bool may_repeat_track(const topic_access&) const;
  /// Replaces a reserved key that the client may no longer use, as when a guest signs in.
  void adapt_key(const topic_access&);
  /// Schedules an update if the token's claims differ from those in the meta. Requires that no
  /// track is in flight.
  void refresh_claims();
  /// Takes the result of an update. Returns false if the presence must leave, because it may still
  /// be listed with the claims of an earlier token.
  [[nodiscard]] bool on_updated(const std::string& ref, bool ok) noexcept;

private:
  struct delayed_update {
    std::string ref; ///< JSON text; empty for an update of `refresh_claims`
    meta data;       ///< It lacks the claims, because the token may change.
  };

  void untrack(const frame&, actions&);
  void send_update(meta, std::string ref, actions&);
  /// Tells the client that its delayed update is not carried out.
  void drop_delayed_update(actions&);
  bool begin_track(const frame&, std::variant<meta, std::string> read, const topic_access&,
                   instant now, actions&);

  channel_context& shared_;
  const channel_address& address_;
  std::string tracked_key_, reserved_key_;
  std::optional<delayed_update> delayed_;
  meta last_meta_; ///< of the last track or update; kept only if claims are copied
  /// Counts the updates of `refresh_claims` that have not succeeded. One that an update of the
  /// client has replaced never does.
  unsigned unconfirmed_refreshes_ = 0;
  key_origin origin_;
  bool was_denied_ = false;
  bool has_free_track_ = true; ///< The first track counts as part of the join.
};

} // namespace rollcall::gateway
