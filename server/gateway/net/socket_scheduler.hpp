// Runs the turns of the WebSockets on the event loop. `socket_turns` makes the decisions.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/load/socket_turns.hpp"
#include "gateway/net/loop_timer.hpp"

namespace rollcall::gateway {

class socket_scheduler {
public:
  using socket = socket_turns::socket;

  socket_scheduler(boost::asio::io_context& io, load_control& load)
      : io_(io), turns_(load), alarm_(io) {}

  /// The meter has what the socket has read, or written, in its earlier turns.
  void request_read(socket, const traffic_meter&, instant now);
  void request_write(socket, const traffic_meter&, instant now);

private:
  void post_turn();
  void run_turn();

  boost::asio::io_context& io_;
  socket_turns turns_;
  int polls_due_ = 0;      ///< before the next turn
  bool posted_ = false;    ///< a turn is posted, or is running
  bool alarm_set_ = false; ///< `alarm_` will start a turn
  loop_timer alarm_;
};

} // namespace rollcall::gateway
