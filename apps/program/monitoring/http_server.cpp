#include "program/monitoring/http_server.hpp"

#include "cluster/mesh/address.hpp"
#include "gateway/basics/url.hpp"
#include "gateway/net/event_loop.hpp"

#include <boost/asio/ip/tcp.hpp>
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
#include <thread>
#include <unistd.h>

namespace rollcall::tool {

namespace asio = boost::asio;
namespace beast = boost::beast;
namespace http = beast::http;
using asio::ip::tcp;
using boost::system::error_code;
using gateway::tcp_socket;
using gateway::tcp_stream;

namespace {

constexpr std::size_t most_connections = 64; ///< more wait in the backlog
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

/// A page of a browser that reaches us under a name of its own (DNS rebinding) sends that name.
bool names_this_host(std::string_view host) {
  auto where = std::string{host};
  if (!cluster::parse_address(where, cluster::port_zero::allowed).problem)
    where = cluster::parse_address(where, cluster::port_zero::allowed).value.host;
  return cluster::is_numeric(where) || cluster::is_loopback(where);
}

/// Istio's sidecar calls from 127.0.0.6.
bool is_usual_loopback(const asio::ip::address& x) {
  return x == asio::ip::address_v4::loopback() || x == asio::ip::address_v6::loopback();
}

/// A sidecar proxy calls from this host on behalf of another one.
bool is_proxy_header(const http::fields::value_type& x) {
  for (const beast::string_view prefix : {"forwarded", "via", "x-forwarded-", "x-envoy-", "l5d-"})
    if (beast::iequals(x.name_string().substr(0, prefix.size()), prefix)) return true;
  return false;
}

struct beast_server final : http_server {
  // Connections end with `io` at the latest, and use what stands above it.
  answers to;
  spare_descriptors spare;
  std::string bound;
  std::size_t open = 0;
  bool waits = false; ///< for a connection to end
  bool stopping = false;
  asio::io_context io{1};
  asio::thread_pool slow{1};
  gateway::tcp_acceptor acceptor{io};
  gateway::loop_timer pause{io};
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
    const auto where = cluster::parse_address(text, cluster::port_zero::allowed);
    if (where.problem) return where.problem.message;
    error_code error;
    tcp::resolver resolver(io);
    const auto found = resolver.resolve(where.value.host, std::to_string(where.value.port),
                                        tcp::resolver::passive, error);
    if (!error) acceptor.open(found.begin()->endpoint().protocol(), error);
    if (!error) close_on_exec(acceptor.native_handle());
    if (!error) acceptor.set_option(tcp::acceptor::reuse_address(true), error);
    if (!error) acceptor.bind(found.begin()->endpoint(), error);
    if (!error) acceptor.listen(128, error);
    tcp::endpoint real;
    if (!error) real = acceptor.local_endpoint(error);
    if (error) return error.message() + ": choose another address or port";
    bound = cluster::to_string({real.address().to_string(), real.port()});
    return {};
  }

  void accept() {
    waits = open >= most_connections;
    if (waits) return;
    acceptor.async_accept([this](error_code error, tcp_socket socket) {
      if (error == asio::error::operation_aborted) return;
      if (!error) {
        close_on_exec(socket.native_handle());
        serve(std::move(socket));
        return accept();
      }
      spare.release(); // the process has no descriptor left but these
      pause.expires_after(std::chrono::milliseconds{5});
      pause.async_wait([this](error_code stopped) {
        if (!stopped) accept();
      });
    });
  }

  void serve(tcp_socket);
  void ended() {
    --open;
    if (stopping) return;
    spare.refill();
    if (waits) accept();
  }
};

class beast_server::connection : public std::enable_shared_from_this<connection> {
public:
  connection(beast_server& all, tcp_socket socket) : all_(all), stream_(std::move(socket)) {
    ++all_.open;
  }
  // NOLINTNEXTLINE(bugprone-exception-escape): only std::bad_alloc, which ends the program anyway
  ~connection() {
    beast::error_code ignored;
    stream_.socket().shutdown(tcp::socket::shutdown_send, ignored);
    stream_.close(); // before others may use its descriptor
    all_.ended();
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
    error_code error;
    const auto from = stream_.socket().remote_endpoint(error).address();
    const auto here = error ? from : stream_.socket().local_endpoint(error).address();
    const auto host = r[http::field::host];
    x.from_here = !error && (from == here || is_usual_loopback(from))
                  && std::none_of(r.begin(), r.end(), is_proxy_header)
                  && r.count(http::field::origin) == 0
                  && names_this_host({host.data(), host.size()});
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
  tcp_stream stream_;
  beast::flat_buffer buffer_{64 * 1024};
  http::request_parser<http::empty_body> parser_;
  http::response<http::string_body> response_;
};

void beast_server::serve(tcp_socket socket) {
  std::make_shared<connection>(*this, std::move(socket))->start();
}

} // namespace

std::unique_ptr<http_server> serve_http(const std::string& address, http_server::answers to,
                                        std::string& why) {
  auto server = std::make_unique<beast_server>();
  server->to = std::move(to);
  why = server->listen(address);
  if (!why.empty()) return nullptr;
  server->accept();
  server->thread = std::thread([all = server.get()] { all->io.run(); });
  return server;
}

http_result http_get(const std::string& address, const std::string& target) {
  const auto where = cluster::parse_address(address);
  if (where.problem) return {0, where.problem.message};
  asio::io_context io;
  tcp::resolver resolver(io);
  tcp_stream to(io);
  beast::flat_buffer buffer{64 * 1024}; // Beast throws at a trailer with a longer field.
  http::request<http::empty_body> question{http::verb::get, target, 11};
  http::response_parser<http::string_body> answer;
  answer.body_limit(256 * 1024 * 1024);
  error_code failed;
  // The functions that block know no time limit.
  error_code error;
  const auto found = resolver.resolve(where.value.host, std::to_string(where.value.port), error);
  if (error) return {0, error.message()};
  to.expires_after(client_patience);
  to.async_connect(found, [&](error_code e, const tcp::endpoint& at) {
    if ((failed = e)) return;
    // A node answers to numbers only: names may be those of a page (see names_this_host).
    question.set(http::field::host, cluster::to_string({at.address().to_string(), at.port()}));
    http::async_write(to, question, [&](error_code e2, std::size_t) {
      if ((failed = e2)) return;
      http::async_read(to, buffer, answer, [&](error_code e3, std::size_t) { failed = e3; });
    });
  });
  io.run();
  if (failed) return {0, failed.message()};
  return {answer.get().result_int(), std::move(answer.get().body())};
}

std::string percent_encoded(std::string_view text) {
  std::string out;
  for (const char c : text) out += fmt::format("%{:02X}", static_cast<unsigned char>(c));
  return out;
}

} // namespace rollcall::tool
