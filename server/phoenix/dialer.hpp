// Connects to Erlang nodes in threads of its own, since libei's handshake blocks. There are
// several, so that a node that does not answer does not delay the others.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

namespace rollcall::phoenix {

struct dial_options {
  std::string name; ///< of our node: bridge@127.0.0.1
  std::string cookie;
  std::uint32_t creation = 1;
  bool insecure = false; ///< allow Erlang's unencrypted protocol beyond loopback
};

/// Returns the parts of a name before and after the last '@'. Either is empty if there is none.
struct node_name {
  std::string alive, host;
};
node_name split_node_name(const std::string&);
/// Resolves a host. Returns true if only this machine can reach its address.
bool is_loopback_host(const std::string& host);

class dialer {
public:
  /// Called in a thread of the dialer. `fd`: a connection after the handshake, or -1 with the
  /// reason.
  using on_result = std::function<void(std::string node, int fd, std::string why)>;

  dialer(dial_options, on_result);
  /// Waits for the dials in progress, at most a few seconds.
  ~dialer();

  void dial(std::string node);
  /// Drops the dials that have not started, and ignores later ones. Does not block.
  void stop();

private:
  void run();
  void dial_now(const std::string& node);

  dial_options options_;
  on_result on_result_;
  std::atomic<bool> trims_cookie_{false}; ///< The form of the cookie that was last accepted.
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<std::string> queue_;
  bool ends_ = false;
  std::vector<std::thread> threads_;
};

} // namespace rollcall::phoenix
