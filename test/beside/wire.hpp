// A TCP connection's way through the network, for tests on loopback: with a delay in each
// direction, cut at will, and with a record of the bytes.
//
//     wire to_a(100ms, {"secret"});
//     to_a.lead_to(port_of_a);
//     … connect to to_a.port() …
//     to_a.cut();               // all connections are lost; new ones are accepted
//     to_a.count("secret");     // how often it has travelled, in both directions
//
// Thread-safety: any thread.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

namespace rollcall::test {

class wire {
public:
  /// `texts`: what `count` knows.
  explicit wire(std::chrono::milliseconds delay = {}, std::vector<std::string> texts = {});
  ~wire();
  wire(const wire&) = delete;
  wire& operator=(const wire&) = delete;

  /// Before this, connections are closed at once.
  void lead_to(std::uint16_t port) { target_ = port; }
  std::uint16_t port() const noexcept { return port_; }
  std::string address() const { return "127.0.0.1:" + std::to_string(port_); }
  /// Returns when the connections are closed, so that no later one is affected.
  void cut();

  std::size_t count(const std::string& text) const;
  std::size_t bytes() const; ///< in both directions
  /// The first bytes in each direction of each connection, at most a megabyte of each.
  std::vector<std::string> record() const;

private:
  using clock = std::chrono::steady_clock;

  /// One direction of a connection.
  struct way {
    int from, to;
    std::deque<std::pair<clock::time_point, std::string>> chunks{}; ///< and when each is due
    std::size_t waiting = 0;                                        ///< bytes in them
    std::string end{};                                              ///< of what has passed
    std::size_t record = 0;                                         ///< its number
  };
  struct connection {
    int client, server;
    way there{client, server}, back{server, client};
  };

  void run();
  void take_one();
  bool receive(way&);
  static bool deliver(way&);
  void note(way&, const std::string&);

  std::atomic<std::uint16_t> target_{0};
  std::uint16_t port_ = 0;
  std::chrono::milliseconds delay_;
  int listener_;
  std::list<connection> connections_;
  std::atomic<bool> cut_{false}, stop_{false};
  mutable std::mutex mutex_; ///< guards what follows
  std::vector<std::pair<std::string, std::size_t>> counts_;
  std::size_t bytes_ = 0;
  std::vector<std::string> records_;
  std::thread thread_;
};

} // namespace rollcall::test
