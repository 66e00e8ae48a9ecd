// The channels of one client, as a pure machine. Inputs are frames, results of the tracker,
// and the end; outputs are actions. No CAF, no IO, no clock.
//
// This class opens and ends the channels, and passes each input to its `client_channel`.
//
//     gateway::client c(limits, grant::all(), random_key);
//     for (auto& x : c.receive(text, now)) std::visit(carry_out, x);
//
// Invariant: for each channel that is joined and tracked, or being joined, there was one more
// `start_tracking` than `stop_tracking`.
#pragma once

#include "gateway/channels/actions.hpp"
#include "gateway/channels/client_channel.hpp"
#include "gateway/channels/client_setup.hpp"
#include "gateway/channels/expected_rejoins.hpp"
#include "gateway/channels/token_renewal.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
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
  client(const client_limits&, grant, key_generator random_key, client_setup = {});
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
  /// Returns true if it is expected to join again with that key.
  bool retries_with(std::string_view key, instant now) const;
  /// Appends all keys that it `uses` or `retries_with`.
  void collect_keys(std::vector<std::string>&, instant now) const;
  /// Returns the keys whose bans apply to its channel of that topic.
  std::vector<std::string> keys_in(const std::string& topic) const;
  /// Ends all channels, so that the client does not join them again.
  actions close_channels(const char* why = departure::disconnected);
  /// Ends the channel of that topic for good, if the client uses that key in it. The last action
  /// then sends `phx_close`. A channel that was joined after `before` stays.
  actions close_channel(const std::string& topic, std::string_view key,
                        instant before = instant::max(), const char* why = departure::removed);
  /// Does the same for a channel that the client retries: its next join is closed. Returns false if
  /// there is no such channel.
  bool close_rejoin(const std::string& topic, std::string_view key, instant before, instant now);
  /// Tells the client of those removals now, because it would retry on its next connection.
  actions close_removed_rejoins(instant now) const;
  /// Ends a channel with `phx_error`, so that the client joins it again.
  actions fail_channel(const std::string& topic, std::string_view code, std::string_view message,
                       instant now);
  /// The connection has ended: stops what was started. Presences are not untracked, since
  /// their actor ends.
  actions ended();
  /// Hands over the events that still wait for the application.
  pending_events take_pending_events() { return std::exchange(shared_.events, {}); }

  /// Returns when to call `wake`; nothing if nothing waits.
  std::optional<instant> wake_time() const;
  /// Carries out what has waited for its turn.
  actions wake(instant now);
  /// Refills the rate limits for a freeze of the gateway, during which the client went on sending.
  void on_resumed(instant::duration frozen) noexcept;

  const grant& rights() const noexcept { return shared_.who.rights(); }
  /// The form of frames that the client reads. Those of `send_text` have the form of version 2.
  serializer form() const noexcept { return shared_.setup.form; }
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
  using phase = client_channel::phase;
  using channel_map = std::map<std::string, client_channel, std::less<>>;

  static channel_id id_of(const channel_map::value_type& x) { return x.second.address().id; }
  void take(std::variant<frame, bad_frame>, instant now, actions&);
  void handle(frame&, instant now, actions&);
  void handle(frame&, channel_map::iterator, instant now, actions&);
  void join(frame&, instant now, actions&);
  /// Completes the key and the meta of a join. Returns nothing, and replies, if it is rejected.
  std::optional<key_origin> check_join(const frame&, join_request&, actions&);
  /// Returns what a removal needs to find the channel until its next attempt.
  expected_rejoins::channel retry_of(const std::string& topic, const std::string& join_ref,
                                     const std::string& key, instant joined_at) const;
  static expected_rejoins::channel retry_of(const client_channel&);
  void end_grace(const std::string& topic, const char* why, actions&);
  void use_new_permissions(channel_map::iterator, actions&);
  void end_graces_of_user(actions&);
  /// Returns false, and replies, if the token or the settings in a join of realtime-js are rejected.
  bool accepts(const frame&, const realtime_join&, actions&);
  void admit(channel_map::iterator, join_request&, instant now, actions&);
  void carry_out(channel_admission::verdict, channel_map::iterator, const answer::outcome&,
                 instant now, actions&);
  std::string take_grant(grant, bool may_switch, actions&) override;
  void sign_out(std::string_view why, actions&) override;
  void fail(channel_map::iterator, std::string_view code, std::string_view message,
            const char* why, actions&, bool has_grace = false);
  /// Ends the channel, so that the client does not rejoin. The last action sends `phx_close`.
  /// `refusal` is the reason of a ban or of a handler, as JSON text.
  void close_for_good(channel_map::iterator, const char* why, actions&,
                      const std::optional<std::string>& refusal = {});
  bool uses(const client_channel&, std::string_view key) const;
  std::optional<millis> ban_end(const std::string& topic, const std::string& channel_key) const;
  /// Returns when no key of the client is banned from all topics any more.
  millis end_of_general_bans() const;
  void release_early(channel_map::iterator, instant now, actions&);
  /// Ends the channel without a message to the client.
  void drop(channel_map::iterator, actions&, const char* why = departure::left,
            bool has_grace = false);

  key_generator random_key_;
  channel_context shared_;
  token_renewal tokens_{*this, shared_.setup, shared_.joins, shared_.limits.max_channels};
  expected_rejoins rejoins_{shared_.limits.max_channels};
  channel_map channels_; // by topic
  channel_id next_id_ = 1;
};

} // namespace rollcall::gateway
