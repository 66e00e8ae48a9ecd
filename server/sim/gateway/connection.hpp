// The two transports between a simulated client and the gateways, as the client uses them.
#pragma once

#include "gateway/sessions/session.hpp"
#include "sim/gateway/host.hpp"

#include <functional>
#include <memory>
#include <string>

namespace rollcall::sim::gateways {

constexpr std::size_t slow_line_rate = 4000; ///< bytes per second

class connection {
public:
  /// None of these is called after `close`, or after `closed`.
  struct callbacks {
    std::function<void()> opened;
    std::function<void(const std::string& frame)> received;
    std::function<void()> closed;
  };

  connection() = default;
  connection(const connection&) = delete;
  connection& operator=(const connection&) = delete;
  virtual ~connection() = default;

  virtual void send(std::string frame) = 0;
  virtual void close() = 0;
  /// The client reads nothing for this time.
  virtual void stall(instant length) = 0;
  /// The client reads `slow_line_rate` for as long as the flood lasts.
  virtual void slow_down() = 0;
  /// The gateway that has the session. Requires that the connection was opened.
  virtual const std::shared_ptr<gateway_host>& home() const = 0;
  /// Returns until when a request has had to wait at a starting gateway that no peer had dialed.
  virtual instant held_until() const { return instant{0}; }
};

/// Returns a running gateway, as a balancer picks it; null if there is none.
std::shared_ptr<gateway_host> pick_gateway(stage&);

std::shared_ptr<connection> open_web_socket(stage&, gateway::visitor, connection::callbacks);
/// Follows the long-poll transport of phoenix.js. The balancer sends each request to any gateway,
/// and repeats a GET whose response was lost.
std::shared_ptr<connection> open_long_poll(stage&, gateway::visitor, connection::callbacks);

} // namespace rollcall::sim::gateways
