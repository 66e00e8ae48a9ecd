#include "gateway/server/web_socket.hpp"

#include "gateway/transport/socket_state.hpp"

#include <boost/asio/write.hpp>

#include <array>
#include <openssl/evp.h>
#include <span>
#include <utility>

namespace rollcall::gateway {

using boost::system::error_code;

namespace {

/// Returns the answer to an upgrade (RFC 6455, 4.2.2).
std::string accepted(const http_request& request, bool with_protocol) {
  const auto key = request[beast::http::field::sec_websocket_key];
  const auto text = std::string(key) + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
  std::array<unsigned char, EVP_MAX_MD_SIZE> hash{};
  unsigned size = 0;
  EVP_Digest(text.data(), text.size(), hash.data(), &size, EVP_sha1(), nullptr);
  std::array<unsigned char, 2 * EVP_MAX_MD_SIZE> proof{};
  EVP_EncodeBlock(proof.data(), hash.data(), static_cast<int>(size));
  return "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
         "Sec-WebSocket-Accept: "
         + std::string(reinterpret_cast<const char*>(proof.data())) + "\r\n"
         + (with_protocol ? "Sec-WebSocket-Protocol: phoenix\r\n" : "") + "\r\n";
}

} // namespace

class web_socket final : public socket_state, public std::enable_shared_from_this<web_socket> {
public:
  static_assert(max_pieces <= net_stream::max_pieces);

  web_socket(core& c, net_stream stream, visitor who)
      : socket_state(c, c.load, c.slow, *c.sessions, std::move(who)),
        core_(c),
        stream_(std::move(stream)) {
    ++core_.count.connections;
    core_.sockets.insert(this);
  }
  ~web_socket() override {
    core_.sockets.erase(this);
    --core_.count.connections;
  }

  void start(const http_request& request, bool with_protocol) {
    stream_.limit_unsent_bytes();
    const auto text = std::make_shared<const std::string>(accepted(request, with_protocol));
    asio::async_write(stream_, asio::buffer(*text),
                      [self = shared_from_this(), text](error_code error, std::size_t) {
                        if (error) return self->abort();
                        self->stream_.write_directly();
                        self->on_open();
                      });
  }

private:
  void start_read(std::span<char> to) override {
    stream_.async_read_some(asio::buffer(to.data(), to.size()),
                            [self = shared_from_this()](error_code error, std::size_t n) {
                              error ? self->abort() : self->on_read(n);
                            });
  }
  std::optional<std::size_t> receive_now(std::span<char> to) override {
    return stream_.receive_now(to);
  }
  std::optional<std::size_t> send_now(std::span<const std::string_view> pieces) override {
    return stream_.send_now(pieces);
  }
  bool has_unsent() const noexcept override { return stream_.has_unsent(); }
  void await_writable() override {
    stream_.tcp().async_wait(tcp_socket::wait_write, [self = shared_from_this()](error_code error) {
      error ? self->abort() : self->on_writable();
    });
  }
  void wait(millis time) override {
    auto pause = std::make_shared<loop_timer>(core_.io, time);
    pause->async_wait([self = shared_from_this(), pause](error_code) { self->on_waited(); });
  }
  void request_read_turn(const traffic_meter& traffic, instant now) override {
    core_.scheduler.request_read(shared_from_this(), traffic, now);
  }
  void request_write_turn(const traffic_meter& traffic, instant now) override {
    core_.scheduler.request_write(shared_from_this(), traffic, now);
  }
  void end_writing() override { stream_.end_of_writing(); }
  void cut() override {
    stream_.send_close_notify();
    stream_.cut();
  }

  core& core_;
  net_stream stream_;
};

void serve_web_socket(core& c, net_stream stream, http_request request, visitor who,
                      bool with_protocol) {
  std::make_shared<web_socket>(c, std::move(stream), std::move(who))->start(request, with_protocol);
}

void check_web_sockets(core& c) {
  const auto now = process_clock::now();
  for (auto* x : c.sockets) x->check(now);
}

void cut_web_sockets(core& c) {
  for (auto* x : c.sockets) x->abort();
}

} // namespace rollcall::gateway
