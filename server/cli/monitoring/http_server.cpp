#include "cli/monitoring/http_server.hpp"

#include "base/address.hpp"
#include "gateway/basics/url.hpp"
#include "gateway/net/event_loop.hpp"

#include <boost/asio/generic/stream_protocol.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/local/stream_protocol.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/thread_pool.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/http/empty_body.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/read.hpp>
#include <boost/beast/http/string_body.hpp>
#include <boost/beast/http/write.hpp>
#include <fmt/format.h>

#include <array>
#include <chrono>
#include <cstddef>
#include <fcntl.h>
#include <random>
#include <sys/socket.h>
#include <thread>
#include <unistd.h>

namespace rollcall::tool {

namespace asio = boost::asio;
namespace beast = boost::beast;
namespace http = beast::http;
using asio::ip::tcp;
using boost::system::error_code;

namespace {

using any_protocol = asio::generic::stream_protocol;
using any_socket = asio::basic_stream_socket<any_protocol, gateway::event_loop>;
using any_stream = beast::basic_stream<any_protocol, gateway::event_loop>;

constexpr std::size_t most_connections = 64; ///< of each listener; more wait in the backlog
constexpr auto time_limit = std::chrono::seconds{5};
constexpr auto client_patience = std::chrono::seconds{10};

/// Descriptors that are kept free for this server. Others of the process may be used up by clients.
class spare_descriptors {
public:
  spare_descriptors() { refill(); }
  ~spare_descriptors() { release(); }
  spare_descriptors(const spare_descriptors&) = delete;
  spare_descriptors& operator=(const spare_descriptors&) = delete;

