// A malicious member: implements the protocol of a node, including that of CAF, and sends arbitrary
// bytes. Over TCP or TLS.
//
//     member evil{a.address(), {.name = "evil"}};
//     evil.greet();                        // preamble and CAF's handshake
//     evil.join();                         // hello and welcome: it has a link
//     evil.say(pack(packet_kind::bye));    // to the endpoint
//     evil.send(bytes);                    // arbitrary bytes
//     evil.serve(1s);                      // answers pings for that time
//
// Supports the messages of CAF 0.17 only: see `speaks_our_caf`.
#pragma once

#include "cluster/wire/frame.hpp"
#include "rollcall/presence.hpp"

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::test {

class member {
public:
  struct identity {
    std::string name = "evil";
    incarnation life{1'000'000, 1};
    std::string hello_name{}; ///< empty: `name`
    std::string certificate{}, key{}, ca{};
    std::string caf_node{};          ///< empty: a unique one
    std::string address{};           ///< advertised
    std::vector<std::string> pods{}; ///< addresses of members in its hello
    bool small_buffer = false;       ///< a small receive buffer
  };
  /// Data received from the node.
  struct other_end {
    std::string caf;      ///< release
    std::string caf_node; ///< as text
    std::string name;
    incarnation life;
    std::string node_id; ///< bytes, in CAF's handshake
    std::uint64_t endpoint = 0;
  };

  member(const std::string& address, identity);
  ~member();
  member(const member&) = delete;
  member& operator=(const member&) = delete;

  bool connected() const noexcept { return fd_ >= 0; }
  /// Exchanges the preambles. Later bytes go to CAF.
  bool preamble();
  /// Exchanges the preambles and the handshake of CAF 0.17. Reads nothing of another CAF.
  bool greet();
  bool join();
  bool speaks_our_caf() const { return there_.caf == "0.17"; }

  /// Sends a packet to the endpoint, from an actor of this member.
  bool say(std::string_view packet, std::uint64_t actor = 1);
  /// Sends a frame for shard 0 of tracker "lobby".
  bool gossip(const cluster::frame&);
  bool send(std::string_view bytes);
  /// Returns the hello that `join` sends.
  std::string hello() const;

  /// Reads, and answers pings, for that time or until the other end closes.
  void serve(std::chrono::milliseconds);
  bool is_closed(std::chrono::milliseconds within);
  /// Returns the packets received since the last call.
  std::vector<std::string> take_packets();

  const other_end& there() const noexcept { return there_; }
  const identity& self() const noexcept { return self_; }
  const std::string& own_node_id() const noexcept { return own_node_id_; }
  replica_id replica() const { return {self_.name, self_.life}; }

private:
  struct tls_state;
  /// Waits at most that long. Returns nothing on a timeout or after the end.
  std::string receive(std::chrono::milliseconds);
  bool read_until(std::size_t, std::chrono::milliseconds);
  void take_messages();

  identity self_;
  std::string own_node_text_, own_node_id_;
  int fd_ = -1;
  bool closed_ = false;
  std::unique_ptr<tls_state> tls_;
  std::string in_;
  other_end there_;
  std::vector<std::string> packets_;
};

} // namespace rollcall::test
