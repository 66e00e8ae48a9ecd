// Copies bytes between the virtual sockets of two other nodes, as `passages` does with real ones.
#pragma once

#include "cluster/caf/passages.hpp"
#include "sim/cluster/tcp.hpp"

#include <array>
#include <map>
#include <memory>
#include <string>
#include <string_view>

namespace rollcall::cluster::simulated {

class virtual_relay : public std::enable_shared_from_this<virtual_relay> {
public:
  virtual_relay(tcp_network&, process&, const passage_limits&, passages::summon);

  passages::opened open(const mesh::open_passage&);
  /// Takes over a socket that has presented this ticket. Returns false if the ticket is invalid.
  bool enter(const socket_ptr&, std::string_view secret);
  /// Closes the connections that have that node at either end.
  void end_of(const std::string& node);
  void close();
  passage_counts counts() const noexcept { return counts_; }

private:
  struct pair {
    mesh::relay_ticket ticket;
    std::array<socket_ptr, 2> ends; ///< The asker's, and the far end's once it has connected.
    time_point until;               ///< It is closed then, unless something happens.
  };

  std::string new_secret() const;
  void add_far_end(std::uint64_t number, const socket_ptr&);
  void copy(std::uint64_t number);
  void close_when_due(std::uint64_t number);
  void close(std::uint64_t number);

  tcp_network& network_;
  process& home_;
  passage_limits limits_;
  passages::summon summon_;
  mesh::relay_tickets tickets_;
  std::map<std::uint64_t, pair> pairs_; ///< The key is the number of the asker's socket.
  passage_counts counts_;
};

} // namespace rollcall::cluster::simulated
