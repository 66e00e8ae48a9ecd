#include "cluster/caf/dialer.hpp"

#include "base/descriptor.hpp"
#include "base/platform.hpp"
#include "cluster/caf/connection.hpp"
#include "cluster/runtime/process_clock.hpp"

#include <algorithm>
#include <cerrno>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>
#include <system_error>
#include <thread>
#include <unistd.h>
#include <utility>

namespace rollcall::cluster {

namespace {

using std::chrono::milliseconds;
using steady = std::chrono::steady_clock;

/// Returns 0, ECANCELED or ETIMEDOUT.
int wait_until(int fd, short events, steady::time_point end, int cancel_fd) {
  for (;;) {
    const auto left = std::chrono::ceil<milliseconds>(end - process_clock::now()).count();
    if (left <= 0) return ETIMEDOUT;
    pollfd fds[2] = {{fd, events, 0}, {cancel_fd, POLLIN, 0}};
    const auto n =
        ::poll(fds, cancel_fd >= 0 ? 2 : 1, static_cast<int>(std::min<long long>(left, 60'000)));
    if (n < 0 && errno != EINTR) return errno;
    if (fds[1].revents != 0) return ECANCELED;
    if (n > 0 && fds[0].revents != 0) return 0;
  }
}

/// Returns 0 or an errno, including ECANCELED and ETIMEDOUT.
int connect_until(int fd, const sockaddr* to, socklen_t size, steady::time_point end,
                  int cancel_fd) {
  if (::connect(fd, to, size) == 0) return 0;
  if (errno != EINPROGRESS && errno != EINTR) return errno;
  if (const int error = wait_until(fd, POLLOUT, end, cancel_fd); error != 0) return error;
  int error = 0;
  socklen_t length = sizeof error;
  if (::getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &length) != 0) return errno;
  return error;
}

dialer::outcome no(errc code, std::string why) { return {nullptr, false, {code, std::move(why)}}; }

dialer::outcome own_fault(std::string why) {
  auto result = no(errc::unreachable, std::move(why));
  result.is_own_fault = true;
  return result;
}

bool is_out_of_descriptors(int error) { return error == EMFILE || error == ENFILE; }

/// A resolver without descriptors may report that the name does not exist.
bool can_open_socket() {
  return platform::open_socket(AF_INET, 0) || !is_out_of_descriptors(errno);
}

constexpr const char* no_descriptor_message =
    "this node cannot open a socket: give this process more file descriptors";

dialer::outcome handshake(int fd, const dial_how& how, int cancel_fd) {
  // A new connection has room for a greeting.
  if (!how.ticket.empty()) {
    const auto greeting = greet_with(how.ticket);
    static_cast<void>(::send(fd, greeting.data(), greeting.size(), MSG_NOSIGNAL));
  }
  platform::enable_tcp_keepalive(fd, how.silence_timeout);
  admission by{fd, tls_role::client, how.tls, how.ours};
  const auto end = process_clock::now() + how.greeting_timeout;
  for (;;) {
    switch (by.advance()) {
    case admission::state::done: {
      dialer::outcome result{by.take(), false, {}};
      if (how.take_in)
        if (auto why = how.take_in(result.connection->state))
          return {nullptr, false, {why.code, why.message}, why.lost_race, true};
      return result;
    }
    case admission::state::failed:
      if (by.self()) return {nullptr, true, {}};
      // A node hangs up after its preamble if it has a better connection to us.
      return {nullptr, false, by.why(), by.is_abandoned() && by.has_responded(), by.has_responded()};
    case admission::state::pending:
      break;
    }
    const int error = wait_until(fd, by.wants(), end, cancel_fd);
    if (error == ETIMEDOUT) {
      auto result =
          no(errc::unreachable,
             "it accepts connections, but does not answer like a rollcall node: check that neither "
             "node is overloaded or suspended, the address, and that both have the same TLS options "
             "(waited "
                 + std::to_string(how.greeting_timeout.count()) + " ms for " + by.waiting_for()
                 + ")");
      result.has_timed_out = true;
      return result;
    }
    if (error != 0) return no(errc::unreachable, text_of(error));
  }
}

} // namespace

dialer::outcome dial(const address& where, const dial_how& how, int cancel_fd) {
  const auto end = process_clock::now() + how.connect_timeout;
  addrinfo hints{};
  hints.ai_family = AF_UNSPEC;
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_NUMERICSERV;
  addrinfo* found = nullptr;
  const auto port = std::to_string(where.port);
  if (const auto error = ::getaddrinfo(where.host.c_str(), port.c_str(), &hints, &found);
      error != 0)
    return no(errc::unreachable,
              "the name " + where.host + " cannot be resolved: "
                  + (error == EAI_SYSTEM ? text_of(errno) : std::string{::gai_strerror(error)}));
  const std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)> all{found, &::freeaddrinfo};
  auto result = no(errc::unreachable, "the name " + where.host + " has no address");
  for (const auto* i = all.get(); i != nullptr; i = i->ai_next) {
    const auto there = numeric(i->ai_addr, i->ai_addrlen);
    if (how.loopback_only && !is_loopback(there.ip)) {
      result = no(errc::not_loopback, there.ip
                                          + " is not a loopback address, and plain TCP is for "
                                            "loopback only: use TLS, or allow insecure plain TCP");
      continue;
    }
    auto fd = platform::open_socket(i->ai_family, i->ai_protocol);
    if (fd.get() < 0) {
      if (is_out_of_descriptors(errno)) return own_fault(no_descriptor_message);
      result = no(errc::unreachable, text_of(errno));
      continue;
    }
    auto error = connect_until(fd.get(), i->ai_addr, i->ai_addrlen, end, cancel_fd);
    const auto here = error == 0 ? own_end(fd.get()) : numeric_address{};
    // If nothing listens on an ephemeral port, a socket may connect to itself.
    if (error == 0 && here.ip == there.ip && here.port == there.port) error = ECONNREFUSED;
    if (error == 0) return handshake(fd.release(), how, cancel_fd);
    result =
        no(errc::unreachable,
           "cannot connect to " + there.ip + ": "
               + (error == ETIMEDOUT
                      ? "no answer within " + std::to_string(how.connect_timeout.count()) + " ms"
                      : text_of(error)));
    result.is_port_closed = error == ECONNREFUSED;
    if (error == ECANCELED || error == ETIMEDOUT) return result;
  }
  return result;
}

dialer::found_name look_up(const address& name) {
  addrinfo hints{};
  hints.ai_family = AF_UNSPEC;
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (const auto error = ::getaddrinfo(name.host.c_str(), nullptr, &hints, &found); error != 0) {
    const auto why = error == EAI_SYSTEM ? text_of(errno) : std::string{::gai_strerror(error)};
    if (!can_open_socket()) return {{}, no_descriptor_message, false, /*is_own_fault=*/true};
    return {{}, "the name " + name.host + " cannot be resolved: " + why, error == EAI_NONAME};
  }
  const std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)> all{found, &::freeaddrinfo};
  dialer::found_name result;
  for (const auto* i = all.get(); i != nullptr; i = i->ai_next)
    if (auto ip = numeric(i->ai_addr, i->ai_addrlen).ip; !ip.empty())
      result.addresses.push_back({std::move(ip), name.port});
  if (result.addresses.empty()) result.why = "the name " + name.host + " has no address";
  return result;
}

// -- threads -----------------------------------------------------------------------

struct dialer::shared {
  /// Performs the request, and returns the call that reports its result.
  using task = std::function<std::function<void()>(int cancel_fd)>;

