#include "test/support/proxy.hpp"

#include "base/descriptor.hpp"
#include "base/random_stream.hpp"

#include <algorithm>
#include <arpa/inet.h>
#include <atomic>
#include <cerrno>
#include <cstring>
#include <deque>
#include <fcntl.h>
#include <list>
#include <mutex>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <thread>
#include <unistd.h>
#include <utility>

namespace rollcall::faults {

using clock = std::chrono::steady_clock;
using std::chrono::milliseconds;

namespace {

/// Closes with a reset.
void reset(descriptor& fd) noexcept {
  const linger at_once{1, 0};
  if (fd) ::setsockopt(fd.get(), SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
  fd.close();
}

sockaddr_in loopback(std::uint16_t port) {
  sockaddr_in a{};
  a.sin_family = AF_INET;
  a.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  a.sin_port = htons(port);
  return a;
}

void at_once(int fd) {
  const int on = 1;
  ::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
}

struct piece {
  clock::time_point due;
  std::string bytes;
};

/// One direction of a connection.
struct stream {
  std::deque<piece> held;
  std::size_t size = 0;
  bool ended = false; ///< its input has ended
  bool failed = false; ///< it has ended with an error
  bool end_is_sent = false;
  std::size_t number = 0;
  clock::time_point free_at{}; ///< when a line of limited bandwidth takes the next segment
};

struct connection {
  int dialer = -1, target = -1;
  descriptor near, far; ///< the dialer's side, the target's side
  bool mute = false;
  bool connecting = false;
  stream out, back; ///< dialer -> target, target -> dialer
  bool half_open = false; ///< the proxy has closed one side, and the other does not know
  bool is_abandoned = false;
  bool dead = false;
};

} // namespace

struct proxy::state {
  mutable std::mutex mutex;
  std::function<pid_t(int)> process_of;
  observer observe;
  random_stream random{1};
  std::vector<descriptor> listeners;
  std::vector<std::uint16_t> ports, targets;
  std::vector<std::vector<proxy_rule>> rules;
  std::list<connection> connections;
  proxy_counts counts;
  int wake[2] = {-1, -1};
  std::atomic<bool> over = false;
  std::thread thread;

