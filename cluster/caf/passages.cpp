#include "cluster/caf/passages.hpp"

#include "base/descriptor.hpp"
#include "base/platform.hpp"
#include "cluster/caf/connection.hpp"
#include "cluster/caf/openssl_use.hpp"
#include "cluster/caf/peer_user.hpp"
#include "cluster/runtime/process_clock.hpp"
#include "cluster/wire/preamble.hpp"

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstring>
#include <list>
#include <map>
#include <mutex>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/crypto.h>
#include <openssl/rand.h>
#include <optional>
#include <poll.h>
#include <sys/socket.h>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

namespace rollcall::cluster {

namespace {

using moment = std::chrono::steady_clock::time_point;

constexpr std::size_t passage_block = 128 * 1024; ///< read at a time
constexpr std::chrono::milliseconds budget_step{10};

void set_nodelay(int fd) {
  const int on = 1;
  static_cast<void>(::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on));
}

bool would_block() { return errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR; }

instant instant_of(moment x) { return duration_cast<instant>(x.time_since_epoch()); }

/// Returns an empty string if the system has no random bytes.
std::string new_secret() {
  unsigned char secret[ticket_size];
  const openssl_use in_use;
  if (!in_use || RAND_bytes(secret, sizeof secret) != 1) return {};
  return {reinterpret_cast<const char*>(secret), sizeof secret};
}

bool equal_in_constant_time(std::string_view a, std::string_view b) {
  return a.size() == b.size() && CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

} // namespace

/// One of the two connections, and the bytes from there that the other end has not taken yet.
struct passage_end {
  descriptor fd;
  std::string rest;
  std::size_t taken = 0; ///< of `rest`
  bool ended = false;    ///< nothing more comes from there
  bool told = false;     ///< the other end knows that
  // For the check of users:
  bool is_loopback = false;
  std::optional<peer_user> user; ///< from its first bytes on
  bool own_user_only = false;
  bool reads_refusals = false; ///< 1.0.0 would take a refusal for a connection of the relay itself
};

struct passage_pair {
  std::uint64_t number = 0;
  std::string asker;
  std::string node;
  passage_end ends[2]; ///< asker, node
  bool connecting = false;
  bool carries = false; ///< both ends are there
  bool over = false;
  moment until; ///< when it ends unless something happens
};

/// What the passages of one node may still carry.
struct passage_budget {
  double left = 0;
  moment at;
};

struct passages::core {
  core(passage_limits x, summon f, passage_guard g)
      : limits(x), call_for(std::move(f)), guard(std::move(g)) {}

  const passage_limits limits;
  const summon call_for;
  const passage_guard guard;
  std::optional<platform::wakeup> wake; ///< wakes the thread; there before it starts

  mutable std::mutex mutex; ///< guards what follows
  mesh::relay_tickets tickets{limits};
  std::vector<std::pair<descriptor, mesh::relay_ticket>> arrived;
  std::vector<std::string> gone; ///< nodes whose passages end
  std::thread thread;
  bool closing = false;

  std::atomic<std::uint64_t> open{0}, opened{0}, refused{0}, bytes{0};

  // Used by the thread only.
  std::list<passage_pair> all;
  std::map<std::string, passage_budget> budgets;
  std::uint64_t last = 0;
  std::vector<char> block = std::vector<char>(passage_block);

