// One TCP connection, from its first byte until CAF takes it over.
//
//     admission a{fd, role, tls, own_preamble};
//     while (a.advance() == admission::state::pending) wait_until(fd, a.wants());
//     give_to_caf(a.take());
//
// An admission performs the TLS handshake and exchanges preambles (preamble.hpp), without
// blocking. A connection that fails here never reaches CAF.
//
// Thread-safety: an admission has none; connection_state may be used by any thread.
#pragma once

#include "base/address.hpp"
#include "base/descriptor.hpp"
#include "cluster/caf/tls.hpp"
#include "cluster/wire/preamble.hpp"

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <sys/socket.h>
#include <utility>

namespace rollcall::cluster {

/// The text of an errno.
std::string text_of(int error);

struct numeric_address {
  std::string ip, port; ///< empty: unknown
};
numeric_address numeric(const sockaddr*, socklen_t size);
/// Returns the address that the socket is bound to.
numeric_address own_end(int fd);
/// Begins to connect to a numeric address. The socket can be written when it is connected, or when that
/// has failed. Returns nothing if it is impossible.
descriptor begin_to_connect(const address&);

/// Shared state of a socket that CAF owns: who the peer is, whether it has sent anything of
/// CAF's protocol yet; and a way to cut the connection.
class connection_state {
public:
  explicit connection_state(int fd) noexcept : fd_(fd), is_closed_(fd < 0) {}
  virtual ~connection_state() = default;

  void spoke() noexcept; ///< the peer has sent a message of CAF's protocol
  bool has_spoken() const noexcept;
  void closed() noexcept; ///< the descriptor is closed and may be reused
  /// Reading or writing has failed with that errno; 0: the peer has closed the connection.
  void failed(int error) noexcept;
  /// Says why the connection has ended, for people; empty if it has not.
  std::string why_ended() const;
  bool is_closed() const noexcept;
  /// Waits until CAF has closed the connection, and has forgotten its route. Returns false if that
  /// takes longer.
  bool wait_until_closed(std::chrono::steady_clock::time_point);
  void keep_until_closed(std::shared_ptr<void> token);
  /// Shuts down both directions. CAF then sees the connection as closed.
  virtual void cut() noexcept;

  /// Sets the peer. Call it once, before any other thread sees the state. `node`: the name
  /// that it greeted with; with TLS, its certificate contains the name. `caf_node`: the id
  /// that CAF uses for its process. `certificate`: null without TLS. `via`: the node that passes on
  /// the connection; empty: none does. `dialed`: by us.
  void belongs_to(std::string node, const std::string& caf_node,
                  std::shared_ptr<const tls_peer> certificate, std::string via, bool dialed) {
    node_ = std::move(node);
    caf_node_ = one_spelling(caf_node);
    certificate_ = std::move(certificate);
    via_ = std::move(via);
    dialed_ = dialed;
  }
  /// Returns a CAF node id with its hexadecimal digits in one case.
  static std::string one_spelling(std::string caf_node);
  const std::string& node() const noexcept { return node_; }
  const std::string& caf_node() const noexcept { return caf_node_; }
  const std::shared_ptr<const tls_peer>& certificate() const noexcept { return certificate_; }
  const std::string& via() const noexcept { return via_; }
  bool dialed() const noexcept { return dialed_; }
  std::chrono::steady_clock::time_point since() const noexcept { return since_; }
  /// See `platform::is_path_dead`. False if the connection is closed.
  virtual std::optional<bool> path_is_dead(std::chrono::milliseconds timeout) const noexcept;
  /// Returns true if bytes of the peer wait in the socket.
  bool has_unread_bytes() const noexcept;

protected:
  /// For a connection without a socket.
  explicit connection_state(std::chrono::steady_clock::time_point since) noexcept : since_(since) {}

private:
  const std::chrono::steady_clock::time_point since_ = std::chrono::steady_clock::now();
  mutable std::mutex mutex_;
  std::condition_variable closing_;
  std::shared_ptr<void> token_;
  int fd_ = -1;
  bool is_closed_ = false;
  enum class ending : std::uint8_t { none, cut, failed } ending_ = ending::none;
  int error_ = 0; ///< if it has failed
  bool spoken_ = false;
  std::string node_;
  std::string caf_node_;
  std::shared_ptr<const tls_peer> certificate_;
  std::string via_;
  bool dialed_ = false;
};

/// Why a connection is not taken into use. It is empty if the connection is.
struct connection_refusal : problem {
  bool lost_race = false; ///< The only reason is that the peer has a better connection.
};

/// An admitted connection. The destructor closes the socket unless it was taken.
struct tcp_connection {
  int fd = -1;
  std::unique_ptr<tls_session> tls; ///< null: plain TCP
  std::shared_ptr<connection_state> state;

  tcp_connection() = default;
  tcp_connection(tcp_connection&&) = delete;
  ~tcp_connection();
};

class admission {
public:
  enum class state : std::uint8_t { pending, done, failed };

  /// Takes over the socket. Requires a non-blocking socket. `tls`: null for plain TCP.
  admission(int fd, tls_role, std::shared_ptr<const tls_context> tls, const preamble& ours);

  state advance();
  short wants() const noexcept { return wants_; } ///< for poll(2)
  int fd() const noexcept { return connection_->fd; }

  const problem& why() const noexcept { return why_; } ///< if `failed`
  bool self() const noexcept { return self_; }         ///< if `failed`: the peer is this node
  /// If `failed`: the connection ended, and neither side had rejected the other.
  bool is_abandoned() const noexcept { return abandoned_; }
  /// Returns true if the other end has sent a preamble, or has asked for TLS.
  bool has_responded() const noexcept { return has_responded_; }
  /// Returns what the admission waits for, for the text of a timeout.
  std::string waiting_for() const;
  std::unique_ptr<tcp_connection> take() noexcept { return std::move(connection_); }

private:
  enum class phase : std::uint8_t { tls, preamble, done };

  state fail(errc, std::string);
  state step_tls();
  state check_name(const preamble& theirs);
  state check_user(const preamble& theirs);
  state broken();
  state send_ours();
  state read_theirs();
  tls_session::result move(bool in, void* data, std::size_t size, std::size_t& moved);

  std::unique_ptr<tcp_connection> connection_;
  std::shared_ptr<const tls_context> tls_;
  std::shared_ptr<const tls_peer> peer_;
  const preamble ours_;
  const bool dialed_;
  phase phase_;
  std::string out_;
  std::string in_;
  std::size_t expected_ = preamble_head_size;
  short wants_ = 0;
  problem why_;
  bool self_ = false;
  bool abandoned_ = false;
  bool has_responded_ = false;
};

} // namespace rollcall::cluster
