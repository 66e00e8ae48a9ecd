// Sends the events of one topic to its listeners. A listener that misses some is told so before its
// next event.
//
// The address of this object is the source of its frames (`transport::drop_events`).
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/load/event_gate.hpp"
#include "gateway/rooms/held_events.hpp"
#include "gateway/rooms/listener_table.hpp"

namespace rollcall::gateway {

class event_fanout {
public:
  /// The arguments must outlive this object.
  event_fanout(context& c, const std::string& topic, listener_table& listeners)
      : context_(c), topic_(topic), listeners_(listeners) {}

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
  /// Tells the listener what it has missed, if its queue has room.
  void report_missed_events(room_listener&);

private:
  context& context_;
  const std::string& topic_;
  listener_table& listeners_;
  bool owes_notices_ = false; ///< Some listener may not have been told of missed events yet.
  sender_usage relayed_usage_;
  std::uint64_t lost_events_ = 0; ///< `lost_timer_` will report these.
  timer lost_timer_{context_.timers};
};

} // namespace rollcall::gateway
