#include "bench/gateway/stream.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <system_error>
#include <unistd.h>

namespace fanout {

namespace {

constexpr std::size_t read_size = 256 * 1024;

} // namespace

std::int64_t now_us() {
  using namespace std::chrono;
  static const auto start = steady_clock::now();
  return duration_cast<microseconds>(steady_clock::now() - start).count();
}

void throw_errno(const std::string& what) {
  throw std::system_error(errno, std::generic_category(), what);
}

int connect_to(std::uint16_t port) {
  const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (fd < 0) throw_errno("cannot open a socket (check `ulimit -Hn`)");
  const linger reset{1, 0}; // ports in TIME_WAIT would run out over many rows
  setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof reset);
  const sockaddr_in address{AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}, {}};
  if (connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) {
    close(fd);
    throw_errno(fmt::format("cannot connect to port {}", port));
  }
  return fd;
}

stream::stream(int fd) : fd_(fd) {
  const int on = 1;
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  fcntl(fd, F_SETFL, O_NONBLOCK);
}

stream::~stream() { close(fd_); }

bool stream::flush() {
  std::size_t written = 0;
  if (const auto n = send(fd_, output.data(), output.size(), 0); n >= 0) {
    written = static_cast<std::size_t>(n);
  } else if (errno != EAGAIN) {
    closed_ = true;
  }
  output.erase(0, closed_ ? output.size() : written);
  return output.empty();
}

std::span<char> stream::read(std::vector<char>& buffer) {
  auto size = kept_.size();
  buffer.resize(std::max(buffer.size(), size + read_size));
  std::copy(kept_.begin(), kept_.end(), buffer.begin());
  if (const auto n = recv(fd_, buffer.data() + size, read_size, 0); n > 0) {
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

} // namespace fanout
