// One topic that clients of this gateway listen to. It follows the tracker, and decides when the
// listeners get the changes. `list_sender` sends those, and `event_fanout` sends the events.
//
// Changes are collected for a window that grows with members × listeners. In a topic with more than
// `max_listed` members, listeners get `presence_count` instead.
//
// A listener reads its pages from the list as of the last flush that it was sent, so the changes
// that follow add up. A topic that is too large to list has such a list only once a page is read.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/basics/context.hpp"
#include "gateway/channels/actions.hpp"
#include "gateway/load/load_control.hpp"
#include "gateway/rooms/event_fanout.hpp"
#include "gateway/rooms/list_sender.hpp"

#include <cstdint>
#include <functional>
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
  /// Calls the reader once, now or when the listener has caught up.
  void read_list(const recipient&, list_reader);
  std::vector<recipient*> sessions() const { return listeners_.sessions(); }
  std::size_t listeners() const noexcept { return listeners_.size(); }
  event_fanout& events() noexcept { return events_; }

  // -- the tracker
  void subscribe();
  void unsubscribe();
  bool has_subscription(std::uint64_t id) const noexcept { return id == subscription_; }
  void on_state(std::vector<presence>);
  void on_diff(const topic_diff&);
  /// Arranges the next flush, at least `settle` from now.
  void schedule(millis settle = {});

private:
  enum class phase : std::uint8_t {
    subscribing, ///< The subscription has yet to deliver its state.
    listing,     ///< `list_` has the members as of the last flush.
    counting,    ///< The topic is too large to list. When it has shrunk, the room subscribes again.
  };

  void resubscribe();
  void drop_list();
  bool is_large() const noexcept;
  millis window() const noexcept;
  /// Calls `flush`, now or when the sockets have caught up.
  void flush_when_possible();
  void flush();
  void send_with_profiles(gatherer::changes);
  /// Ends the wait for profiles, and calls `send` unless a new state has arrived meanwhile.
  void after_fetch(bool is_current, const std::function<void()>& send);
  void send_changes(gatherer::changes);
  void flush_count();
  void send_count(const list_sender::summary&, list_sender::size, const gatherer::changes&,
                  const profiles*);
  /// Returns null unless the listener's next changes will continue the list that is at hand.
  const member_list* list_for(const room_listener&) const;
  void serve_readers();

  context& context_;
  load_control& load_;
  const std::string topic_;
  listener_table listeners_;
  event_fanout events_{context_, topic_, listeners_};
  list_sender list_{context_, topic_, listeners_, [this] { schedule(); }};

  std::uint64_t subscription_ = 0;
  phase phase_ = phase::subscribing;
  std::uint64_t states_ = 0; ///< calls of `on_state`
  list_sender::size size_;   ///< after the last diff
  gatherer pending_;         ///< changes since the last flush
  list_sender::summary summary_;
  /// In the phase `counting`, the members as of the last flush, if pages are read.
  std::optional<member_list> paged_;
  std::unordered_map<const recipient*, std::vector<list_reader>> readers_; ///< These wait.

  instant last_flush_{};
  bool flush_due_ = false;
  bool fetching_ = false; ///< a flush waits for profiles; the next one may be due meanwhile
  timer flush_timer_{context_.timers};
};

} // namespace rollcall::gateway
