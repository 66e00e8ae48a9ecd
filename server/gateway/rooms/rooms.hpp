// The topics that clients of this gateway listen to. Each has one `room`, with one subscription for
// all its listeners.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/basics/context.hpp"
#include "gateway/channels/client.hpp"
#include "gateway/load/load_control.hpp"
#include "gateway/rooms/held_events.hpp"
#include "gateway/rooms/member_list.hpp"
#include "gateway/rooms/recipient.hpp"

#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

namespace rollcall::gateway {

class room;

class rooms final : public event_gate {
public:
  rooms(context& c, load_control& load) : context_(c), load_(load) {}

  // -- listeners; see the functions of `room`
  void listen(recipient&, const start_listening&, bool repeat_state);
  /// Returns true if the listener was ever sent a diff.
  bool unlisten(const recipient&, const std::string& topic);
  void show_presences(const recipient&, const std::string& topic);
  void on_drained(const recipient&, const std::string& topic, bool has_turn);
  void read_list(const recipient&, const std::string& topic, list_reader);
  /// The events of the topic that wait for that client are delivered even after `unlisten`.
  void keep_events(transport&, const std::string& topic);
  /// A room is kept without listeners while presences linger in it, to notice their successors.
  void retain(const std::string& topic);
  void release(const std::string& topic);
  std::size_t listeners(const std::string& topic) const;

  // -- events
  /// Keeps the events of the topic for that client, until `listen` or `drop_held_events`.
  void hold_events(const recipient& who, const std::string& topic) {
    held_.begin(topic, who.id(), {context_.env.now()});
  }
  void drop_held_events(const recipient& who, const std::string& topic) {
    held_.end(topic, who.id());
  }
  bool wants_events(const std::string& topic) const {
    return listeners(topic) != 0 || held_.wants(topic);
  }
  bool admits_event(const std::string& topic, std::size_t bytes, sender_usage&) override;
  /// Sends the event of a client of another gateway, or sheds it and tells the listeners.
  void send_relayed_event(const std::string& topic, std::string_view tail);
  /// Sends an event to all local listeners but `except`. `tail`: see `encode_tail`.
  void send_event(const std::string& topic, std::string_view tail,
                  const recipient* except = nullptr) {
    deliver(topic, tail, 0, except);
  }
  void send_backend_event(const std::string& topic, std::string_view tail) {
    deliver(topic, tail, ++backend_events_, nullptr);
  }
  void report_lost_event(const std::string& topic);
  void report_gap(instant until);

  // -- the tracker
  void on_state(const std::string& topic, std::uint64_t subscription, std::vector<presence>);
  void on_diff(const diff&);
  /// Ends the channels of the topic with an error, so that their clients join again.
  void on_refused(const std::string& topic, std::uint64_t subscription, const tracker_answer&);
  void flush_all();

private:
  room* find(const std::string& topic) const;
  bool admits(load_control::source, sender_usage&, std::size_t cost);
  void deliver(const std::string& topic, std::string_view tail, std::uint64_t order,
               const recipient* except);
  room& open(const std::string& topic);
  void close_if_unused(const std::string& topic);

  context& context_;
  load_control& load_;
  std::uint64_t backend_events_ = 0;
  held_events held_{context_.capacity.held_events};
  std::unordered_map<std::string, std::shared_ptr<room>> rooms_;
  std::unordered_map<std::string, std::size_t> holds_; ///< calls of `retain`, by topic
};

} // namespace rollcall::gateway
