// One topic that clients of this gateway listen to.
//
// Changes are collected for a window that grows with members × listeners. They are then encoded
// once and sent to all listeners. A new listener gets the state instead. A listener that was too
// slow gets the sum of the changes that it missed (recent_changes.hpp). In a topic with more than
// `max_listed` members, listeners get `presence_count` instead.
//
// Invariant: a listener that applies its state and the diffs after it has exactly `members_`.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/basics/context.hpp"
#include "gateway/channels/client.hpp"
#include "gateway/load/load_control.hpp"
#include "gateway/rooms/held_events.hpp"
#include "gateway/rooms/member_list.hpp"
#include "gateway/rooms/recent_changes.hpp"
#include "gateway/rooms/recipient.hpp"
#include "gateway/rooms/room_profiles.hpp"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

namespace rollcall::gateway {

class room : public std::enable_shared_from_this<room> {
public:
  room(context&, load_control&, std::string topic);

  // -- listeners
  /// `repeat_state`: diffs for an earlier channel of this client may have reached the new one.
  void add_listener(recipient&, const start_listening&, bool repeat_state);
  /// Returns true if the listener was ever sent a diff.
  bool remove_listener(const recipient&);
  /// Begins to send presences to a listener that had joined without them.
  void show_presences(const recipient&);
  /// The client has read on, so it gets what it missed. `has_turn`: it does so even if its other
  /// topics have filled its queue again by then.
  void on_drained(const recipient&, bool has_turn);
  std::vector<recipient*> sessions() const { return sessions_; }
  std::size_t listeners() const noexcept { return listeners_.size(); }

  // -- events
  /// Sends a whole frame to all listeners but `except`, which may be null.
  /// `order`: see `held_events::event`.
  void send_event(const shared_text& frame, std::uint64_t order, const recipient* except);
  /// Requires that the client has just become a listener.
  void send_held_events(recipient&, const held_events::entry&);
  /// Returns the usage of the clients of other gateways that send events to this topic.
  sender_usage& relayed_usage() noexcept { return relayed_usage_; }
  /// Tells all listeners soon that one event could not be delivered.
  void report_lost_event();
  /// Tells those who have listened since `until` or longer that they may have missed events.
  void report_gap(instant until);

  // -- the tracker
  void subscribe();
  void unsubscribe();
  bool has_subscription(std::uint64_t id) const noexcept { return id == subscription_; }
  void on_state(std::vector<presence>);
  void on_diff(const topic_diff&);
  /// Arranges the next flush, at least `settle` from now.
  void schedule(millis settle = {});

private:
  struct listener {
    recipient* who = nullptr;
    std::string head; ///< the start of a frame for its channel: `[JOIN_REF,null,`
    instant since{};
    recent_changes::number last_flush = 0; ///< the last flush that it got; 0: it missed a count
    std::uint64_t missed_events = 0;       ///< not reported to it yet
    std::uint64_t profile_revision = 0;    ///< the last one that it got
    bool gap = false;                      ///< it may have missed an unknown number of events
    bool realtime = false;                 ///< it speaks the dialect of realtime-js
    bool wants_presences = true;
    bool wants_state = true;
    bool repeat_state = false;
    bool has_former = false; ///< its list is `former_`
    bool got_diff = false;
    bool behind = false;   ///< it gets no presences until it has read on
    bool has_turn = false; ///< see `on_drained`
  };
  /// What listeners of a topic that is too large to list have yet to be told.
  struct summary {
    std::size_t joined = 0, left = 0;
    bool truncated = false;           ///< `pending_` does not have all changes
    std::optional<std::size_t> count; ///< the last count that was sent; empty: the topic is listed
  };

  listener* find(const recipient&);
  /// Loads into the cache what a loop over the listeners will soon need.
  void prefetch_after(std::size_t position) const noexcept;
  bool is_large() const noexcept;
  millis window() const noexcept;
  /// Calls `flush`, now or when the sockets have caught up.
  void flush_when_possible();
  void flush();
  void send_with_profiles(gatherer::changes);
  /// Ends the wait for profiles, and calls `send` unless a new state has arrived meanwhile.
  void after_fetch(bool is_current, const std::function<void()>& send);
  void send_changes(gatherer::changes);
  void send_new_profiles();
  void replace_members(std::vector<presence>);
  void send_former_leaves();
  /// Each is encoded on first use.
  struct encoded_states {
    shared_text whole, without_ids;
  };
  /// Sends the state, or the sum of the missed changes.
  void catch_up(listener&, bool needs_state, encoded_states&);
  void send_state(const listener&, encoded_states&);
  void flush_count();
  void send_count(const summary&, std::size_t count, const gatherer::changes&, const profiles*);
  /// Returns true if the client cannot take more now, and marks the listener.
  bool leave_behind(listener&, bool for_a_state);
  void report_missed_events(listener&);
  void resend_state_to_all() noexcept;
  shared_text encode_diff(const gatherer::changes&) const;

  context& context_;
  load_control& load_;
  const std::string topic_;
  std::uint64_t subscription_ = 0;
  bool has_state_ = false;   ///< the subscription has delivered its first state
  bool has_members_ = false; ///< `members_` is valid; it is dropped while the topic is large
  std::size_t count_ = 0;    ///< presences after the last diff
  member_list members_;      ///< as of the last flush
  gatherer pending_;         ///< changes since then
  recent_changes recent_;
  summary summary_;
  std::shared_ptr<room_profiles> profiles_; ///< null without a `fetch` handler
  bool fetching_ = false;                   ///< a flush waits for profiles
  std::uint64_t states_ = 0;                ///< calls of `on_state`
  member_list former_; ///< what some listeners had when `members_` was replaced
  std::vector<listener> listeners_;
  std::unordered_map<std::uint64_t, std::size_t> positions_; ///< there, by the id of the session
  /// The sessions of `listeners_` again. Events go through this, which saves a cache miss for each.
  std::vector<recipient*> sessions_;
  bool owes_notices_ = false; ///< some listener may not have been told of missed events yet
  instant last_flush_{};
  bool flush_due_ = false;
  timer flush_timer_;
  sender_usage relayed_usage_;
  std::uint64_t lost_events_ = 0; ///< those that `lost_timer_` will report
  timer lost_timer_;
};

} // namespace rollcall::gateway
