// A connection to an Erlang node after the handshake: packets, ticks, and the queue of output.
//
// Does not use libei, which blocks and allocates the length that a packet claims. Here packets are
// bounded, memory is allocated as bytes are received, and reads and writes do not block.
#pragma once

#include "phoenix/limits.hpp"
#include "phoenix/message.hpp"

#include <chrono>
#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::phoenix {

class link {
public:
  using clock = std::chrono::steady_clock;
  /// Called for a message to a process or to a registered name.
  using on_message = std::function<void(term&&)>;

  /// Takes ownership of the descriptor.
  link(int fd, std::string node);
  ~link();
  link(const link&) = delete;
  link& operator=(const link&) = delete;

  int fd() const noexcept { return fd_; }
  const std::string& node() const noexcept { return node_; }
  bool wants_to_write() const noexcept { return !out_.empty(); }
  /// Returns why the link has failed; empty if it works.
  const std::string& broken() const noexcept { return broken_; }

  void read(const on_message&);
  void write();
  /// Returns when a large message last moved on. Responses wait behind such a message.
  clock::time_point last_transfer() const noexcept { return transferred_; }
  /// Returns the bytes of states that were sent, plus those of the message that is arriving.
  std::size_t transfer_bytes() const noexcept { return state_bytes_ + in_.size(); }
  /// Sends ticks, and fails the link after a minute without progress.
  void tick(clock::time_point now);
  /// `message`: encoded with its version byte; shared by all receivers.
  void send(const erlang_pid& to, std::shared_ptr<const std::string> message);
  void send(const erlang_pid& from, std::string_view to_name,
            std::shared_ptr<const std::string> message, traffic = traffic::control);
  std::size_t unreadable() const noexcept { return unreadable_; }

private:
  void send_packet(std::string head, std::shared_ptr<const std::string> message, traffic);
  void take_packets(const on_message&);
  void take_packet(std::string_view, const on_message&);
  void fail(std::string why);

  int fd_;
  std::string node_;
  std::string broken_;
  std::string in_;
  struct piece {
    std::shared_ptr<const std::string> bytes;
    traffic kind = traffic::control;
    std::size_t sent = 0;
  };
  std::deque<piece> out_;
  std::map<traffic, std::size_t> waiting_; ///< The bytes in `out_`.
  std::optional<clock::time_point> blocked_since_;
  std::size_t unreadable_ = 0, state_bytes_ = 0;
  clock::time_point heard_, sent_, transferred_{};
};

/// Sends what is queued, and discards input until each peer closes. Closing with unread input would
/// reset the connection, and the peer could lose our last messages.
void finish_links(const std::vector<link*>&, link::clock::time_point deadline);

} // namespace rollcall::phoenix
