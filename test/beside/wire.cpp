#include "test/beside/wire.hpp"

#include <algorithm>
#include <arpa/inet.h>
#include <cerrno>
#include <netinet/in.h>
#include <poll.h>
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

} // namespace

wire::wire(std::chrono::milliseconds delay, std::vector<std::string> texts)
    : delay_(delay), listener_(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0)) {
  for (auto& x : texts) counts_.emplace_back(std::move(x), 0);
  auto at = loopback(0);
  socklen_t size = sizeof at;
  if (::bind(listener_, reinterpret_cast<const sockaddr*>(&at), size) == 0
      && ::listen(listener_, 128) == 0
      && ::getsockname(listener_, reinterpret_cast<sockaddr*>(&at), &size) == 0)
    port_ = ntohs(at.sin_port);
  thread_ = std::thread{[this] { run(); }};
}

wire::~wire() {
  stop_ = true;
  thread_.join();
  ::close(listener_);
}

void wire::cut() {
  cut_ = true;
  cut_.wait(true);
}

std::size_t wire::count(const std::string& text) const {
  const std::lock_guard lock{mutex_};
  for (const auto& [known, n] : counts_)
    if (known == text) return n;
  return 0;
}

std::size_t wire::bytes() const {
  const std::lock_guard lock{mutex_};
  return bytes_;
}

std::vector<std::string> wire::record() const {
  const std::lock_guard lock{mutex_};
  return records_;
}

void wire::take_one() {
  const int client = ::accept4(listener_, nullptr, nullptr, SOCK_CLOEXEC);
  if (client < 0) return;
  const int server = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const auto to = loopback(target_);
  if (::connect(server, reinterpret_cast<const sockaddr*>(&to), sizeof to) != 0) {
    ::close(client);
    ::close(server);
    return;
  }
  auto& x = connections_.emplace_back(connection{client, server});
  const std::lock_guard lock{mutex_};
  x.there.record = records_.size();
  x.back.record = x.there.record + 1;
  records_.resize(records_.size() + 2);
}

void wire::note(way& x, const std::string& chunk) {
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

bool wire::receive(way& x) {
  std::string chunk(256 * 1024, '\0');
  const auto n = ::recv(x.from, chunk.data(), chunk.size(), MSG_DONTWAIT);
  if (n <= 0) return false;
  chunk.resize(static_cast<std::size_t>(n));
  note(x, chunk);
  x.waiting += chunk.size();
  x.chunks.emplace_back(clock::now() + delay_, std::move(chunk));
  return true;
}

/// Sends what is due, as far as the receiver takes it.
bool wire::deliver(way& x) {
  while (!x.chunks.empty() && x.chunks.front().first <= clock::now()) {
    auto& chunk = x.chunks.front().second;
    const auto n = ::send(x.to, chunk.data(), chunk.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
    if (n < 0) return errno == EAGAIN;
    x.waiting -= static_cast<std::size_t>(n);
    chunk.erase(0, static_cast<std::size_t>(n));
    if (!chunk.empty()) return true;
    x.chunks.pop_front();
  }
  return true;
}

void wire::run() {
  while (!stop_) {
    const bool cut = cut_;
    std::vector<pollfd> all{{listener_, POLLIN, 0}};
    for (auto i = connections_.begin(); i != connections_.end();) {
      if (!cut && deliver(i->there) && deliver(i->back)) {
        for (auto* x : {&i->there, &i->back})
          all.push_back({x->waiting < most_waiting ? x->from : -1, POLLIN, 0});
        ++i;
        continue;
      }
      ::close(i->client);
      ::close(i->server);
      i = connections_.erase(i);
    }
    if (cut) {
      cut_ = false;
      cut_.notify_all();
    }
    const bool idle = std::all_of(connections_.begin(), connections_.end(), [](const auto& x) {
      return x.there.chunks.empty() && x.back.chunks.empty();
    });
    if (::poll(all.data(), all.size(), idle ? 10 : 1) <= 0) continue;
    std::size_t at = 1;
    for (auto i = connections_.begin(); i != connections_.end();) {
      const bool open = (all[at].revents == 0 || receive(i->there))
                        && (all[at + 1].revents == 0 || receive(i->back));
      at += 2;
      if (open) {
        ++i;
        continue;
      }
      // What was sent before the end still arrives.
      while (!i->there.chunks.empty() || !i->back.chunks.empty()) {
        if (!deliver(i->there) || !deliver(i->back)) break;
        std::this_thread::sleep_for(std::chrono::milliseconds{1});
        if (stop_) break;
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