  void run();
  void accept(std::size_t node);
  bool open_far(connection&);
  void read(descriptor& from, stream&, const proxy_rule&);
  void write(descriptor& to, stream&, const proxy_rule&, connection&);
  void step(connection&, const pollfd* near, const pollfd* far);
  const proxy_rule& rule(int from, int to) const {
    return rules[static_cast<std::size_t>(from)][static_cast<std::size_t>(to)];
  }
  template <class F>
  void reset_if(F is_hit) {
    for (auto& c : connections) {
      if (c.dead || !is_hit(c)) continue;
      faults::reset(c.near);
      faults::reset(c.far);
      c.dead = true;
      ++counts.resets;
    }
  }
  bool cut(const connection& c) const {
    return rule(c.dialer, c.target).hold || rule(c.target, c.dialer).hold;
  }
};

namespace {

bool blocked(const stream& s, const proxy_rule& r) {
  return s.held.empty() || r.hold
         || (r.max_packet != 0 && s.held.front().bytes.size() > r.max_packet);
}

/// Returns the time until held bytes may pass, at most `least`.
void sooner(const stream& s, const proxy_rule& r, clock::time_point now, milliseconds& least) {
  if (blocked(s, r)) return;
  const auto wait = std::chrono::ceil<milliseconds>(std::max(s.held.front().due, s.free_at) - now);
  least = std::max(milliseconds{0}, std::min(least, wait));
}

bool due(const stream& s, const proxy_rule& r, clock::time_point now) {
  return !blocked(s, r) && std::max(s.held.front().due, s.free_at) <= now;
}

} // namespace

proxy::proxy(int nodes, std::function<pid_t(int)> process_of, std::uint64_t seed, observer observe)
    : state_(std::make_unique<state>()) {
  auto& s = *state_;
  const auto n = static_cast<std::size_t>(nodes);
  s.process_of = std::move(process_of);
  s.observe = std::move(observe);
  s.random = random_stream{seed};
  s.targets.assign(n, 0);
  s.rules.assign(n, std::vector<proxy_rule>(n));
  s.ports.resize(n);
  s.listeners.resize(n);
  if (::pipe2(s.wake, O_CLOEXEC | O_NONBLOCK) != 0) {
    failure_ = std::string{"no pipe: "} + std::strerror(errno);
    return;
  }
  for (int node = 0; node < nodes; ++node) {
    if (listen(node, 0)) continue;
    failure_ = std::string{"the proxy cannot listen: "} + std::strerror(errno);
    return;
  }
  s.thread = std::thread([&s] { s.run(); });
}

bool proxy::listen(int node, std::uint16_t port) {
  stop_listening(node);
  descriptor fd{::socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)};
  const int reuse = port != 0;
  ::setsockopt(fd.get(), SOL_SOCKET, SO_REUSEADDR, &reuse, sizeof reuse);
  auto a = loopback(port);
  socklen_t size = sizeof a;
  if (!fd || ::bind(fd.get(), reinterpret_cast<sockaddr*>(&a), size) != 0
      || ::listen(fd.get(), 256) != 0
      || ::getsockname(fd.get(), reinterpret_cast<sockaddr*>(&a), &size) != 0)
    return false;
  std::lock_guard guard(state_->mutex);
  state_->ports[static_cast<std::size_t>(node)] = ntohs(a.sin_port);
  state_->listeners[static_cast<std::size_t>(node)] = std::move(fd);
  [[maybe_unused]] auto n = ::write(state_->wake[1], "x", 1);
  return true;
}

void proxy::stop_listening(int node) {
  std::lock_guard guard(state_->mutex);
  auto& listener = state_->listeners[static_cast<std::size_t>(node)];
  if (listener) ::shutdown(listener.get(), SHUT_RDWR); // a poll in progress would keep it open
  listener.close();
}

proxy::~proxy() {
  auto& s = *state_;
  s.over = true;
  if (s.wake[1] >= 0) [[maybe_unused]]
    auto n = ::write(s.wake[1], "x", 1);
  if (s.thread.joinable()) s.thread.join();
  for (const int fd : s.wake)
    if (fd >= 0) ::close(fd);
}

std::string proxy::address(int node) const {
  std::lock_guard guard(state_->mutex);
  return "127.0.0.1:" + std::to_string(state_->ports[static_cast<std::size_t>(node)]);
}

void proxy::set_target(int node, std::uint16_t port) {
  std::lock_guard guard(state_->mutex);
  state_->targets[static_cast<std::size_t>(node)] = port;
}

void proxy::set_rule(int from, int to, const proxy_rule& r) {
  std::lock_guard guard(state_->mutex);
  state_->rules[static_cast<std::size_t>(from)][static_cast<std::size_t>(to)] = r;
  if (r.refuse)
    state_->reset_if([&](const connection& c) {
      return (c.dialer == from && c.target == to) || (c.dialer == to && c.target == from);
    });
  [[maybe_unused]] auto n = ::write(state_->wake[1], "x", 1);
}

void proxy::close_mute() {
  std::lock_guard guard(state_->mutex);
  auto& s = *state_;
  for (auto& c : s.connections)
    if (c.mute) c.dead = true; // the dialer may try again
  [[maybe_unused]] auto n = ::write(s.wake[1], "x", 1);
}

void proxy::close(side which) {
  std::lock_guard guard(state_->mutex);
  for (auto& c : state_->connections) {
    if (which != side::server) c.near.close();
    if (which != side::client) c.far.close();
    c.out = c.back = {};
    c.half_open = true;
    c.connecting = false;
    if (!c.near && !c.far) c.dead = true;
  }
  [[maybe_unused]] auto n = ::write(state_->wake[1], "x", 1);
}

void proxy::reset(int node) {
  std::lock_guard guard(state_->mutex);
  state_->reset_if([&](const connection& c) { return c.dialer == node || c.target == node; });
  [[maybe_unused]] auto n = ::write(state_->wake[1], "x", 1);
}

void proxy::abandon(int node) {
  std::lock_guard guard(state_->mutex);
  for (auto& c : state_->connections)
    if (c.far && (c.dialer == node || c.target == node)) c.is_abandoned = true;
}

bool proxy::joins(int a, int b) const {
  std::lock_guard guard(state_->mutex);
  const auto& all = state_->connections;
  return std::any_of(all.begin(), all.end(), [&](const connection& c) {
    return !c.dead && !c.is_abandoned && c.far && !c.connecting && !c.out.end_is_sent
           && !c.back.end_is_sent
           && ((c.dialer == a && c.target == b) || (c.dialer == b && c.target == a));
  });
}

proxy_counts proxy::counts() const {
  std::lock_guard guard(state_->mutex);
  return state_->counts;
}

void proxy::state::accept(std::size_t node) {
  while (true) {
    sockaddr_in from{};
    socklen_t size = sizeof from;
    descriptor fd{::accept4(listeners[node].get(), reinterpret_cast<sockaddr*>(&from), &size,
                            SOCK_NONBLOCK | SOCK_CLOEXEC)};
    if (!fd) return;
    std::vector<pid_t> processes;
    for (std::size_t i = 0; process_of && i < targets.size(); ++i)
      processes.push_back(process_of(static_cast<int>(i)));
    connection c;
    c.dialer = process_of ? owner_of_port(ntohs(from.sin_port), ports[node], processes) : 0;
    c.target = static_cast<int>(node);
    if (c.dialer < 0 || c.dialer == c.target) continue; // the dialer has closed it already
    if (rule(c.dialer, c.target).refuse || rule(c.target, c.dialer).refuse) {
      faults::reset(fd);
      continue;
    }
    c.out.number = 2 * counts.connections++;
    c.back.number = c.out.number + 1;
    at_once(fd.get());
    c.near = std::move(fd);
    c.mute = rule(c.dialer, c.target).mute || rule(c.target, c.dialer).mute;
    if (c.mute || cut(c)) ++counts.held_dials;
    connections.push_back(std::move(c));
  }
}

bool proxy::state::open_far(connection& c) {
  const auto port = targets[static_cast<std::size_t>(c.target)];
  c.far = descriptor{::socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)};
  const auto a = loopback(port);
  if (port == 0 || !c.far) return false;
  at_once(c.far.get());
  return ::connect(c.far.get(), reinterpret_cast<const sockaddr*>(&a), sizeof a) == 0
         || errno == EINPROGRESS;
}

