// A TCP relay in front of a node, which can drop all connections and refuse new ones for some time.
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

namespace rollcall::test {

/// Returns a free port of 127.0.0.1, a different one with each call.
std::uint16_t free_port();

/// Relays connections from its own port to another one. Has a thread of its own.
class relay {
public:
  explicit relay(std::uint16_t target);
  ~relay();
  relay(const relay&) = delete;
  relay& operator=(const relay&) = delete;

  std::string address() const { return "127.0.0.1:" + std::to_string(port_); }
  /// Closes all connections, and refuses new ones until `heal`.
  void cut() { cut_ = true; }
  void heal() { cut_ = false; }
  enum class side { both, client, server };
  /// Ends the open connections on that side. The other side learns of it when it next sends.
  void reset(side);

private:
  void run();
  void take_one();
  void close_all();

  std::uint16_t target_, port_;
  int listener_ = -1;
  std::vector<std::pair<int, int>> pairs_; ///< both ends
  std::atomic<bool> cut_{false}, stop_{false};
  std::mutex mutex_;
  std::thread thread_;
};

} // namespace rollcall::test
