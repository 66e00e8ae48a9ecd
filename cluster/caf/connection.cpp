#include "cluster/caf/connection.hpp"

#include "base/platform.hpp"
#include "cluster/caf/peer_user.hpp"
#include "cluster/wire/packet.hpp"

#include <cerrno>
#include <netdb.h>
#include <poll.h>
#include <string>
#include <sys/socket.h>
#include <system_error>
#include <unistd.h>
#include <utility>

namespace rollcall::cluster {

// -- texts of the network -----------------------------------------------------

std::string text_of(int error) {
  return std::error_code{error, std::generic_category()}.message();
}

numeric_address numeric(const sockaddr* x, socklen_t size) {
  char host[NI_MAXHOST] = {};
  char port[NI_MAXSERV] = {};
  if (::getnameinfo(x, size, host, sizeof host, port, sizeof port, NI_NUMERICHOST | NI_NUMERICSERV)
      != 0)
    return {};
  return {host, port};
}

numeric_address own_end(int fd) {
  sockaddr_storage x{};
  socklen_t size = sizeof x;
  if (::getsockname(fd, reinterpret_cast<sockaddr*>(&x), &size) != 0) return {};
  return numeric(reinterpret_cast<const sockaddr*>(&x), size);
}

descriptor begin_to_connect(const address& where) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_NUMERICSERV | AI_NUMERICHOST; // never blocks
  addrinfo* found = nullptr;
  if (::getaddrinfo(where.host.c_str(), std::to_string(where.port).c_str(), &hints, &found) != 0)
    return descriptor{};
  const std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)> all{found, &::freeaddrinfo};
  auto fd = platform::open_socket(found->ai_family, found->ai_protocol);
  if (fd && ::connect(fd.get(), found->ai_addr, found->ai_addrlen) != 0 && errno != EINPROGRESS)
    fd.close();
  return fd;
}

// -- state -------------------------------------------------------------------------

std::string connection_state::one_spelling(std::string x) {
  for (auto& c : x)
    if (c >= 'a' && c <= 'f') c = static_cast<char>(c - 'a' + 'A');
  return x;
}

void connection_state::spoke() noexcept {
  const std::lock_guard lock{mutex_};
  spoken_ = true;
}

bool connection_state::has_spoken() const noexcept {
  const std::lock_guard lock{mutex_};
  return spoken_;
}

void connection_state::keep_until_closed(std::shared_ptr<void> token) {
  const std::lock_guard lock{mutex_};
  if (!is_closed_) token_.swap(token);
}

void connection_state::closed() noexcept {
  std::shared_ptr<void> token; // It is destroyed without the lock.
  const std::lock_guard lock{mutex_};
  token.swap(token_);
  fd_ = -1;
  is_closed_ = true;
  closing_.notify_all();
}

bool connection_state::wait_until_closed(std::chrono::steady_clock::time_point end) {
  std::unique_lock lock{mutex_};
  return closing_.wait_until(lock, end, [this] { return is_closed_; });
}

bool connection_state::is_closed() const noexcept {
  const std::lock_guard lock{mutex_};
  return is_closed_;
}

void connection_state::cut() noexcept {
  const std::lock_guard lock{mutex_};
  if (ending_ == ending::none) ending_ = ending::cut;
  if (fd_ >= 0) ::shutdown(fd_, SHUT_RDWR);
}

void connection_state::failed(int error) noexcept {
  const std::lock_guard lock{mutex_};
  if (ending_ != ending::none) return;
  ending_ = ending::failed;
  error_ = error;
}

std::string connection_state::why_ended() const {
  const std::lock_guard lock{mutex_};
  if (ending_ == ending::none) return {};
  if (ending_ == ending::cut) return "this node closed the connection";
  if (error_ != 0 && error_ != ECONNRESET && error_ != EPIPE)
    return "the network has failed: " + text_of(error_);
  return via_.empty() ? "the peer closed the connection"
                      : "the connection through " + printable(via_, 64) + " was closed";
}

bool connection_state::has_unread_bytes() const noexcept {
  const std::lock_guard lock{mutex_};
  char next = 0;
  return fd_ >= 0 && ::recv(fd_, &next, 1, MSG_PEEK | MSG_DONTWAIT) == 1;
}