void proxy::state::read(descriptor& from, stream& s, const proxy_rule& r) {
  char chunk[16384];
  const auto n = ::recv(from.get(), chunk, sizeof chunk, 0);
  if (n == 0 || (n < 0 && errno != EAGAIN && errno != EINTR)) {
    s.ended = true;
    s.failed = n < 0;
    return;
  }
  if (n < 0) return;
  piece p{clock::now() + r.delay, {chunk, static_cast<std::size_t>(n)}};
  if (observe) observe(s.number, p.bytes);
  const auto per_mille = [&](int x) { return x > 0 && static_cast<int>(random.up_to(999)) < x; };
  for (auto again = milliseconds{200}; again < milliseconds{3000} && per_mille(r.loss); again *= 2)
    p.due += again;
  if (per_mille(r.corrupt)) {
    const auto bit = random.up_to(p.bytes.size() * 8 - 1);
    p.bytes[bit / 8] = static_cast<char>(p.bytes[bit / 8] ^ (1 << bit % 8));
    ++counts.flipped;
  }
  if (!s.held.empty()) p.due = std::max(p.due, s.held.back().due); // keep the order
  s.size += p.bytes.size();
  counts.bytes += p.bytes.size();
  s.held.push_back(std::move(p));
}

void proxy::state::write(descriptor& to, stream& s, const proxy_rule& r, connection& c) {
  const auto now = clock::now();
  while (due(s, r, now)) {
    auto& bytes = s.held.front().bytes;
    constexpr std::size_t segment = 1448;
    const auto size = r.bytes_per_second == 0 ? bytes.size() : std::min(bytes.size(), segment);
    const auto n = ::send(to.get(), bytes.data(), size, MSG_NOSIGNAL);
    if (n < 0) {
      if (errno != EAGAIN && errno != EINTR) c.dead = true;
      return;
    }
    if (r.bytes_per_second != 0)
      s.free_at = now + std::chrono::microseconds{n * 1'000'000 / r.bytes_per_second};
    s.size -= static_cast<std::size_t>(n);
    bytes.erase(0, static_cast<std::size_t>(n));
    if (!bytes.empty()) return;
    s.held.pop_front();
  }
  // The end of a stream passes after all its bytes. As in TCP, the other direction stays open.
  if (s.ended && s.held.empty() && !r.hold && !std::exchange(s.end_is_sent, true)
      && (s.failed || ::shutdown(to.get(), SHUT_WR) != 0))
    c.dead = true;
}