  void rouse() const {
    if (wake) wake->signal();
  }
  void run();
  bool look_at_news(moment now);
  void begin(descriptor, mesh::relay_ticket, moment now);
  void connect_ends(passage_pair&, moment now);
  void start_to_carry(passage_pair&, moment now);
  void examine(passage_end&);
  void check_users(passage_pair&) const;
  static bool is_held(const passage_end& from, const passage_end& to);
  double& budget_of(const std::string& asker, moment now);
  void carry(passage_pair&, const short (&events)[2], moment now);
  bool read_from(passage_end&, passage_end& to, double& budget);
  static bool write_rest(passage_end& from, passage_end& to);
  void finish(moment now);
};

passages::passages(passage_limits x, summon f, passage_guard guard)
    : core_(std::make_unique<core>(x, std::move(f), std::move(guard))) {}

passages::~passages() { close(); }

passages::opened passages::open(const std::string& asker, const std::string& node, address where) {
  auto& x = *core_;
  const auto no = [&](std::string why) {
    ++x.refused;
    return opened{std::unexpect, problem{errc::limit_reached, std::move(why)}};
  };
  const auto now = process_clock::now();
  const std::lock_guard lock{x.mutex};
  if (x.closing) return no("the relay is shutting down");
  if (!x.thread.joinable()) {
    if (!x.wake || !*x.wake) x.wake.emplace();
    if (!*x.wake) return no("the relay has no file descriptors left");
    try {
      x.thread = std::thread{[&x] { x.run(); }};
    } catch (const std::system_error&) {
      return no("the relay cannot start a thread");
    }
  }
  auto ticket = new_secret();
  if (ticket.empty()) return no("the relay cannot generate random numbers");
  if (auto full = x.tickets.issue({ticket, asker, node, std::move(where)}, instant_of(now)))
    return no(std::move(full.message));
  return ticket;
}

bool passages::enter(int socket, std::string_view ticket) {
  descriptor fd{socket};
  auto& x = *core_;
  const auto now = process_clock::now();
  const std::lock_guard lock{x.mutex};
  auto found = x.tickets.redeem(ticket, instant_of(now), equal_in_constant_time);
  if (!found || x.closing) {
    ++x.refused;
    return false;
  }
  x.arrived.emplace_back(std::move(fd), std::move(*found));
  x.rouse();
  return true;
}

void passages::end_of(const std::string& node) {
  auto& x = *core_;
  const std::lock_guard lock{x.mutex};
  if (!x.thread.joinable()) return;
  x.tickets.revoke(node);
  x.gone.push_back(node);
  x.rouse();
}

passage_counts passages::counts() const {
  return {core_->open, core_->opened, core_->refused, core_->bytes};
}

void passages::close() {
  std::thread ends;
  {
    const std::lock_guard lock{core_->mutex};
    core_->closing = true;
    ends.swap(core_->thread);
  }
  core_->rouse();
  if (ends.joinable()) ends.join();
}

// -- the thread ----------------------------------------------------------------------

void passages::core::begin(descriptor fd, mesh::relay_ticket t, moment now) {
  set_nodelay(fd.get());
  platform::enable_tcp_keepalive(fd.get(), limits.link_silence);
  if (t.waiting != 0) {
    for (auto& x : all) {
      if (x.number != t.waiting || x.over) continue;
      x.ends[1].fd = std::move(fd);
      start_to_carry(x, now);
      break;
    }
    return; // or the asker has gone, and the connection is closed
  }
  auto& x = all.emplace_back();
  ++open;
  x.number = ++last;
  x.asker = t.asker;
  x.node = t.node;
  x.ends[0].fd = std::move(fd);
  x.until = now + limits.connect_timeout;
  if (!t.where.empty()) {
    x.ends[1].fd = begin_to_connect(t.where);
    x.connecting = x.ends[1].fd.get() >= 0;
    x.over = !x.connecting;
    return;
  }
  auto ticket = new_secret();
  if (!ticket.empty()) {
    const std::lock_guard lock{mutex};
    tickets.issue_second(t, ticket, x.number, instant_of(x.until));
  }
  x.over = ticket.empty();
  if (!x.over) call_for(x.node, x.asker, std::move(ticket));
}

/// Returns false if the thread has to end.
bool passages::core::look_at_news(moment now) {
  decltype(arrived) fresh;
  decltype(gone) lost;
  {
    const std::lock_guard lock{mutex};
    if (closing) return false;
    fresh.swap(arrived);
    lost.swap(gone);
  }
  for (auto& [fd, ticket] : fresh) begin(std::move(fd), std::move(ticket), now);
  for (const auto& node : lost)
    for (auto& x : all) x.over = x.over || x.asker == node || x.node == node;
  return true;
}

/// The socket to the far end can be written: it is connected, or that has failed.
void passages::core::connect_ends(passage_pair& x, moment now) {
  int error = 0;
  socklen_t size = sizeof error;
  auto& far = x.ends[1];
  x.connecting = false;
  x.over = ::getsockopt(far.fd.get(), SOL_SOCKET, SO_ERROR, &error, &size) != 0 || error != 0;
  if (x.over) return;
  set_nodelay(far.fd.get());
  platform::enable_tcp_keepalive(far.fd.get(), limits.link_silence);
  start_to_carry(x, now);
}

void passages::core::start_to_carry(passage_pair& x, moment now) {
  for (auto& end : x.ends) end.is_loopback = has_loopback_peer(end.fd.get());
  x.carries = true;
  ++opened;
  x.until = now + limits.silence;
}

/// Looks at the first bytes of an end, which stay in its socket.
void passages::core::examine(passage_end& x) {
  const auto n = ::recv(x.fd.get(), block.data(), preamble_head_size + max_preamble_body, MSG_PEEK);
  if (n < 0 && would_block()) return;
  const auto theirs = first_preamble({block.data(), n > 0 ? static_cast<std::size_t>(n) : 0});
  x.user = check_peer_user(x.fd.get(), theirs ? theirs->user : std::nullopt);
  // On loopback, a node's preamble arrives in one piece. If it does not, assume the default.
  x.own_user_only = theirs ? theirs->own_user_only : x.user->is_own;
  x.reads_refusals = theirs && theirs->user;
}

/// Ends the passage if it would bring another user to a node that links only with its own.
void passages::core::check_users(passage_pair& x) const {
  if (!guard.ours.own_user_only && std::ranges::none_of(x.ends, &passage_end::own_user_only))
    return;
  for (const std::size_t i : {0u, 1u}) {
    const auto& user = x.ends[i].user;
    if (!user || user->is_own) continue;
    x.over = true;
    if (!user->problem) continue;
    guard.refused(i == 0 ? x.asker : x.node, user->problem);
    if (user->problem.code != errc::not_loopback) return;
    auto refusal = guard.ours;
    refusal.users_differ = true;
    const auto text = encode(refusal);
    for (const auto& end : x.ends)
      if (end.reads_refusals) ::send(end.fd.get(), text.data(), text.size(), MSG_NOSIGNAL);
    return;
  }
}

/// The bytes of another user wait until the receiver has said whether it accepts that. A node that
/// gets no bytes speaks first (gate.cpp), and one beyond loopback has no such demand.
bool passages::core::is_held(const passage_end& from, const passage_end& to) {
  return from.user && !from.user->is_own && to.is_loopback && !to.user;
}

double& passages::core::budget_of(const std::string& asker, moment now) {
  const auto most = static_cast<double>(limits.bytes_per_second);
  const auto [i, is_new] = budgets.try_emplace(asker, passage_budget{most, now});
  auto& x = i->second;
  x.left = std::min(most, x.left + most * std::chrono::duration<double>(now - x.at).count());
  x.at = now;
  return x.left;
}

/// Returns false if the connection to the receiver is broken.
bool passages::core::write_rest(passage_end& from, passage_end& to) {
  while (from.taken < from.rest.size()) {
    const auto n = ::send(to.fd.get(), from.rest.data() + from.taken, from.rest.size() - from.taken,
                          MSG_NOSIGNAL);
    if (n < 0) return would_block();
    from.taken += static_cast<std::size_t>(n);
  }
  from.rest = {};
  from.taken = 0;
  return true;
}

/// Passes on one block. Returns false if one of the connections is broken.
bool passages::core::read_from(passage_end& from, passage_end& to, double& budget) {
  const auto n = ::recv(from.fd.get(), block.data(), block.size(), 0);
  if (n < 0) return would_block();
  if (n == 0) {
    from.ended = true;
    return true;
  }
  const auto size = static_cast<std::size_t>(n);
  bytes += size;
  budget -= static_cast<double>(size);
  const auto sent = ::send(to.fd.get(), block.data(), size, MSG_NOSIGNAL);
  if (sent < 0 && !would_block()) return false;
  const auto done = sent < 0 ? std::size_t{0} : static_cast<std::size_t>(sent);
  from.rest.assign(block.data() + done, size - done);
  return true;
}

void passages::core::carry(passage_pair& x, const short (&events)[2], moment now) {
  auto& budget = budget_of(x.asker, now);
  if (guard.ours.user) {
    for (const std::size_t i : {0u, 1u})
      if (!x.ends[i].user && (events[i] & (POLLIN | POLLHUP)) != 0) examine(x.ends[i]);
    check_users(x);
    if (x.over) return;
  }
  for (const std::size_t i : {0u, 1u}) {
    auto& from = x.ends[i];
    auto& to = x.ends[1 - i];
    if ((events[i] & (POLLERR | POLLNVAL)) != 0) x.over = true;
    if (events[i] != 0) x.until = now + limits.silence;
    if (!from.rest.empty() && (events[1 - i] & POLLOUT) != 0 && !write_rest(from, to))
      x.over = true;
    const bool is_cleared = !guard.ours.user || (from.user && !is_held(from, to));
    if (is_cleared && from.rest.empty() && !from.ended && budget > 0
        && (events[i] & (POLLIN | POLLHUP)) != 0 && !read_from(from, to, budget))
      x.over = true;
    if (from.ended && from.rest.empty() && !std::exchange(from.told, true))
      static_cast<void>(::shutdown(to.fd.get(), SHUT_WR));
  }
  x.over = x.over || (x.ends[0].told && x.ends[1].told);
}

/// Removes the passages that are over; closes their connections.
void passages::core::finish(moment now) {
  for (auto i = all.begin(); i != all.end();) {
    if (!i->over && i->until > now) {
      ++i;
      continue;
    }
    --open;
    const std::lock_guard lock{mutex};
    if (tickets.release(i->asker)) budgets.erase(i->asker);
    i = all.erase(i);
  }
}

void passages::core::run() {
  if (!wake) return;
  const auto& alarm = *wake;
  std::vector<pollfd> fds;
  while (look_at_news(process_clock::now())) {
    auto now = process_clock::now();
    finish(now);
    fds.assign({{alarm.fd(), POLLIN, 0}});
    auto next = now + limits.silence;
    for (auto& x : all) {
      next = std::min(next, x.until);
      const bool may_read = x.carries && budget_of(x.asker, now) > 0;
      if (x.carries && !may_read) next = std::min(next, now + budget_step);
      for (const std::size_t i : {0u, 1u}) {
        const auto& from = x.ends[i];
        const auto& to = x.ends[1 - i];
        int events = 0;
        if (may_read && !from.ended && from.rest.empty() && !is_held(from, to)) events |= POLLIN;
        if (!to.rest.empty() || (x.connecting && i == 1)) events |= POLLOUT;
        // The asker may give up while the far end is not there yet.
        if (!x.carries && i == 0) events |= platform::peer_closed_event();
        // A closed connection is always ready: wait for the other one only.
        fds.push_back({events == 0 ? -1 : from.fd.get(), static_cast<short>(events), 0});
      }
    }
    const auto wait = std::chrono::ceil<std::chrono::milliseconds>(next - now).count();
    if (::poll(fds.data(), fds.size(), static_cast<int>(std::max<long long>(wait, 0))) < 0
        && errno != EINTR)
      std::this_thread::sleep_for(budget_step);
    alarm.reset();
    now = process_clock::now();
    std::size_t at = 1;
    for (auto& x : all) {
      const short events[2] = {fds[at].revents, fds[at + 1].revents};
      at += 2;
      if (x.carries)
        carry(x, events, now);
      else if (x.connecting && events[1] != 0)
        connect_ends(x, now);
      if (!x.carries && events[0] != 0) x.over = true;
    }
  }
  all.clear();
  open = 0;
  const std::lock_guard lock{mutex};
  arrived.clear();
}

} // namespace rollcall::cluster
