#include "test/process/relay.hpp"

#include <algorithm>
#include <arpa/inet.h>
#include <cerrno>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdexcept>
#include <sys/socket.h>
#include <unistd.h>

namespace rollcall::test {

namespace {

constexpr std::size_t most_recorded = 1 << 20;
constexpr std::size_t most_waiting = 16 << 20;

sockaddr_in loopback(std::uint16_t port) {
  sockaddr_in x{};
  x.sin_family = AF_INET;
  x.sin_port = htons(port);
  x.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  return x;
}

int bound(std::uint16_t port) {
  const int fd = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  const int yes = 1;
  ::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
  const auto at = loopback(port);
  if (::bind(fd, reinterpret_cast<const sockaddr*>(&at), sizeof at) == 0) return fd;
  ::close(fd);
  return -1;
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

relay::relay(std::uint16_t target, relay_options options)
    : target_(target), port_(free_port()), options_(std::move(options)) {
  for (const auto& x : options_.texts) counts_.emplace_back(x, 0);
  set_listening(true);
  thread_ = std::thread{[this] { run(); }};
}

relay::~relay() {
  stop_ = true;
  thread_.join();
  set_listening(false);
}

void relay::set_listening(bool wanted) {
  if (!wanted && listener_ >= 0) ::close(std::exchange(listener_, -1));
  if (wanted && listener_ < 0 && (listener_ = bound(port_)) >= 0) ::listen(listener_, 128);
}

void relay::close_side(side which) {
  const auto close = [](int& fd, way& read, way& written) {
    ::close(fd);
    fd = read.from = written.to = -1; // so the next delivery fails, which ends the connection
    read.chunks.clear(), written.chunks.clear();
    read.waiting = written.waiting = 0;
  };
  for (auto& x : connections_) {
    if (which != side::server) close(x.client, x.there, x.back);
    if (which != side::client) close(x.server, x.back, x.there);
  }
  connections_.remove_if([](const connection& x) { return x.client < 0 && x.server < 0; });
}

void relay::reset(side which) {
  reset_side_ = which;
  reset_ = true;
  reset_.wait(true);
}

std::size_t relay::count(const std::string& text) const {
  const std::lock_guard lock{mutex_};
  for (const auto& [known, n] : counts_)
    if (known == text) return n;
  return 0;
}

std::size_t relay::bytes() const {
  const std::lock_guard lock{mutex_};
  return bytes_;
}

std::vector<std::string> relay::record() const {
  const std::lock_guard lock{mutex_};
  return records_;
}

void relay::take_one() {
  const int client = ::accept4(listener_, nullptr, nullptr, SOCK_CLOEXEC);
  if (client < 0) return;
  const int server = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const auto to = loopback(target_);
  if (::connect(server, reinterpret_cast<const sockaddr*>(&to), sizeof to) != 0) {
    ::close(client);
    ::close(server);
    return;
  }
  const int yes = 1;
  for (const int fd : {client, server})
    ::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes);
  auto& x = connections_.emplace_back(connection{client, server});
  const std::lock_guard lock{mutex_};
  x.there.record = records_.size();
  x.back.record = x.there.record + 1;
  records_.resize(records_.size() + 2);
}

void relay::note(way& x, const std::string& chunk) {
  const std::lock_guard lock{mutex_};
  bytes_ += chunk.size();
  auto& record = records_[x.record];
  record.append(chunk, 0, most_recorded - std::min(most_recorded, record.size()));
  // A text may begin in one chunk and end in the next one.
  std::size_t longest = 1;
  const auto all = x.end + chunk;
  for (auto& [text, n] : counts_) {
    longest = std::max(longest, text.size());
    const auto known = x.end.size() - std::min(x.end.size(), text.size() - 1);
    for (auto i = all.find(text, known); i != all.npos; i = all.find(text, i + 1)) ++n;
  }
  x.end = all.substr(all.size() - std::min(all.size(), longest - 1));
}

bool relay::receive(way& x) {
  const auto rate = options_.bytes_per_second;
  std::string chunk(rate == 0 ? 256 * 1024 : 1000, '\0'); // a slow line delivers small packets
  const auto n = ::recv(x.from, chunk.data(), chunk.size(), MSG_DONTWAIT);
  x.has_ended = n == 0;
  if (n <= 0) return x.has_ended;
  chunk.resize(static_cast<std::size_t>(n));
  note(x, chunk);
  x.waiting += chunk.size();
  auto due = clock::now() + options_.delay;
  if (!x.chunks.empty()) due = std::max(due, x.chunks.back().first);
  if (rate != 0) due += std::chrono::microseconds{chunk.size() * 1'000'000 / rate};
  x.chunks.emplace_back(due, std::move(chunk));
  return true;
}

/// Sends what is due, as far as the receiver takes it.
bool relay::deliver(way& x) {
  while (!x.chunks.empty() && x.chunks.front().first <= clock::now()) {
    auto& chunk = x.chunks.front().second;
    const auto n = ::send(x.to, chunk.data(), chunk.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
    if (n < 0) return errno == EAGAIN;
    x.waiting -= static_cast<std::size_t>(n);
    chunk.erase(0, static_cast<std::size_t>(n));
    if (!chunk.empty()) return true;
    x.chunks.pop_front();
  }
  // As in TCP, the other direction stays open.
  if (x.has_ended && x.chunks.empty() && !std::exchange(x.end_is_sent, true))
    return ::shutdown(x.to, SHUT_WR) == 0;
  return true;
}

void relay::run() {
  while (!stop_) {
    const bool resets = reset_;
    set_listening(!cut_);
    if (resets) {
      close_side(reset_side_);
      reset_ = false;
      reset_.notify_all();
    }
    std::vector<pollfd> all{{listener_, POLLIN, 0}};
    for (auto i = connections_.begin(); i != connections_.end();) {
      if (deliver(i->there) && deliver(i->back) && !(i->there.end_is_sent && i->back.end_is_sent)) {
        for (auto* x : {&i->there, &i->back})
          all.push_back({x->waiting < most_waiting && !x->has_ended ? x->from : -1, POLLIN, 0});
        ++i;
        continue;
      }
      ::close(i->client);
      ::close(i->server);
      i = connections_.erase(i);
    }
    const bool idle = std::all_of(connections_.begin(), connections_.end(), [](const auto& x) {
      return x.there.chunks.empty() && x.back.chunks.empty();
    });
    if (::poll(all.data(), all.size(), idle ? 10 : 1) <= 0) continue;
    std::size_t at = 1;
    for (auto i = connections_.begin(); i != connections_.end();) {
      bool open = all[at].revents == 0 || receive(i->there);
      open = (all[at + 1].revents == 0 || receive(i->back)) && open;
      at += 2;
      if (open) {
        ++i;
        continue;
      }
      // What was sent before the end still arrives.
      while (!i->there.chunks.empty() || !i->back.chunks.empty()) {
        if (!deliver(i->there) || !deliver(i->back)) break;
        std::this_thread::sleep_for(std::chrono::milliseconds{1});
        if (stop_ || reset_) break;
      }
      ::close(i->client);
      ::close(i->server);
      i = connections_.erase(i);
    }
    if (all[0].revents != 0) take_one();
  }
  for (const auto& x : connections_) ::close(x.client), ::close(x.server);
}

} // namespace rollcall::test