std::optional<bool> connection_state::path_is_dead(std::chrono::milliseconds timeout) const noexcept {
  const std::lock_guard lock{mutex_};
  if (fd_ < 0) return false;
  return platform::is_path_dead(fd_, timeout);
}

tcp_connection::~tcp_connection() {
  if (fd < 0) return;
  state->closed();
  tls.reset();
  ::close(fd);
}

// -- admission ---------------------------------------------------------------------

admission::admission(int fd, tls_role role, std::shared_ptr<const tls_context> tls,
                     const preamble& ours)
    : connection_(std::make_unique<tcp_connection>()),
      tls_(std::move(tls)),
      ours_(ours),
      dialed_(role == tls_role::client),
      phase_(tls_ != nullptr ? phase::tls : phase::preamble),
      out_(encode(ours)) {
  connection_->fd = fd;
  connection_->state = std::make_shared<connection_state>(fd);
  if (tls_ != nullptr) connection_->tls = std::make_unique<tls_session>(*tls_, fd, role);
  wants_ = static_cast<short>(POLLIN | POLLOUT);
}

admission::state admission::fail(errc code, std::string text) {
  why_ = {code, std::move(text)};
  abandoned_ = false;
  wants_ = 0;
  return state::failed;
}

admission::state admission::advance() {
  if (phase_ == phase::tls) {
    const auto now = step_tls();
    if (now != state::done) return now;
    phase_ = phase::preamble;
  }
  if (phase_ == phase::done) return state::done;
  // Read first: if the peer refuses us, its preamble says why.
  const auto read = read_theirs();
  if (read == state::failed) return read;
  const auto sent = out_.empty() ? state::done : send_ours();
  if (sent == state::failed) {
    // The peer may have sent its reason, and closed, since the last read.
    if (read == state::pending) static_cast<void>(read_theirs());
    return sent;
  }
  if (read == state::done && sent == state::done) {
    phase_ = phase::done;
    return state::done;
  }
  wants_ =
      static_cast<short>((read == state::done ? 0 : POLLIN) | (sent == state::done ? 0 : POLLOUT));
  return state::pending;
}

admission::state admission::step_tls() {
  switch (connection_->tls->handshake()) {
  case tls_session::result::done:
    peer_ = connection_->tls->peer();
    if (peer_ == nullptr)
      return fail(errc::bad_tls, "it presented no certificate: configure one on that node");
    return state::done;
  case tls_session::result::want_read:
    wants_ = POLLIN;
    return state::pending;
  case tls_session::result::want_write:
    wants_ = POLLOUT;
    return state::pending;
  case tls_session::result::failed:
    break;
  }
  return broken();
}

tls_session::result admission::move(bool in, void* data, std::size_t size, std::size_t& moved) {
  if (connection_->tls)
    return in ? connection_->tls->read(data, size, moved)
              : connection_->tls->write(data, size, moved);
  moved = 0;
  const auto n = in ? ::recv(connection_->fd, data, size, 0)
                    : ::send(connection_->fd, data, size, MSG_NOSIGNAL);
  if (n > 0) {
    moved = static_cast<std::size_t>(n);
    return tls_session::result::done;
  }
  const bool again = n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR);
  if (again) return in ? tls_session::result::want_read : tls_session::result::want_write;
  if (n == 0) errno = 0;
  return tls_session::result::failed;
}

admission::state admission::broken() {
  if (const auto& tls = connection_->tls; tls && !tls->is_disconnected())
    return fail(errc::bad_tls, tls->why());
  if (connection_->tls)
    fail(errc::unreachable, "the peer closed the connection during the handshake");
  else if (errno != 0 && errno != ECONNRESET && errno != EPIPE)
    fail(errc::unreachable, text_of(errno));
  else
    fail(errc::unreachable, "it accepts connections, but closes them at once: check that it is a "
                            "rollcall node, and that it accepts more peers");
  abandoned_ = true;
  return state::failed;
}

