// A TCP connection with or without TLS, as one type, so that the code above is compiled once.
#pragma once

#include "gateway/net/event_loop.hpp"
#include "gateway/net/tls_writer.hpp"

#include <boost/asio/buffer.hpp>
#include <boost/asio/ssl/stream.hpp>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstddef>
#include <memory>
#include <netinet/tcp.h>
#include <optional>
#include <span>
#include <string_view>
#include <sys/socket.h>
#include <utility>

namespace rollcall::gateway {

namespace asio = boost::asio;
namespace beast = boost::beast;

/// What runs after a read or a write. Of one type, so that Asio and Beast compile each way through
/// `net_stream` once, and not for each operation above it.
class io_done {
public:
  template <class Handler>
  explicit io_done(Handler x) : run_(std::make_unique<of<Handler>>(std::move(x))) {}
  void operator()(boost::system::error_code error, std::size_t n) {
    const auto run = std::move(run_); // freed at the end: it may own what this is a part of
    run->call(error, n);
  }

private:
  struct any {
    any() = default;
    any(const any&) = delete;
    any& operator=(const any&) = delete;
    virtual ~any() = default;
    virtual void call(boost::system::error_code, std::size_t) = 0;
  };
  template <class Handler>
  struct of final : any {
    explicit of(Handler x) : handler(std::move(x)) {}
    void call(boost::system::error_code error, std::size_t n) override { handler(error, n); }
    Handler handler;
  };

  std::unique_ptr<any> run_;
};

class net_stream {
public:
  using executor_type = event_loop;

  net_stream(tcp_socket socket, asio::ssl::context* tls)
      : tcp_(std::make_unique<tcp_socket>(std::move(socket))), descriptor_(tcp_->native_handle()) {
    if (tls != nullptr) tls_ = std::make_unique<asio::ssl::stream<tcp_socket&>>(*tcp_, *tls);
  }

  /// False after it was moved from.
  explicit operator bool() const noexcept { return tcp_ != nullptr; }
  executor_type get_executor() noexcept { return tcp_->get_executor(); }
  tcp_socket& tcp() noexcept { return *tcp_; }
  bool encrypted() const noexcept { return tls_ != nullptr; }
  /// Requires an encrypted connection.
  asio::ssl::stream<tcp_socket&>& tls() noexcept { return *tls_; }

  template <class Buffers, class Token>
  auto async_read_some(const Buffers& to, Token&& token) {
    return asio::async_initiate<Token, void(boost::system::error_code, std::size_t)>(
        [this, to = first_of<asio::mutable_buffer, 1>(to)[0]](auto handler) {
          // `this->`: otherwise clang 14 calls the capture unused
          this->run([&](auto& stream) { stream.async_read_some(to, io_done{std::move(handler)}); });
        },
        token);
  }

  template <class Buffers, class Token>
  auto async_write_some(const Buffers& from, Token&& token) {
    return asio::async_initiate<Token, void(boost::system::error_code, std::size_t)>(
        [this, from = first_of<asio::const_buffer, 8>(from)](auto handler) {
          this->run([&](auto& stream) { stream.async_write_some(from, io_done{std::move(handler)}); });
        },
        token);
  }

  static constexpr std::size_t max_pieces = 64;
  /// From now on only `send_now` writes. Requires that no write is running.
  void write_directly() {
    if (!tls_) return;
    tls_writer_ = std::make_unique<tls_writer>(tls_->native_handle());
    boost::system::error_code ignored; // a closed socket does not block either
    tcp_->non_blocking(true, ignored);
  }
  /// Reads what has arrived, and returns how many bytes that is; nothing if the connection has
  /// ended. Requires `write_directly`, and that no read is running.
  std::optional<std::size_t> receive_now(std::span<char> to) {
    if (!tls_) {
      const auto n = ::recv(descriptor_, to.data(), to.size(), MSG_DONTWAIT);
      if (n > 0) return static_cast<std::size_t>(n);
      return n < 0 && (errno == EAGAIN || errno == EINTR) ? std::optional<std::size_t>{0} : std::nullopt;
    }
    boost::system::error_code error;
    std::size_t n = 0;
    while (!error && n < to.size()) // one record at a time
      n += tls_->read_some(asio::buffer(to.data() + n, to.size() - n), error);
    return n != 0 || error == asio::error::would_block ? std::optional{n} : std::nullopt;
  }
  /// Sends as much as the kernel takes at once, and returns how many bytes that is; nothing if the
  /// connection is broken. Requires `write_directly`.
  std::optional<std::size_t> send_now(std::span<const std::string_view> pieces) {
    if (!tls_) return send_to_kernel(pieces);
    return tls_writer_->write(pieces, [this](std::string_view x) { return send_to_kernel({&x, 1}); });
  }
  /// Returns true if `send_now` has taken bytes that the kernel has not. Call it again for them.
  bool has_unsent() const noexcept { return tls_writer_ && tls_writer_->has_unsent(); }
  /// Keeps the kernel from holding megabytes for a slow client, where they would grow old unseen.
  void limit_unsent_bytes() noexcept {
#ifdef TCP_NOTSENT_LOWAT
    const int bytes = 128 * 1024;
    ::setsockopt(descriptor_, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes, sizeof bytes);
#endif
  }

