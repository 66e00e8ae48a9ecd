// The channels of one client, as a pure machine. Inputs are frames, results of the tracker,
// and the end; outputs are actions. No CAF, no IO, no clock.
//
//     gateway::client c(limits, grant::all(), random_key);
//     for (auto& x : c.receive(text, now)) std::visit(carry_out, x);
//
// Invariant: for each channel that is joined and tracked, or being joined, there was one more
// `start_tracking` than `stop_tracking`.
#pragma once

#include "gateway/auth/authorizer.hpp"
#include "gateway/basics/token_bucket.hpp"
#include "gateway/basics/tracker_answer.hpp"
#include "gateway/channels/actions.hpp"
#include "gateway/channels/channel_admission.hpp"
#include "gateway/channels/client_setup.hpp"
#include "gateway/channels/expected_rejoins.hpp"
#include "gateway/channels/frame.hpp"
#include "gateway/channels/join_request.hpp"
#include "gateway/channels/pending_events.hpp"
#include "gateway/channels/pending_tracks.hpp"
#include "gateway/channels/realtime.hpp"
#include "gateway/channels/token_renewal.hpp"
#include "gateway/load/event_gate.hpp"
#include "rollcall/errc.hpp"
#include "rollcall/gateway_options.hpp"
#include "rollcall/meta.hpp"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

namespace rollcall::gateway {

class client final : private token_renewal::holder {
public:
  /// `random_key` makes the key of clients that give none.
  client(const client_limits&, grant, std::function<std::string()> random_key, client_setup = {});
  client(const client&) = delete;
  client& operator=(const client&) = delete;

  actions receive(std::string_view text, instant now);
  actions receive_binary(std::string_view bytes, instant now);
  /// Answers a message that is not carried out. Its channels are not affected.
  static actions reject(std::string_view text, std::string_view code, std::string_view why,
                        serializer form = serializer::v2);
  static actions reject_binary(std::string_view bytes, std::string_view code,
                               std::string_view why);
  /// The result of a `start_tracking`.
  actions tracked(channel_id, const tracker_answer&, instant now);
  /// The result of an `update_meta`. `ref`: of the action.
  actions updated(channel_id, const std::string& topic, const std::string& ref,
                  const tracker_answer&);
  /// That `update_meta` is not carried out, because something newer has taken its place.
  actions replaced(const update_meta&);
  /// The answer to an `ask_application`. The client gets the answers of a channel in the order of
  /// its events.
  actions answered(channel_id, std::uint64_t number, const answer::outcome&, instant now,
                   decider = decider::application);
  /// Returns true if the client is, or was going to be, in a topic under that key, or may use no
  /// other.
  bool uses(std::string_view key) const;
  /// Appends all keys that it `uses`.
  void collect_keys(std::vector<std::string>&) const;
  /// Ends all channels, so that the client does not join them again.
  actions close_channels();
  /// Ends the channel of that topic for good, if the client uses that key in it. The last action
  /// then sends `phx_close`. A channel that was joined after `before` stays.
  actions close_channel(const std::string& topic, std::string_view key,
                        instant before = instant::max());
  /// Does the same for a channel that was told to retry: its next join is closed. Returns false if
  /// there is no such channel.
  bool close_rejoin(const std::string& topic, std::string_view key, instant before);
  /// Ends a channel with `phx_error`, so that the client joins it again.
  actions fail_channel(const std::string& topic, std::string_view code, std::string_view message);
  /// The connection has ended: stops what was started. Presences are not untracked, since
  /// their actor ends.
  actions ended();
  /// Hands over the events that still wait for the application.
  pending_events take_pending_events() { return std::exchange(events_, {}); }

  /// Returns when to call `wake`; nothing if nothing waits.
  std::optional<instant> wake_time() const;
  /// Carries out what has waited for its turn.
  actions wake(instant now);

  const grant& rights() const noexcept { return grant_; }
  /// The form of frames that the client reads. Those of `send_text` have the form of version 2.
  serializer form() const noexcept { return setup_.form; }
  bool has_channel(channel_id) const;
  std::size_t channels() const noexcept { return channels_.size(); }
  /// Returns topic and key of each presence that is tracked, or about to be.
  std::vector<std::pair<std::string, std::string>> presences() const;
  /// Returns the topic of each channel.
  std::vector<std::string> topics() const {
    std::vector<std::string> all;
    all.reserve(channels_.size());
    for (const auto& [topic, x] : channels_) all.push_back(topic);
    return all;
  }
  /// Returns true if the presence in that topic has a random key, which no later join will use.
  bool is_anonymous(const std::string& topic) const;

private:
  struct delayed_update {
    std::string ref; ///< JSON text
    meta data;       ///< as the client sent it
  };
  enum class dialect : std::uint8_t { phoenix, realtime };
  enum class phase : std::uint8_t {
    joining,  ///< the decision or the track of the join is pending
    joined,
    tracking, ///< joined, and the track of an event is pending
  };
  struct channel {
    channel_id id = 0;
    instant joined_at{};
    std::string join_ref;
    std::string track_ref;   ///< for the reply when the tracker has answered; empty in a retry
    std::string key;         ///< of the presence; empty: not tracked
    std::string later_key;   ///< realtime-js: of the presence that an event begins
    std::string sender;      ///< of its events: JSON text; empty until the first one
    channel_admission admission;
    dialect speaks = dialect::phoenix;
    phase state = phase::joining;
    bool listens = false;
    bool has_tracked = false; ///< realtime-js: its first track counts as part of its join
    bool default_key = false; ///< the client has not chosen the key
    bool anonymous = false;   ///< the key is random
    token_bucket events{1};   ///< the rate of its events and pages
    sender_usage usage;
    bool to_sender = false;            ///< its events come back
    std::vector<frame> early;          ///< messages that wait for the answer to the join
    std::optional<delayed_update> update; ///< the newest one beyond the rate
  };
  using channel_map = std::map<std::string, channel, std::less<>>;

