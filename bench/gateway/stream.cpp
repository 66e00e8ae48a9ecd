#include "bench/gateway/stream.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <chrono>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <poll.h>
#include <stdexcept>
#include <system_error>
#include <unistd.h>

namespace fanout {

namespace {

constexpr std::size_t read_size = 256 * 1024;

tls_context make_tls(const SSL_METHOD* method) {
  tls_context context{SSL_CTX_new(method), SSL_CTX_free};
  if (!context) throw std::runtime_error("OpenSSL cannot create a context");
  SSL_CTX_set_mode(context.get(),
                   SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
  SSL_CTX_set_read_ahead(context.get(), 1);
  return context;
}

} // namespace

std::int64_t now_us() {
  using namespace std::chrono;
  static const auto start = steady_clock::now();
  return duration_cast<microseconds>(steady_clock::now() - start).count();
}

void throw_errno(const std::string& what) {
  throw std::system_error(errno, std::generic_category(), what);
}

tls_context client_tls() { return make_tls(TLS_client_method()); }

tls_context server_tls(const std::string& cert_file, const std::string& key_file) {
  auto context = make_tls(TLS_server_method());
  if (SSL_CTX_use_certificate_chain_file(context.get(), cert_file.c_str()) != 1
      || SSL_CTX_use_PrivateKey_file(context.get(), key_file.c_str(), SSL_FILETYPE_PEM) != 1)
    throw std::runtime_error(fmt::format("cannot load {} and {}", cert_file, key_file));
  return context;
}

int connect_to(std::uint16_t port, int receive_buffer) {
  const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (fd < 0) throw_errno("cannot open a socket (check `ulimit -Hn`)");
  const linger reset{1, 0}; // ports in TIME_WAIT would run out over many rows
  setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof reset);
  if (receive_buffer != 0)
    setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &receive_buffer, sizeof receive_buffer);
  const sockaddr_in address{AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}, {}};
  if (connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) {
    close(fd);
    throw_errno(fmt::format("cannot connect to port {}", port));
  }
  return fd;
}

stream::stream(int fd, const tls_context& tls, role side) : fd_(fd) {
  const int on = 1;
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  fcntl(fd, F_SETFL, O_NONBLOCK);
  if (!tls) return;
  tls_ = SSL_new(tls.get());
  SSL_set_fd(tls_, fd);
  if (side == role::client)
    SSL_set_connect_state(tls_);
  else
    SSL_set_accept_state(tls_);
}

stream::~stream() {
  SSL_free(tls_);
  close(fd_);
}

void stream::check_tls_error(int result) {
  const int error = SSL_get_error(tls_, result);
  if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE) return;
  closed_ = true;
  ERR_clear_error();
}

bool stream::flush() {
  std::size_t written = 0;
  if (tls_ != nullptr) {
    while (!closed_ && written < output.size()) {
      std::size_t n = 0;
      if (SSL_write_ex(tls_, output.data() + written, output.size() - written, &n) != 1) {
        check_tls_error(0);
        break;
      }
      written += n;
    }
  } else if (const auto n = send(fd_, output.data(), output.size(), 0); n >= 0) {
    written = static_cast<std::size_t>(n);
  } else if (errno != EAGAIN) {
    closed_ = true;
  }
  output.erase(0, closed_ ? output.size() : written);
  return output.empty();
}

std::span<char> stream::read(std::vector<char>& buffer) {
  auto size = kept_.size();
  const auto make_room = [&] { buffer.resize(std::max(buffer.size(), size + read_size)); };
  make_room();
  std::copy(kept_.begin(), kept_.end(), buffer.begin());
  if (tls_ != nullptr) {
    do { // epoll does not report what OpenSSL has read ahead
      make_room();
      std::size_t n = 0;
      if (SSL_read_ex(tls_, buffer.data() + size, read_size, &n) != 1) {
        check_tls_error(0);
        break;
      }
      size += n;
    } while (SSL_has_pending(tls_) == 1);
  } else if (const auto n = recv(fd_, buffer.data() + size, read_size, 0); n > 0) {
    size += static_cast<std::size_t>(n);
  } else if (n == 0 || errno != EAGAIN) {
    closed_ = true;
  }
  return {buffer.data(), size};
}

poller::poller() : fd_(epoll_create1(EPOLL_CLOEXEC)) {
  if (fd_ < 0) throw_errno("epoll_create1");
}

poller::~poller() { close(fd_); }

void poller::add(int fd, std::uint64_t id) const {
  epoll_event event{EPOLLIN, {.u64 = id}};
  if (epoll_ctl(fd_, EPOLL_CTL_ADD, fd, &event) != 0) throw_errno("epoll_ctl");
}

void poller::remove(int fd) const { epoll_ctl(fd_, EPOLL_CTL_DEL, fd, nullptr); }

std::span<const epoll_event> poller::wait(int timeout_ms, int max_events) {
  events_.resize(static_cast<std::size_t>(max_events));
  const int n = epoll_wait(fd_, events_.data(), max_events, timeout_ms);
  return {events_.data(), static_cast<std::size_t>(std::max(n, 0))};
}

std::optional<std::string_view> take_http_header(std::span<char>& input) {
  const std::string_view text{input.data(), input.size()};
  const auto end = text.find("\r\n\r\n");
  if (end == std::string_view::npos) return std::nullopt;
  input = input.subspan(end + 4);
  return text.substr(0, end);
}

void append_frame(std::string& output, std::string_view text, stream::role sender) {
  const std::size_t mask_bit = sender == stream::role::client ? 0x80 : 0;
  output += '\x81';
  output += static_cast<char>(mask_bit | std::min<std::size_t>(text.size(), 126));
  if (text.size() >= 126) {
    output += static_cast<char>(text.size() >> 8);
    output += static_cast<char>(text.size());
  }
  if (mask_bit != 0) output.append(4, '\0');
  output += text;
}

http_response http_request(std::uint16_t port, std::string_view method_and_path,
                           std::string_view body, std::int64_t timeout_us) {
  const auto deadline = now_us() + timeout_us;
  stream connection{connect_to(port), nullptr, stream::role::client};
  connection.output = fmt::format("{} HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n"
                                  "Content-Type: application/json\r\nContent-Length: {}\r\n\r\n{}",
                                  method_and_path, body.size(), body);
  http_response response;
  std::vector<char> buffer;
  while (!connection.closed() && now_us() < deadline) {
    const bool sent = connection.output.empty() || connection.flush();
    pollfd ready{connection.fd(), static_cast<short>(sent ? POLLIN : POLLIN | POLLOUT), 0};
    poll(&ready, 1, 10);
    const auto input = connection.read(buffer);
    response.text.append(input.data(), input.size());
  }
  if (response.text.size() >= 12) // "HTTP/1.1 200"
    std::from_chars(&response.text[9], &response.text[12], response.status);
  return response;
}

} // namespace fanout
