// The TCP proxy of the tests. It can delay, throttle, reset and refuse connections, and it records
// their bytes.
//
//     relay to_a{port_of_a, {.delay = 100ms, .texts = {"secret"}}};
//     … connect to to_a.address() …
//     to_a.reset();             // all connections are lost; new ones are accepted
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

/// Returns a free port of 127.0.0.1, a different one with each call.
std::uint16_t free_port();

struct relay_options {
  std::chrono::milliseconds delay{}; ///< in each direction
  std::size_t bytes_per_second = 0;  ///< in each direction of each connection; 0: no limit
  std::vector<std::string> texts{};  ///< what `count` knows
};

class relay {
public:
  explicit relay(std::uint16_t target, relay_options = {});
  ~relay();
  relay(const relay&) = delete;
  relay& operator=(const relay&) = delete;

  /// While the target is 0, connections are closed at once.
  void lead_to(std::uint16_t port) { target_ = port; }
  std::uint16_t port() const noexcept { return port_; }
  std::string address() const { return "127.0.0.1:" + std::to_string(port_); }
  enum class side { both, client, server };
  /// Returns when the connections are closed, so that no later one is affected. If only one side is
  /// closed, the other side learns of it when it next sends.
  void reset(side = side::both);
  /// Closes all connections, and refuses new ones until `heal`.
  void cut() { cut_ = true, reset(); }
  void heal() { cut_ = false; }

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
    bool has_ended = false;
    bool end_is_sent = false;
  };
  struct connection {
    int client, server; ///< -1: closed
    way there{client, server}, back{server, client};
  };

  void run();
  void set_listening(bool);
  void close_side(side);
  void take_one();
  bool receive(way&);
  static bool deliver(way&);
  void note(way&, const std::string&);

  std::atomic<std::uint16_t> target_{0};
  std::uint16_t port_ = 0;
  relay_options options_;
  int listener_ = -1;
  std::list<connection> connections_;
  std::atomic<bool> cut_{false}, reset_{false}, stop_{false};
  std::atomic<side> reset_side_{side::both};
  mutable std::mutex mutex_; ///< guards what follows
  std::vector<std::pair<std::string, std::size_t>> counts_;
  std::size_t bytes_ = 0;
  std::vector<std::string> records_;
  std::thread thread_;
};

} // namespace rollcall::test