  static actions refused_frame(std::variant<frame, bad_frame>, std::string_view code,
                        std::string_view why);
  void take(std::variant<frame, bad_frame>, instant now, actions&);
  void handle(frame&, instant now, actions&);
  void handle(frame&, channel_map::iterator, instant now, actions&);
  void join(frame&, instant now, actions&);
  void end_grace(const std::string& topic, const char* why, actions&);
  void end_graces_of_user(actions&);
  /// Returns false, and replies, if the token or the settings in a join of realtime-js are rejected.
  bool accepts(const frame&, const realtime_join&, actions&);
  void admit(channel_map::iterator, join_request&, instant now, actions&);
  /// Returns the question for the authorizer. The channel is null before it exists.
  access_request wanted(access_to, std::string_view topic, const channel*,
                        std::string_view key = {}) const noexcept;
  /// Asks the authorizer, and replies if it denies the request.
  access_decision require(const access_request&, const frame&, actions&) const;
  /// Returns the key that this connection has as a guest with that grant; empty if it needs none.
  std::string guest_key_for(const grant&) const;
  broadcast make_event(const std::string& topic, channel&, const access_decision&,
                       std::string tail) const;
  /// Returns what a join needs.
  access_request wanted(const join_request&, std::string_view topic, const channel*) const noexcept;
  /// Returns a meta of the client with the claims of `meta_claims`.
  meta vouched(meta) const;
  /// Returns false, and replies, if the options do not let a client send this event.
  bool may_send(const frame&, const channel&, actions&) const;
  bool allows(const std::string& topic, const channel&, access_to) const noexcept;
  ask_application question(const std::string& topic, const channel&, std::uint64_t number,
                           std::string event, meta payload) const;
  void ask_joins(const std::string& topic, channel&, actions&) const;
  void carry_out(channel_admission::verdict, channel_map::iterator, const answer::outcome&,
                 instant now, actions&);
  /// Closes the channel if it lacks a permission that it uses. Returns false then.
  bool check_permissions(channel_map::iterator, actions&);
  void listen_if_allowed(const std::string& topic, channel&, actions&) const;
  void change_presence(frame&, channel&, instant now, actions&);
  void on_track_answer(channel_map::iterator, const tracker_answer&, instant now, actions&);
  void retry_tracks(instant now, actions&);
  std::string take_grant(grant, bool may_switch, actions&) override;
  void sign_out(std::string_view why, actions&) override;
  void fail(channel_map::iterator, std::string_view code, std::string_view message,
            const char* why, actions&, bool has_grace = false);
  /// Ends the channel, so that the client does not rejoin. The last action sends `phx_close`.
  /// `refusal` is the handler's reason as JSON text, if there is one.
  void close_for_good(channel_map::iterator, const char* why, actions&,
                      const std::optional<std::string>& refusal = {});
  bool uses(const channel&, std::string_view key) const;
  void leave(frame&, channel_map::iterator, actions&);
  /// `read`: the new meta, or what is wrong with it.
  void update(frame&, std::variant<meta, std::string> read, channel&, instant now, actions&);
  void say(frame&, channel&, instant now, actions&);
  void release_early(channel_map::iterator, instant now, actions&);
  void list(frame&, channel&, instant now, actions&);
  /// Ends the channel without a message to the client.
  void drop(channel_map::iterator, actions&, const char* why = departure::left,
            bool has_grace = false);
  /// `limit`: the option that sets the rate.
  static bool take(token_bucket&, std::string_view limit, const frame&, instant now, actions&);

  const client_limits& limits_;
  grant grant_;
  std::function<std::string()> random_key_;
  const client_setup setup_;
  std::string guest_key_;
  bool lacks_token_ = setup_.lacks_token;
  token_bucket joins_, updates_;
  token_renewal tokens_{*this, setup_, joins_, limits_.max_channels};
  pending_tracks tracks_{limits_.join_rate};
  pending_events events_;
  expected_rejoins rejoins_;
  channel_map channels_; // by topic
  std::deque<std::string> updating_; // topics whose update waits, in order; they may have ended
  std::size_t early_bytes_ = 0;      // of all messages that wait for an answer to a join
  std::uint64_t next_question_ = 1;
  channel_id next_id_ = 1;
};

} // namespace rollcall::gateway