  /// Tells a TLS client that nothing was cut off. Waits neither for room in the kernel nor for a reply.
  void send_close_notify() noexcept try {
    if (!tls_ || descriptor_ < 0 || SSL_is_init_finished(tls_->native_handle()) == 0) return;
    if (!tls_writer_) write_directly();
    tls_writer_->write_close_notify([this](std::string_view x) { send_to_kernel({&x, 1}); });
  } catch (const std::bad_alloc&) { // The connection is closed without it.
  }
  /// The client gets the end of the stream after what was written.
  void end_of_writing() noexcept {
    send_close_notify();
    boost::system::error_code ignored;
    tcp_->shutdown(asio::ip::tcp::socket::shutdown_send, ignored);
  }
  /// Reads get what has arrived, and then the end of the stream.
  void end_of_reading() noexcept {
    boost::system::error_code ignored;
    tcp_->shutdown(asio::ip::tcp::socket::shutdown_receive, ignored);
  }
  /// Sends what was written, then closes both directions.
  void close() noexcept {
    end_of_writing();
    cut();
  }
  /// Closes both directions at once.
  void cut() noexcept {
    descriptor_ = -1;
    boost::system::error_code ignored;
    tcp_->close(ignored);
  }

private:
  std::optional<std::size_t> send_to_kernel(std::span<const std::string_view> pieces) noexcept {
    std::array<iovec, max_pieces> all; // NOLINT(*-member-init): only the used ones are set
    const auto count = std::min(pieces.size(), all.size());
    for (std::size_t i = 0; i < count; ++i)
      all[i] = {const_cast<char*>(pieces[i].data()), pieces[i].size()};
    msghdr message{};
    message.msg_iov = all.data();
    message.msg_iovlen = static_cast<decltype(message.msg_iovlen)>(count);
    constexpr int flags = MSG_NOSIGNAL | MSG_DONTWAIT;
    const auto sent = count == 1 ? ::send(descriptor_, all[0].iov_base, all[0].iov_len, flags)
                                 : ::sendmsg(descriptor_, &message, flags);
    if (sent >= 0) return static_cast<std::size_t>(sent);
    if (errno == EAGAIN || errno == EINTR || errno == ENOBUFS) return 0;
    return std::nullopt;
  }
  /// Returns the first buffers that are not empty: some of it is enough for `_some`.
  template <class Buffer, std::size_t Most, class Buffers>
  static std::array<Buffer, Most> first_of(const Buffers& all) {
    std::array<Buffer, Most> result{};
    std::size_t n = 0;
    for (auto at = asio::buffer_sequence_begin(all);
         n < Most && at != asio::buffer_sequence_end(all); ++at)
      if (const Buffer x{*at}; x.size() != 0) result[n++] = x;
    return result;
  }
  template <class Operation>
  void run(Operation f) {
    if (tls_)
      f(*tls_);
    else
      f(*tcp_);
  }

  std::unique_ptr<tcp_socket> tcp_; // has a stable address: tls_ refers to it
  std::unique_ptr<asio::ssl::stream<tcp_socket&>> tls_;
  std::unique_ptr<tls_writer> tls_writer_;
  int descriptor_ = -1; ///< of `tcp_`: a thousand listeners are sent a change one after the other,
                        ///< and what it takes to find each socket is in no cache
};

} // namespace rollcall::gateway
