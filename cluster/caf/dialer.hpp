// Connects to other nodes in its own threads, up to the point where CAF takes over.
//
//     dialer out{8};
//     out.ask(address, how, [](dialer::outcome x) { … });   // from another thread
//
// CAF's middleman dials one address after the other and waits for each: one host whose
// firewall drops packets would delay all others by minutes. So the dialer resolves names,
// connects, and performs the handshakes of TLS and preamble. Look-ups have separate
// threads, since a resolver may block for a minute; all other steps have timeouts. Dials through
// go-betweens have separate ones, too: if those do not answer, direct dials go on.
//
// A thread that blocks in the resolver cannot be woken. The threads share the ownership of
// their state, so that `close` need not wait for them.
#pragma once

#include "base/address.hpp"
#include "cluster/caf/connection.hpp"
#include "rollcall/cluster_limits.hpp"

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace rollcall::cluster {

struct dial_how {
  millis connect_timeout = link_timeouts{}.connect;    ///< for the TCP connection
  millis greeting_timeout = link_timeouts{}.handshake; ///< for TLS and preamble, after that
  millis silence_timeout = link_timeouts{}.silence;    ///< for TCP keepalive
  bool loopback_only = true;                        ///< refuse addresses that are not loopback
  std::shared_ptr<const tls_context> tls;           ///< null: plain TCP
  preamble ours;
  /// For a go-between at that address, which joins the connection with another one. What follows is
  /// said to the node at the far end.
  std::string ticket{};
  /// Called at the end of a dial, in its thread, which it may block for a second. A problem ends the
  /// dial.
  std::function<connection_refusal(const std::shared_ptr<connection_state>&)> take_in{};
};

class dialer {
public:
  struct outcome {
    std::shared_ptr<tcp_connection> connection; ///< null: failed
    bool self = false;                          ///< failed: the peer is this node
    rollcall::problem why;                      ///< why it failed
    bool lost_race = false;                     ///< see `connection_refusal`
    bool has_responded = false;                 ///< failed, although a node runs there
    bool is_port_closed = false;                ///< failed, because the host refused it
    bool has_timed_out = false;                 ///< failed, because the handshake took too long
    bool is_own_fault = false;                  ///< failed, for lack of a descriptor or a thread
  };
  using callback = std::function<void(outcome)>;
  struct found_name {
    std::vector<address> addresses; ///< numeric
    std::string why;                ///< why there are no addresses
    bool no_such_name = false;      ///< as opposed to a name server that does not respond
    bool is_own_fault = false;      ///< this process lacks a descriptor or a thread
  };
  using look_up_callback = std::function<void(found_name)>;

  /// Limits of the threads for direct dials, for look-ups, and for dials through go-betweens. Threads
  /// start when needed, and all but one of each kind exit when they are idle.
  dialer(std::size_t threads, std::size_t look_up_threads, std::size_t passage_threads = 1);
  ~dialer();
  dialer(const dialer&) = delete;
  dialer& operator=(const dialer&) = delete;

  /// Calls `done` once, in another thread, unless `close` is called first. If no thread can be
  /// started, calls it at once.
  void ask(address where, std::shared_ptr<const dial_how>, const callback& done);

  /// Resolves the name by the system's resolver, for both address families. Has no
  /// timeout; delays no dial.
  void look_up(address name, const look_up_callback& done);

  /// Cancels all requests. Waits for a running callback only; after it returns, no
  /// callback runs.
  void close();

private:
  struct shared;
  std::shared_ptr<shared> dials_, look_ups_, passages_;
};

/// Looks up the name in the calling thread.
dialer::found_name look_up(const address& name);

/// Dials in the calling thread. The dial is cancelled when `cancel_fd` becomes readable;
/// -1: never.
dialer::outcome dial(const address&, const dial_how&, int cancel_fd = -1);

} // namespace rollcall::cluster
