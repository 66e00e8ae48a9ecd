// The proxy of server/faults, in front of one port. It can delay, throttle, reset and refuse
// connections, and it records their bytes.
//
//     relay to_a{port_of_a, {.delay = 100ms, .texts = {"secret"}}};
//     … connect to to_a.address() …
//     to_a.reset();             // all connections are lost; new ones are accepted
//     to_a.count("secret");     // how often it has travelled, in both directions
//
// Thread-safety: any thread.
#pragma once

#include "test/support/proxy.hpp"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

namespace rollcall::test {

/// Returns a free port of 127.0.0.1, a different one with each call.
std::uint16_t free_port();

struct relay_options {
  std::chrono::milliseconds delay{}; ///< in each direction
  std::size_t bytes_per_second = 0;  ///< in each direction of each connection; 0: no limit
  std::vector<std::string> texts{};  ///< what `count` knows
};

class relay {
public:
  explicit relay(std::uint16_t target, const relay_options& = {});

  /// While the target is 0, connections are closed at once.
  void lead_to(std::uint16_t port) { proxy_.set_target(server, port); }
  std::uint16_t port() const noexcept { return port_; }
  std::string address() const { return "127.0.0.1:" + std::to_string(port_); }
  using side = faults::proxy::side;
  /// Returns when the connections are closed, so that no later one is affected. If only one side is
  /// closed, the other side learns of it when it next sends.
  void reset(side which = side::both) { proxy_.close(which); }
  /// Closes all connections, and refuses new ones until `heal`.
  void cut() { proxy_.stop_listening(server), reset(); }
  void heal();

  std::size_t count(const std::string& text) const;
  std::size_t bytes() const { return proxy_.counts().bytes; } ///< in both directions
  /// The first bytes in each direction of each connection, at most a megabyte of each.
  std::vector<std::string> record() const;

private:
  static constexpr int client = 0, server = 1;

  void note(std::size_t stream, std::string_view chunk);

  const std::uint16_t port_ = free_port();
  mutable std::mutex mutex_; ///< guards the counts and the records
  std::vector<std::pair<std::string, std::size_t>> counts_;
  std::vector<std::string> records_, tails_; ///< The first and the last bytes of each stream.
  faults::proxy proxy_;
};

} // namespace rollcall::test
