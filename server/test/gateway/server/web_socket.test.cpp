// A WebSocket of the gateway over loopback, without a tracker. The client is a bare socket, and
// the event loop runs only when the test says so.
#include "gateway/server/web_socket.hpp"

#include "test/support/catch.hpp"

#include <boost/asio/ip/tcp.hpp>

#include <linux/sockios.h>
#include <memory>
#include <optional>
#include <poll.h>
#include <string>
#include <string_view>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <utility>

using namespace rollcall::gateway;
using boost::asio::ip::tcp;

namespace {

constexpr std::size_t kernel_bytes = 64 * 1024; // of each buffer of the connection
constexpr std::size_t large = 4 * 1024 * 1024;  // far more than both
constexpr int patience_ms = 60'000;             // the machine may be loaded

/// A frame as a client sends it: masked, by a mask of zeros.
std::string frame_of(char opcode, std::string_view payload) {
  std::string out{static_cast<char>(0x80 | opcode)};
  const auto n = payload.size();
  const int bytes = n < 126 ? 0 : n < 65536 ? 2 : 8;
  out += static_cast<char>(0x80 | (bytes == 0 ? n : bytes == 2 ? 126 : 127));
  for (int i = bytes - 1; i >= 0; --i) out += static_cast<char>(n >> (8 * i) & 0xFF);
  out += std::string(4, '\0');
  return out += payload;
}

/// A gateway's end of one connection, and the client's.
class pair_of_ends {
public:
  pair_of_ends() {
    tcp::acceptor door(world_, {boost::asio::ip::address_v4::loopback(), 0});
    client_.open(tcp::v4());
    client_.set_option(tcp::socket::receive_buffer_size(kernel_bytes));
    client_.connect(door.local_endpoint());
    tcp_socket served(core_->io);
    door.accept(served);
    served.set_option(tcp::socket::send_buffer_size(kernel_bytes));
    client_.non_blocking(true);
    http_request request(boost::beast::http::verb::get, "/socket/websocket?vsn=2.0.0", 11);
    request.set(boost::beast::http::field::host, "127.0.0.1");
    request.set(boost::beast::http::field::upgrade, "websocket");
    request.set(boost::beast::http::field::connection, "upgrade");
    request.set(boost::beast::http::field::sec_websocket_key, "dGhlIHNhbXBsZSBub25jZQ==");
    request.set(boost::beast::http::field::sec_websocket_version, "13");
    serve_web_socket(*core_, net_stream(std::move(served), nullptr), std::move(request),
                     {grant::all()}, false);
    settle();
  }

  const counters& count() const { return core_->count; }

  /// Runs the gateway until it has nothing to do.
  void settle() {
    while (core_->io.poll() != 0) {
    }
  }
  /// Sends, and lets the gateway read it.
  void say(std::string_view bytes) {
    while (!bytes.empty()) {
      const auto n = ::send(client_.native_handle(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
      if (n > 0) bytes.remove_prefix(static_cast<std::size_t>(n));
      settle();
    }
    for (int unread = 1; unread != 0; settle()) // until the gateway's kernel has all bytes
      REQUIRE(::ioctl(client_.native_handle(), SIOCOUTQ, &unread) == 0);
  }
  /// Returns the bytes that have come, without running the gateway; nothing at the end of the
  /// connection.
  std::optional<std::string> take(int wait_ms) {
    pollfd x{client_.native_handle(), POLLIN, 0};
    if (::poll(&x, 1, wait_ms) <= 0) return std::string{};
    std::string out(kernel_bytes, '\0');
    const auto n = ::recv(client_.native_handle(), out.data(), out.size(), 0);
    if (n <= 0) return std::nullopt;
    out.resize(static_cast<std::size_t>(n));
    return out;
  }
  /// Ends the gateway, as `server` does after it stopped the loop.
  void end() { core_ = nullptr; }

private:
  static gateway_options options() {
    gateway_options x;
    x.max_message_bytes = x.max_waiting_bytes = 2 * large;
    return x;
  }

  boost::asio::io_context world_;
  tcp::socket client_{world_};
  std::unique_ptr<core> core_ =
      std::make_unique<core>(options(), rollcall::tracker{}, rollcall::cluster_node{});
};

/// A message whose reply is as large as itself.
std::string large_message() {
  return frame_of(1, R"(["1","1",")" + std::string(large, 't') + R"(","x",{}])");
}

} // namespace

TEST_CASE("web socket: the end of a gateway closes a connection on which a pong waits behind a "
          "frame that was sent in part",
          "[gateway]") {
  pair_of_ends x;
  x.say(large_message());
  x.say(frame_of(9, "alive?"));
  REQUIRE(x.count().messages_in == 1);
  REQUIRE(x.count().connections == 1);
  x.end();
  std::size_t came = 0;
  for (;;) {
    const auto bytes = x.take(patience_ms);
    if (!bytes) break; // the gateway's socket is closed
    REQUIRE(!bytes->empty());
    came += bytes->size();
  }
  CHECK(came > 0);
  CHECK(came < large); // so it was sent in part
}

TEST_CASE("web socket: a pong waits for the rest of a frame that was sent in part", "[gateway]") {
  pair_of_ends x;
  x.say(large_message());
  x.say(frame_of(9, "alive?"));
  std::string all;
  while (all.size() < large || !all.ends_with("alive?")) {
    const auto bytes = x.take(1);
    REQUIRE(bytes);
    all += *bytes;
    x.settle();
  }
  const auto pong = std::string_view{all}.substr(all.size() - 8);
  CHECK(pong.substr(0, 2) == "\x8A\x06");
  const auto reply = all.find("\x81\x7F");
  REQUIRE(reply != std::string::npos);
  std::size_t length = 0;
  for (std::size_t i = 2; i < 10; ++i)
    length = length << 8 | static_cast<unsigned char>(all[reply + i]);
  CHECK(reply + 10 + length + 8 == all.size());
  CHECK(x.count().connections == 1);
}

TEST_CASE("web socket: an endless message in empty parts counts against the rate of messages",
          "[gateway]") {
  std::string parts{"\x01\x80\0\0\0\0", 6};
  for (int i = 0; i < 10'000; ++i) parts += std::string{"\0\x80\0\0\0\0", 6};
  pair_of_ends x;
  x.say(parts);
  CHECK(x.count().throttled > 0);
  CHECK(x.count().connections == 1); // it is read later

  // An honest client that sends a large message in pieces of one packet each.
  pair_of_ends honest;
  const std::string piece(1400, ' ');
  parts = frame_of(1, "[");
  parts[0] = 1;
  for (int i = 0; i < 2000; ++i) {
    parts += frame_of(0, piece);
    parts[parts.size() - frame_of(0, piece).size()] = 0;
  }
  honest.say(parts + frame_of(0, R"("1","1","t","x",{}])"));
  CHECK(honest.count().throttled == 0);
  CHECK(honest.count().messages_in == 1);
}