  explicit shared(std::size_t most) : most_threads(most) {}

  std::size_t most_threads;
  platform::wakeup cancel; ///< readable after `close`
  std::mutex mutex;  ///< guards what follows
  std::condition_variable work;
  std::deque<task> tasks;
  std::size_t threads = 0;
  std::size_t waiting = 0;
  bool closed = false;
  std::mutex calling; ///< held while a callback runs; never taken before `mutex`

  static void run(const std::shared_ptr<shared>& self) {
    std::unique_lock lock{self->mutex};
    for (;;) {
      if (self->tasks.empty() && self->waiting > 0) {
        --self->threads;
        return;
      }
      ++self->waiting;
      self->work.wait(lock, [&] { return self->closed || !self->tasks.empty(); });
      --self->waiting;
      if (self->closed) return;
      auto next = std::move(self->tasks.front());
      self->tasks.pop_front();
      lock.unlock();
      auto tell = next(self->cancel.fd());
      next = nullptr;
      {
        const std::lock_guard call{self->calling};
        lock.lock();
        const bool closed = self->closed;
        lock.unlock();
        if (closed) return;
        tell();
        tell = nullptr; // its captures must not outlive `close`
      }
      lock.lock();
    }
  }

  /// Returns false if there is no thread to carry it out.
  static bool add(const std::shared_ptr<shared>& self, task what) {
    auto& x = *self;
    const std::lock_guard lock{x.mutex};
    if (x.closed) return true;
    x.tasks.push_back(std::move(what));
    if (x.waiting < x.tasks.size() && x.threads < x.most_threads) {
      try {
        std::thread{run, self}.detach();
        ++x.threads;
      } catch (const std::system_error&) {
        // The existing threads go on.
        if (x.threads == 0) {
          x.tasks.pop_back();
          return false;
        }
      }
    }
    x.work.notify_one();
    return true;
  }

  void close() {
    std::deque<task> forgotten;
    {
      const std::lock_guard lock{mutex};
      closed = true;
      forgotten.swap(tasks);
    }
    cancel.signal();
    work.notify_all();
    const std::lock_guard wait_for_callback{calling};
  }
};

dialer::dialer(std::size_t threads, std::size_t look_up_threads, std::size_t passage_threads)
    : dials_(std::make_shared<shared>(std::max<std::size_t>(threads, 1))),
      look_ups_(std::make_shared<shared>(std::max<std::size_t>(look_up_threads, 1))),
      passages_(std::make_shared<shared>(std::max<std::size_t>(passage_threads, 1))) {}

dialer::~dialer() { close(); }

void dialer::ask(address where, std::shared_ptr<const dial_how> how, const callback& done) {
  const auto& threads = how->ticket.empty() ? dials_ : passages_;
  const bool added = shared::add(threads,
                                 [where = std::move(where), how = std::move(how),
                                  done](int cancel_fd) -> std::function<void()> {
                                   auto found =
                                       std::make_shared<outcome>(dial(where, *how, cancel_fd));
                                   return [found, done] { done(std::move(*found)); };
                                 });
  if (!added) done(own_fault(platform::no_thread_message));
}

void dialer::look_up(address name, const look_up_callback& done) {
  const bool added =
      shared::add(look_ups_, [name = std::move(name), done](int) -> std::function<void()> {
        auto found = cluster::look_up(name);
        return [found = std::move(found), done] { done(found); };
      });
  if (!added) done({{}, platform::no_thread_message, false, /*is_own_fault=*/true});
}

void dialer::close() {
  for (const auto& x : {dials_, look_ups_, passages_}) x->close();
}

} // namespace rollcall::cluster