void proxy::state::step(connection& c, const pollfd* near, const pollfd* far) {
  if (c.half_open) {
    const auto* open = c.near ? near : far;
    c.dead = open && (open->revents & ~POLLOUT) != 0;
    return;
  }
  const auto& out = rule(c.dialer, c.target);
  const auto& back = rule(c.target, c.dialer);
  if (near && (near->revents & (POLLIN | POLLHUP | POLLERR))) read(c.near, c.out, out);
  if (c.connecting && far && (far->revents & (POLLOUT | POLLHUP | POLLERR))) {
    int error = 0;
    socklen_t size = sizeof error;
    ::getsockopt(c.far.get(), SOL_SOCKET, SO_ERROR, &error, &size);
    if (error != 0) c.dead = true;
    c.connecting = false;
  } else if (far && (far->revents & (POLLIN | POLLHUP | POLLERR))) {
    read(c.far, c.back, back);
  }
  if (c.dead) return;
  if (c.is_abandoned) {
    for (auto* s : {&c.out, &c.back}) {
      s->held.clear();
      s->size = 0;
    }
    c.dead = c.out.ended && c.back.ended;
    return;
  }
  if (c.far && !c.connecting) {
    write(c.far, c.out, out, c);
    write(c.near, c.back, back, c);
  }
  if ((c.out.ended && !c.far && !out.hold) || (c.out.end_is_sent && c.back.end_is_sent))
    c.dead = true;
  if (!c.far && !c.mute && !c.dead && !cut(c)) {
    if (open_far(c))
      c.connecting = true;
    else
      c.dead = true;
  }
}

void proxy::state::run() {
  while (!over) {
    std::vector<pollfd> fds{{wake[0], POLLIN, 0}};
    struct slots {
      connection* c;
      std::size_t near, far;
    };
    std::vector<slots> where;
    auto wait = milliseconds{1000};
    {
      std::lock_guard guard(mutex);
      const auto now = clock::now();
      for (const auto& l : listeners) fds.push_back({l.get(), POLLIN, 0});
      connections.remove_if([](const connection& c) { return c.dead; });
      for (auto& c : connections) {
        const auto& out = rule(c.dialer, c.target);
        const auto& back = rule(c.target, c.dialer);
        slots s{&c, 0, 0};
        short near = 0, far = 0;
        if (!c.out.ended && c.out.size < out.window) near |= POLLIN;
        if (due(c.back, back, now)) near |= POLLOUT;
        if (c.connecting || due(c.out, out, now)) far |= POLLOUT;
        if (!c.connecting && !c.back.ended && c.back.size < back.window) far |= POLLIN;
        sooner(c.out, out, now, wait);
        sooner(c.back, back, now, wait);
        if (near) {
          s.near = fds.size();
          fds.push_back({c.near.get(), near, 0});
        }
        if (c.far && far) {
          s.far = fds.size();
          fds.push_back({c.far.get(), far, 0});
        }
        if (!c.far && !c.mute && !c.half_open && !cut(c)) wait = milliseconds{0};
        where.push_back(s);
      }
    }
    // A piece that is due but cannot be written waits for POLLOUT.
    for (const auto& f : fds)
      if (f.events & POLLOUT) wait = std::max(wait, milliseconds{1});
    ::poll(fds.data(), fds.size(), static_cast<int>(wait.count()));
    char drop[64];
    while (::read(wake[0], drop, sizeof drop) > 0) {
    }
    std::lock_guard guard(mutex);
    for (const auto& s : where) {
      if (s.c->dead) continue;
      step(*s.c, s.near ? &fds[s.near] : nullptr, s.far ? &fds[s.far] : nullptr);
    }
    for (std::size_t i = 0; i < listeners.size(); ++i)
      if (fds[1 + i].revents & POLLIN) accept(i);
  }
}

} // namespace rollcall::faults
