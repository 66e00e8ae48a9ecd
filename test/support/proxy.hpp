// A TCP proxy in front of every node, which injects faults.
//
// Each node advertises a port of the proxy, so every link passes through it. Rules apply to a
// direction, from node x to node y, whichever of them dialed. Bytes of a stream cannot be
// dropped, so a cut holds them, as TCP would hold and retransmit them. Connections that are
// dialed during a cut get no answer.
//
// Has a thread of its own. Thread-safety: any thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <sys/types.h>
#include <vector>

namespace rollcall::faults {

struct proxy_rule {
  bool hold = false;                  ///< bytes are held
  bool refuse = false;                ///< connections are reset, and new ones too
  std::chrono::milliseconds delay{0}; ///< of all bytes
  int loss = 0;                       ///< per mille of the pieces are held for 200 ms or more
  int corrupt = 0;                    ///< per mille of the pieces get a flipped bit
  bool mute = false;                  ///< new connections are accepted and never answered
  std::int64_t bytes_per_second = 0;  ///< of each connection; 0: no limit
  std::size_t max_packet = 0;         ///< a larger piece is held, with all that follow; 0: no limit
  std::size_t window = 1 << 20;       ///< the proxy stops reading while it holds this many bytes
};

struct proxy_counts {
  std::uint64_t connections = 0, resets = 0, held_dials = 0, flipped = 0, bytes = 0;
};

class proxy {
public:
  /// Sees the bytes of each stream. Connection n has the streams 2n and 2n + 1. It must not call
  /// the proxy.
  using observer = std::function<void(std::size_t stream, std::string_view bytes)>;
  enum class side { both, client, server };

  /// `process_of` returns the current process of node n (0: none). It identifies the dialer by
  /// the process that owns the socket. Without it, every dialer counts as node 0.
  proxy(int nodes, std::function<pid_t(int)> process_of, std::uint64_t seed, observer = {});
  ~proxy();
  proxy(const proxy&) = delete;
  proxy& operator=(const proxy&) = delete;

  const std::string& failure() const noexcept { return failure_; }
  /// Returns the address that the node advertises.
  std::string address(int node) const;
  /// Moves that address to this port (0: any). Returns false if it cannot listen there.
  bool listen(int node, std::uint16_t port);
  void stop_listening(int node);
  /// Sets the address at which the node listens.
  void set_target(int node, std::uint16_t port);

  void set_rule(int from, int to, const proxy_rule&);
  /// Closes the connections that were accepted and never answered.
  void close_mute();
  /// Closes one or both sides of every connection. An open side learns of it when it next sends.
  void close(side);
  /// Resets all connections of this node.
  void reset(int node);
  /// From now on, the open connections of this node swallow all bytes, and also the end of a stream.
  void abandon(int node);
  /// Returns true if a connection between these two nodes passes through the proxy.
  bool joins(int a, int b) const;
  proxy_counts counts() const;

private:
  struct state;
  std::unique_ptr<state> state_;
  std::string failure_;
};

/// Returns the index of the process that owns the TCP socket 127.0.0.1:port connected to
/// 127.0.0.1:to, or -1.
int owner_of_port(std::uint16_t port, std::uint16_t to, const std::vector<pid_t>& processes);

} // namespace rollcall::faults
