#include "test/process/relay.hpp"

#include <algorithm>
#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdexcept>
#include <sys/socket.h>
#include <unistd.h>

namespace rollcall::test {

namespace {

sockaddr_in loopback(std::uint16_t port) {
  sockaddr_in x{};
  x.sin_family = AF_INET;
  x.sin_port = htons(port);
  x.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  return x;
}

int bound(std::uint16_t port) {
  const int fd = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const int yes = 1;
  ::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
  const auto at = loopback(port);
  if (::bind(fd, reinterpret_cast<const sockaddr*>(&at), sizeof at) == 0) return fd;
  ::close(fd);
  return -1;
}

/// Passes on what there is to read. Returns false if the connection has ended.
bool pass(int from, int to) {
  char chunk[65536];
  const auto n = ::recv(from, chunk, sizeof chunk, 0);
  if (n <= 0) return false;
  return ::send(to, chunk, static_cast<std::size_t>(n), MSG_NOSIGNAL) == n;
}

constexpr std::uint16_t ports_per_block = 250;

/// Returns the first port of a block that no other test process uses. A process holds its block by
/// binding the first port for UDP until it exits. test/gateway/clients/harness.mjs does the same.
std::uint16_t claim_port_block() {
  const int fd = ::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  for (std::uint16_t first = 20'000; first < 32'500; first += ports_per_block) {
    const auto at = loopback(first);
    if (::bind(fd, reinterpret_cast<const sockaddr*>(&at), sizeof at) == 0) return first;
  }
  throw std::runtime_error("every block of test ports is taken: run fewer tests at once");
}

} // namespace

// The ports are below the ephemeral range, so that no outgoing connection takes one.
std::uint16_t free_port() {
  static const std::uint16_t first = claim_port_block();
  static unsigned taken = 0;
  for (;;) {
    const auto next = static_cast<std::uint16_t>(first + taken++ % ports_per_block);
    const int fd = bound(next);
    if (fd < 0) continue;
    ::close(fd);
    return next;
  }
}

relay::relay(std::uint16_t target)
    : target_(target), port_(free_port()), thread_([this] { run(); }) {}

relay::~relay() {
  stop_ = true;
  thread_.join();
}

void relay::close_all() {
  for (const auto& [a, b] : pairs_) ::close(a), ::close(b);
  pairs_.clear();
  if (listener_ >= 0) ::close(listener_);
  listener_ = -1;
}

void relay::reset(side which) {
  const std::lock_guard guard{mutex_};
  for (auto& [a, b] : pairs_)
    for (int* end : {&a, &b})
      if (which != (end == &a ? side::server : side::client)) {
        ::shutdown(*end, SHUT_RDWR);
        ::close(std::exchange(*end, -1));
      }
}

void relay::take_one() {
  const int a = ::accept4(listener_, nullptr, nullptr, SOCK_CLOEXEC);
  if (a < 0) return;
  const int b = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const auto to = loopback(target_);
  if (::connect(b, reinterpret_cast<const sockaddr*>(&to), sizeof to) == 0) {
    const int yes = 1;
    for (const int fd : {a, b}) ::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes);
    pairs_.emplace_back(a, b);
    return;
  }
  ::close(a);
  ::close(b);
}

void relay::run() {
  while (!stop_) {
    std::unique_lock lock{mutex_};
    if (cut_) close_all();
    if (!cut_ && listener_ < 0 && (listener_ = bound(port_)) >= 0) ::listen(listener_, 128);
    std::vector<pollfd> all;
    for (const auto& [a, b] : pairs_) {
      all.push_back({a, POLLIN, 0});
      all.push_back({b, POLLIN, 0});
    }
    if (listener_ >= 0) all.push_back({listener_, POLLIN, 0});
    lock.unlock();
    if (::poll(all.data(), all.size(), 10) <= 0) continue;
    lock.lock();
    for (std::size_t i = pairs_.size(); i-- > 0;) {
      const auto [a, b] = pairs_[i];
      if ((all[2 * i].revents == 0 || pass(a, b)) && (all[2 * i + 1].revents == 0 || pass(b, a)))
        continue;
      ::close(a);
      ::close(b);
      pairs_.erase(pairs_.begin() + static_cast<std::ptrdiff_t>(i));
    }
    if (listener_ >= 0 && all.back().revents != 0) take_one();
  }
  close_all();
}

} // namespace rollcall::test
