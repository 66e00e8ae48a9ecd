// The kernels and the wires of a virtual cluster: TCP as Linux has it, as far as a node can tell.
//
// A cut loses no bytes of a connection. The sender retransmits them until the path heals or the
// connection times out. A kernel also works while its process is paused. Ports are unique in the
// whole network, so the host in an address is ignored.
#pragma once

#include "sim/cluster/scheduler.hpp"

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace rollcall::cluster::simulated {

class tcp_network;

/// One end of a connection. It lives at least until it is closed.
class tcp_socket : public std::enable_shared_from_this<tcp_socket> {
public:
  tcp_socket(tcp_network&, process& owner, const host& remote, std::uint64_t number);

  std::uint64_t number() const noexcept { return number_; }
  /// The owner calls the handler soon, and whenever there is new input, new room, or an end.
  void watch(std::function<void()> handler);
  /// See `platform::enable_tcp_keepalive` and `platform::is_path_dead`.
  void enable_keepalive(millis timeout);
  bool is_path_dead(millis timeout) const noexcept;

  std::string_view input() const noexcept { return input_; }
  std::string read(std::size_t most = std::string::npos);
  /// Has a value if nothing will follow `input`: an errno, or 0 for an orderly end.
  std::optional<int> end() const noexcept { return end_; }

  /// Returns how many bytes the buffers of both kernels can still take.
  std::size_t room() const noexcept;
  void write(std::string bytes);
  void end_writing();
  /// Ends both directions, so the owner sees an end, too.
  void shut_down();
  /// Drops the handler. What was written is still sent.
  void close();

private:
  friend class tcp_network;
  struct segment {
    std::string bytes; ///< It is empty for the end of the stream.
    time_point arrives;
  };

  /// Unlike `shared_from_this`, it cannot throw, so destructors may close a socket.
  std::shared_ptr<tcp_socket> share() noexcept { return weak_from_this().lock(); }
  void send(std::string bytes);
  void transmit();
  void retransmit_later();
  void deliver(const segment&);
  void probe(unsigned unanswered);
  void fail(int error);
  void notify();

  tcp_network& network_;
  process& owner_;
  const host& remote_;
  const std::uint64_t number_;
  std::weak_ptr<tcp_socket> peer_;
  std::function<void()> handler_;
  bool is_notified_ = false;

  std::string input_;
  std::optional<int> end_;
  bool is_closed_ = false;
  bool has_failed_ = false;
  bool has_ended_writing_ = false;

  std::deque<segment> unacknowledged_;
  std::size_t unacknowledged_bytes_ = 0;
  bool first_has_arrived_ = false; ///< Only its acknowledgement was lost.
  unsigned losses_ = 0;            ///< How often the first segment was sent in vain.
  time_point last_heard_;
  duration probe_interval_ = std::chrono::seconds{1};
};

using socket_ptr = std::shared_ptr<tcp_socket>;

class tcp_network {
public:
  struct path {
    bool is_cut = false;
    millis delay{0};
  };
  /// Runs in the process. Without a socket, it gets an errno.
  using connect_handler = std::function<void(const socket_ptr&, int error)>;
  using accept_handler = std::function<void(const socket_ptr&)>;

  explicit tcp_network(scheduler& loop) : loop_(loop) {}

  path& between(const host& from, const host& to) { return paths_[{&from, &to}]; }
  void heal() { paths_.clear(); }

  /// Port 0 stands for any. Returns the port, or 0 if it is in use.
  std::uint16_t listen(process&, std::uint16_t port, accept_handler);
  void stop_listening(const process&, std::uint16_t port);
  void connect(process&, std::uint16_t port, millis timeout, connect_handler);
  /// Closes the ports and the sockets of a process that has ended.
  void close_all(const process&);
  /// Closes everything, and lets nothing connect any more.
  void shut_down();

private:
  friend class tcp_socket;
  struct port_entry {
    process* owner = nullptr; ///< The last one, if the port is closed.
    accept_handler accept;
  };
  struct attempt {
    process* from;
    std::uint16_t port;
    time_point deadline;
    connect_handler done;
  };

  void send_syn(const attempt&, duration retry_after);
  void receive_syn(const attempt&, time_point answered_at);
  void finish(const attempt&, time_point, const socket_ptr&, int error);
  socket_ptr open(process& owner, const host& remote);
  bool connects(const host& a, const host& b);
  duration latency(const host& from, const host& to);

  scheduler& loop_;
  bool is_down_ = false;
  std::map<std::pair<const host*, const host*>, path> paths_;
  std::map<std::uint16_t, port_entry> ports_;
  std::map<std::uint64_t, socket_ptr> sockets_;
  std::uint64_t last_socket_ = 0;
};

} // namespace rollcall::cluster::simulated