  void refill() {
    for (auto& fd : kept_)
      if (fd < 0) fd = ::open("/dev/null", O_RDONLY | O_CLOEXEC);
  }
  void release() {
    for (auto& fd : kept_)
      if (fd >= 0) ::close(std::exchange(fd, -1));
  }

private:
  std::array<int, 8> kept_{-1, -1, -1, -1, -1, -1, -1, -1};
};

/// Asio opens its sockets without this flag.
void close_on_exec(int fd) noexcept { ::fcntl(fd, F_SETFD, FD_CLOEXEC); }

/// Returns the user of the process at the other end of a Unix socket.
std::optional<uid_t> peer_user(any_socket& socket) {
  ucred peer{};
  socklen_t size = sizeof peer;
  if (::getsockopt(socket.native_handle(), SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0) return {};
  return peer.uid;
}

bool may_ask(uid_t client, uid_t server) { return client == server || client == 0; }

/// The name says who must own the socket, because anybody can take it once its server has gone.
std::string socket_prefix(uid_t server) { return fmt::format("rollcall/{}/", server); }

any_protocol::endpoint abstract_endpoint(const std::string& name) {
  return asio::local::stream_protocol::endpoint{'\0' + name};
}

struct listener {
  listener(asio::io_context& io, bool local) : acceptor(io), pause(io), is_unix(local) {}

  error_code listen(const any_protocol::endpoint& at) {
    error_code error;
    acceptor.open(at.protocol(), error);
    if (!error) close_on_exec(acceptor.native_handle());
    if (!error) acceptor.set_option(asio::socket_base::reuse_address(true), error);
    if (!error) acceptor.bind(at, error);
    if (!error) acceptor.listen(128, error);
    return error;
  }

  asio::basic_socket_acceptor<any_protocol, gateway::event_loop> acceptor;
  gateway::real_timer pause;
  const bool is_unix;
  std::size_t open = 0;
  bool waits = false; ///< for a connection to end
};

struct beast_server final : http_server {
  // Connections end with `io` at the latest, and use what stands above it.
  answers to;
  spare_descriptors spare;
  std::string bound, name;
  bool stopping = false;
  asio::io_context io{1};
  asio::thread_pool slow{1};
  listener port{io, false}, local{io, true};
  std::thread thread;

  class connection;

  ~beast_server() override {
    if (!thread.joinable()) return;
    slow.stop();
    slow.join(); // an answer under way
    io.stop();
    thread.join();
    stopping = true;
  }

  const std::string& address() const noexcept override { return bound; }

  std::string listen(const std::string& text) {
    const auto where = parse_address(text, port_zero::allowed);
    if (!where) return where.error().message;
    error_code error;
    tcp::resolver resolver(io);
    const auto found =
        resolver.resolve(where->host, std::to_string(where->port), tcp::resolver::passive, error);
    if (!error) error = port.listen(found.begin()->endpoint());
    if (error) return error.message() + ": choose another address or port";
    tcp::endpoint real;
    auto size = static_cast<socklen_t>(real.capacity());
    ::getsockname(port.acceptor.native_handle(), real.data(), &size);
    bound = to_string(rollcall::address{real.address().to_string(), real.port()});
    std::random_device random;
    name = socket_prefix(::geteuid()) + fmt::format("{:08x}{:08x}", random(), random());
    error = local.listen(abstract_endpoint(name));
    return error ? error.message() + ": allow this process to open a Unix socket" : "";
  }

  void accept(listener& at) {
    at.waits = at.open >= most_connections;
    if (at.waits) return;
    at.acceptor.async_accept([this, &at](error_code error, any_socket socket) {
      if (error == asio::error::operation_aborted) return;
      if (!error) {
        close_on_exec(socket.native_handle());
        const auto user = at.is_unix ? peer_user(socket) : std::nullopt;
        if (!at.is_unix || (user && may_ask(*user, ::geteuid()))) serve(at, std::move(socket));
        return accept(at);
      }
      spare.release(); // the process has no descriptor left but these
      at.pause.expires_after(std::chrono::milliseconds{5});
      at.pause.async_wait([this, &at](error_code stopped) {
        if (!stopped) accept(at);
      });
    });
  }

  void serve(listener&, any_socket);
  void ended(listener& at) {
    if (stopping) return; // `at` is destroyed before `io`
    --at.open;
    spare.refill();
    if (at.waits) accept(at);
  }
};

class beast_server::connection : public std::enable_shared_from_this<connection> {
public:
  connection(beast_server& all, listener& at, any_socket socket)
      : all_(all), at_(at), stream_(std::move(socket)) {
    ++at_.open;
  }
  // NOLINTNEXTLINE(bugprone-exception-escape): only std::bad_alloc, which ends the program anyway
  ~connection() {
    beast::error_code ignored;
    stream_.socket().shutdown(asio::socket_base::shutdown_send, ignored);
    stream_.close(); // before others may use its descriptor
    all_.ended(at_);
  }
  connection(const connection&) = delete;
  connection& operator=(const connection&) = delete;

  void start() {
    parser_.header_limit(16 * 1024);
    stream_.expires_after(time_limit);
    http::async_read(stream_, buffer_, parser_,
                     [self = shared_from_this()](error_code error, std::size_t) {
                       if (!error) self->answer();
                     });
  }

private:
  void answer() {
    const auto& r = parser_.get();
    const auto target = gateway::parse_url({r.target().data(), r.target().size()});
    if (!target) return send({400, R"({"error":"bad_request","message":"the URL is malformed"})"});
    // HAProxy checks with OPTIONS unless told otherwise, so it gets the status that GET would.
    if (r.method() != http::verb::get && r.method() != http::verb::head
        && r.method() != http::verb::options)
      return send({405, R"({"error":"method_not_allowed","message":"use GET, HEAD or OPTIONS"})"});
    http_question x;
    for (const auto& part : target->path) x.path += "/" + part;
    x.parameters = target->query;
    x.socket_name = all_.name;
    x.by_socket = at_.is_unix;
    if (auto ready = all_.to.now(x)) return send(std::move(*ready));
    // The connection is moved along, so that it ends in the thread of the server.
    asio::post(all_.slow, [self = shared_from_this(), x = std::move(x)]() mutable {
      auto& all = self->all_;
      auto made = all.to.later(x);
      asio::post(all.io, [self = std::move(self), made = std::move(made)]() mutable {
        self->send(std::move(made));
      });
    });
  }

  void send(http_answer x) {
    const auto version = parser_.get().version();
    response_ = {static_cast<http::status>(x.status), version, std::move(x.body)};
    response_.set(http::field::server, "rollcall");
    response_.set(http::field::content_type, x.type);
    response_.set(http::field::allow, "GET, HEAD, OPTIONS");
    response_.set(http::field::cache_control, "no-store");
    response_.set("X-Content-Type-Options", "nosniff");
    response_.keep_alive(false);
    response_.prepare_payload();
    if (parser_.get().method() == http::verb::head) response_.body().clear();
    stream_.expires_after(time_limit);
    http::async_write(stream_, response_, [self = shared_from_this()](error_code, std::size_t) {});
  }

  beast_server& all_;
  listener& at_;
  any_stream stream_;
  beast::flat_buffer buffer_{64 * 1024};
  http::request_parser<http::empty_body> parser_;
  http::response<http::string_body> response_;
};

void beast_server::serve(listener& at, any_socket socket) {
  std::make_shared<connection>(*this, at, std::move(socket))->start();
}

/// `distrust` returns why the connected server must not get the request; empty if it may.
http_result exchange_with(const std::vector<any_protocol::endpoint>& endpoints,
                          const std::string& host, const std::string& target,
                          const std::function<std::string(any_socket&)>& distrust) {
  asio::io_context io;
  any_stream to(io);
  beast::flat_buffer buffer{64 * 1024}; // Beast throws at a trailer with a longer field.
  http::request<http::empty_body> question{http::verb::get, target, 11};
  question.set(http::field::host, host);
  http::response_parser<http::string_body> answer;
  answer.body_limit(256 * 1024 * 1024);
  std::string why;
  const auto failed = [&](error_code error) {
    if (error) why = error.message();
    return !why.empty();
  };
  to.expires_after(client_patience); // The functions that block know no time limit.
  to.async_connect(endpoints, [&](error_code e, const any_protocol::endpoint&) {
    if (!e && distrust) why = distrust(to.socket());
    if (failed(e)) return;
    http::async_write(to, question, [&](error_code e2, std::size_t) {
      if (failed(e2)) return;
      http::async_read(to, buffer, answer, [&](error_code e3, std::size_t) { failed(e3); });
    });
  });
  io.run();
  if (!why.empty()) return {0, why};
  return {answer.get().result_int(), std::move(answer.get().body())};
}

} // namespace

std::expected<std::unique_ptr<http_server>, std::string> serve_http(const std::string& address,
                                                                    http_server::answers to) {
  auto server = std::make_unique<beast_server>();
  server->to = std::move(to);
  if (auto why = server->listen(address); !why.empty()) return std::unexpected{std::move(why)};
  server->accept(server->port);
  server->accept(server->local);
  server->thread = std::thread([all = server.get()] { all->io.run(); });
  return server;
}

http_result http_get(const std::string& address, const std::string& target) {
  const auto where = parse_address(address);
  if (!where) return {0, where.error().message};
  asio::io_context io;
  tcp::resolver resolver(io);
  error_code error;
  std::vector<any_protocol::endpoint> endpoints;
  for (const auto& x : resolver.resolve(where->host, std::to_string(where->port), error))
    endpoints.emplace_back(x.endpoint());
  if (error) return {0, error.message()};
  return exchange_with(endpoints, address, target, nullptr);
}

http_result socket_get(const std::string& name, const std::string& target) {
  if (name.size() + 2 > sizeof(sockaddr_un::sun_path)) return {0, "its name is too long"};
  return exchange_with({abstract_endpoint(name)}, "localhost", target, [&](any_socket& socket) {
    const auto owner = peer_user(socket);
    if (!owner || !name.starts_with(socket_prefix(*owner)))
      return std::string{"another user has taken its name"};
    return may_ask(::geteuid(), *owner) ? "" : fmt::format("it belongs to the user {}", *owner);
  });
}

std::string percent_encoded(std::string_view text) {
  std::string out;
  for (const char c : text) out += fmt::format("%{:02X}", static_cast<unsigned char>(c));
  return out;
}

} // namespace rollcall::tool