admission::state admission::send_ours() {
  while (!out_.empty()) {
    std::size_t moved = 0;
    switch (move(false, out_.data(), out_.size(), moved)) {
    case tls_session::result::done:
      out_.erase(0, moved);
      break;
    case tls_session::result::failed:
      return broken();
    default:
      return state::pending;
    }
  }
  return state::done;
}

/// Reads exactly the preamble; the bytes after it belong to CAF.
admission::state admission::read_theirs() {
  while (in_.size() < expected_) {
    char chunk[max_preamble_body];
    std::size_t moved = 0;
    const auto most = expected_ - in_.size();
    switch (move(true, chunk, most, moved)) {
    case tls_session::result::done:
      in_.append(chunk, moved);
      break;
    case tls_session::result::failed:
      return broken();
    default:
      return state::pending;
    }
    if (in_.size() <= preamble_head_size) {
      auto head = read_preamble_head(in_);
      if (head.problem) {
        // The gate has stopped waiting for a ticket and has sent our preamble, so it cannot relay.
        if (!dialed_ && looks_like_ticket(in_) != ticket_sign::no)
          return fail(errc::unreachable, "its relay ticket arrived too late: it will try again");
        has_responded_ = head.is_tls;
        // So that the peer can report the reason on its side.
        static_cast<void>(send_ours());
        return fail(head.problem.code, std::move(head.problem.message));
      }
      if (in_.size() == preamble_head_size) expected_ = preamble_head_size + head.body;
    }
  }
  has_responded_ = true;
  const auto x = decode_preamble(std::string_view{in_}.substr(preamble_head_size));
  if (x.code != errc::none)
    return fail(errc::bad_frame, "its preamble cannot be read: check that it is a rollcall node");
  if (x.value.users_differ && tls_ == nullptr) {
    auto why = user_refusal("a relay reports that the peer runs as another user");
    return fail(why.code, std::move(why.message));
  }
  auto found = compare(ours_, x.value);
  self_ = found.self;
  // So that the peer sees the reason, too, and can report it.
  if (found.self || found.problem) static_cast<void>(send_ours());
  if (found.self) return fail(errc::unreachable, "it is this node itself");
  if (found.problem) return fail(found.problem.code, std::move(found.problem.message));
  if (const auto named = check_name(x.value); named != state::done) return named;
  if (const auto user = check_user(x.value); user != state::done) return user;
  connection_->state->belongs_to(x.value.node, x.value.caf_node, peer_,
                                 dialed_ ? ours_.via : x.value.via, dialed_);
  return state::done;
}

/// Checks that the certificate contains the name of the node.
admission::state admission::check_name(const preamble& theirs) {
  if (peer_ == nullptr || tls_->any_name() || peer_->has_name(theirs.node)) return state::done;
  static_cast<void>(send_ours());
  const auto holds =
      peer_->names().empty() ? "no name" : "\"" + printable(peer_->names().front(), 64) + "\"";
  return fail(errc::bad_tls,
              "its name is \"" + printable(theirs.node, 64) + "\", but its certificate contains "
                  + holds
                  + ": issue a certificate with the node's name (as CN, DNS name or URI "
                    "rollcall:NAME), or allow any name on all nodes (tls-any-name)");
}

/// Checks that the peer runs as our user, if one of the two nodes demands that.
admission::state admission::check_user(const preamble& theirs) {
  // The peer enforces its own demand. We only anticipate its verdict, to report the reason.
  const bool will_reject_us = theirs.own_user_only && ours_.user && theirs.user != ours_.user;
  if (!ours_.own_user_only && !will_reject_us) return state::done;
  auto peer = check_peer_user(connection_->fd, theirs.user);
  if (peer.is_own) return state::done;
  if (!peer.problem) {
    fail(errc::unreachable, "the peer closed the connection during the handshake");
    abandoned_ = true;
    return state::failed;
  }
  static_cast<void>(send_ours()); // So that the peer can report the reason, too.
  return fail(peer.problem.code, std::move(peer.problem.message));
}

std::string admission::waiting_for() const {
  if (phase_ == phase::tls) return "the TLS handshake";
  return "the preamble of a rollcall node";
}

} // namespace rollcall::cluster
