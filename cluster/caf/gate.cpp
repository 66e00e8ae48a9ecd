#include "cluster/caf/gate.hpp"

#include "base/address.hpp"
#include "base/descriptor.hpp"
#include "base/platform.hpp"
#include "cluster/caf/connection.hpp"
#include "cluster/runtime/process_clock.hpp"
#include "cluster/wire/packet.hpp"

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <condition_variable>
#include <cstddef>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <netdb.h>
#include <poll.h>
#include <set>
#include <string>
#include <sys/socket.h>
#include <system_error>
#include <thread>
#include <unistd.h>
#include <utility>
#include <vector>

namespace rollcall::cluster {

namespace {

constexpr const char* network_thread_blocked =
    "a link timed out although data of the peer had arrived, because CAF's network thread in this "
    "process is blocked or overloaded: check that no broker of the application blocks";

/// Returns true if the peer has closed the connection, and all that it sent has been read.
bool has_hung_up(int fd) {
  char next = 0;
  const auto n = ::recv(fd, &next, 1, MSG_PEEK);
  return n == 0 || (n < 0 && (errno == ECONNRESET || errno == EPIPE));
}

/// Returns true if the peer has begun a TLS handshake, and has closed the connection since.
bool has_abandoned_tls(int fd) {
  constexpr char handshake_record = 22;
  pollfd closed{fd, platform::peer_closed_event(), 0};
  char first = 0;
  return ::poll(&closed, 1, 0) > 0 && ::recv(fd, &first, 1, MSG_PEEK) == 1
         && first == handshake_record;
}

} // namespace

// -- the gate -----------------------------------------------------------------

namespace {

using std::chrono::milliseconds;
using steady = std::chrono::steady_clock;

constexpr milliseconds slow_end_after{3000};       ///< leaves time to log it before the process ends
constexpr milliseconds accept_retry_delay{200};    ///< after accept failed for lack of descriptors
constexpr milliseconds max_poll_interval{500};     ///< for changes that do not wake the thread
constexpr milliseconds replace_timeout{1000};      ///< until CAF has closed a replaced connection
constexpr milliseconds replace_check_interval{5};
constexpr int most_looks_for_ticket = 16;
constexpr milliseconds speak_first_after{100}; ///< without TLS, to a connection that says nothing
constexpr std::chrono::hours date_check_interval{1}; ///< of the ends of certificates

std::string slow_end_message(const std::set<std::string>& nodes) {
  const auto others = nodes.size() > 1 ? " and " + std::to_string(nodes.size() - 1) + " more" : "";
  return "the shutdown of this node is not confirmed by " + printable(*nodes.begin(), 64) + others
         + ", and links are cut after " + std::to_string(shutdown_grace.count())
         + " ms; a peer that misses the shutdown treats it as a crash: check that peer and its "
           "network";
}

const char* advice_for_listen_error(int error) {
  if (error == EMFILE || error == ENFILE) return "give this process more file descriptors";
  if (error == EACCES) return "this process may not use that port; choose a port above 1023";
  return "it is in use, or is not an address of this host; choose another, or port 0 for any free "
         "one";
}

} // namespace

struct gate::core {
  struct guest {
    admission by;
    std::string from;
    steady::time_point until;
    steady::time_point speak_at; ///< unless something comes before
    /// It may be a ticket that comes: looks that were taken so far; negative: it is none.
    int looks = 0;
    /// We connect to a go-between, and say this as soon as we are connected; then it is empty.
    std::string greeting{};
    bool fetched = false; ///< we connect, or have connected, to a go-between
  };
  /// An admitted connection that waits until CAF has closed those that it replaces.
  struct successor {
    std::unique_ptr<tcp_connection> connection;
    std::string from;
    steady::time_point until;
    steady::time_point replaced_by;
    open_connections::list replaced;
  };
  struct handed_over : mesh::link_deadline {
    std::shared_ptr<connection_state> state;
    std::string from; ///< empty: we dialed the connection
  };

  explicit core(gate_setup x)
      : setup(std::move(x)),
        connections(setup.ours.node, setup.limits, setup.silence_timeout,
                    setup.greeting_timeout + setup.link_timeout),
        passing(setup.passing, setup.summon,
                {setup.ours, [this](const std::string& node, rollcall::problem why) {
                   refuse(printable(node, 64), std::move(why));
                 }}) {}
  // The thread of the passages calls `refuse`, which uses members that are destroyed earlier.
  ~core() { passing.close(); }

  gate_setup setup;
  platform::wakeup wake; ///< readable when there is something to do
  descriptor listener;
  open_connections connections;
  passages passing;

  std::mutex mutex; ///< guards what follows
  std::vector<std::shared_ptr<connection_state>> dialed;
  std::vector<std::pair<address, std::string>> to_fetch; ///< go-between, ticket
  std::vector<std::pair<mesh::link_loss, std::string>> given_up;
  bool closing = false;
  std::condition_variable listener_closed;
  std::mutex calling; ///< held while a callback runs; never taken before `mutex`

  // Used by the thread only.
  std::list<guest> guests; ///< the oldest first
  std::list<successor> successors;
  std::vector<handed_over> handed_over_links;
  steady::time_point accept_after{};
  std::shared_ptr<const tls_context> tls; ///< the context that all connections were checked with
  steady::time_point files_at{};          ///< when to check its files
  steady::time_point dates_at{};          ///< when to check the ends of certificates

  void rouse() const { wake.signal(); }

  bool open_for_all() {
    const std::lock_guard lock{mutex};
    return !closing;
  }

  template <class F>
  void call(F f) {
    const std::lock_guard guard{calling};
    if (open_for_all()) f();
  }

  void refuse(const std::string& from, rollcall::problem why) {
    call([&] { setup.refused({from, std::move(why)}); });
  }
  void refuse(const guest& x, rollcall::problem why) {
    if (!x.fetched) refuse(x.from, std::move(why)); // else the peer reports it
  }

  void accept_some();
  void fetch_some();
  static bool greet(guest&);
  void advance(std::list<guest>::iterator);
  enum class first_bytes : std::uint8_t { unknown, ticket, ours };
  static first_bytes look_for_ticket(guest&);
  void pass_on(guest&);
  void speak_first(steady::time_point);
  void admit(std::unique_ptr<tcp_connection>, std::string from, steady::time_point until);
  void admit_successors(steady::time_point);
  void make_room();
  void drop_late(steady::time_point);
  bool is_finished(handed_over&) const;
  connection_refusal add(const std::shared_ptr<connection_state>&, open_connections::list& replaced);
  void look_at_certificates(steady::time_point);
  void look_after_young(steady::time_point);
  void wait_for_peers_to_close();
  static void run(const std::shared_ptr<core>&);
};

void gate::core::accept_some() {
  for (int i = 0; i < 64; ++i) {
    sockaddr_storage from{};
    socklen_t size = sizeof from;
    const int fd = platform::accept_connection(listener.get(), from, size).release();
    if (fd < 0) {
      if (errno == EINTR || errno == ECONNABORTED || errno == EPROTO) continue;
      if (errno == EAGAIN || errno == EWOULDBLOCK) return;
      // No descriptor or memory is available; an immediate retry would fail, too.
      accept_after = process_clock::now() + accept_retry_delay;
      refuse({}, {errc::limit_reached, "cannot accept connections (" + text_of(errno)
                                           + "): give this process more file descriptors"});
      return;
    }
    platform::enable_tcp_keepalive(fd, setup.silence_timeout);
    make_room();
    const auto ip = numeric(reinterpret_cast<const sockaddr*>(&from), size).ip;
    guests.push_back(
        {admission{fd, tls_role::server, setup.tls ? setup.tls->current() : nullptr, setup.ours},
         ip.empty() ? "unknown" : ip, process_clock::now() + setup.greeting_timeout,
         process_clock::now() + speak_first_after});
    const auto count = guests.size();
    advance(std::prev(guests.end()));
    // A slow node that began all TLS handshakes before it continued any would finish none in time.
    if (setup.tls != nullptr && guests.size() == count && guests.back().looks < 0) return;
  }
}

void gate::core::fetch_some() {
  decltype(to_fetch) all;
  {
    const std::lock_guard lock{mutex};
    all.swap(to_fetch);
  }
  for (const auto& [go_between, ticket] : all) {
    auto fd = begin_to_connect(go_between);
    if (!fd) continue;
    platform::enable_tcp_keepalive(fd.get(), setup.silence_timeout);
    make_room();
    const auto now = process_clock::now();
    guests.push_back({admission{fd.release(), tls_role::server,
                                setup.tls ? setup.tls->current() : nullptr, setup.ours},
                      go_between.host, now + setup.greeting_timeout, now, -1, greet_with(ticket),
                      true});
  }
}

/// Returns false if the go-between cannot be reached. A new connection has room for a greeting.
bool gate::core::greet(guest& x) {
  const auto text = std::exchange(x.greeting, {});
  return ::send(x.by.fd(), text.data(), text.size(), MSG_NOSIGNAL)
         == static_cast<ssize_t>(text.size());
}

/// Evicts the oldest unfinished handshake: a real peer finishes within milliseconds.
void gate::core::make_room() {
  std::erase_if(handed_over_links, [&](handed_over& x) { return is_finished(x); });
  const auto strangers =
      static_cast<std::size_t>(std::count_if(handed_over_links.begin(), handed_over_links.end(),
                                             [](const auto& x) { return !x.from.empty(); }));
  if (guests.size() + strangers < setup.limits.max_unfinished) return;
  const rollcall::problem why{
      errc::limit_reached,
      "more than " + std::to_string(setup.limits.max_unfinished)
          + " connections have not finished their handshake, so the oldest was dropped: raise "
            "--max-unfinished if they come from your nodes"};
  // The list is in order of admission, not of arrival.
  const auto oldest = std::min_element(
      handed_over_links.begin(), handed_over_links.end(), [](const auto& x, const auto& y) {
        return std::pair{x.from.empty(), x.until} < std::pair{y.from.empty(), y.until};
      });
  if (strangers == 0 || (!guests.empty() && guests.front().until <= oldest->until)) {
    refuse(guests.front(), why);
    guests.pop_front();
  } else {
    oldest->state->cut();
    refuse(oldest->from, why);
    handed_over_links.erase(oldest);
  }
}

/// Tells whether the connection greets with a ticket. The bytes stay in the socket.
gate::core::first_bytes gate::core::look_for_ticket(guest& x) {
  char first[ticket_greeting_size];
  const auto n = ::recv(x.by.fd(), first, sizeof first, MSG_PEEK);
  if (n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR))
    return first_bytes::unknown;
  const std::string_view seen{first, n > 0 ? static_cast<std::size_t>(n) : 0};
  const auto sign = looks_like_ticket(seen);
  const bool whole = sign == ticket_sign::yes && seen.size() == ticket_greeting_size;
  // Until there are enough bytes the socket does not count as readable, unless it is closed.
  const bool wait = !whole && n > 0 && sign != ticket_sign::no && ++x.looks < most_looks_for_ticket;
  const int enough = wait ? static_cast<int>(ticket_greeting_size) : 1;
  static_cast<void>(::setsockopt(x.by.fd(), SOL_SOCKET, SO_RCVLOWAT, &enough, sizeof enough));
  if (wait) return first_bytes::unknown;
  return whole ? first_bytes::ticket : first_bytes::ours;
}

void gate::core::pass_on(guest& x) {
  char greeting[ticket_greeting_size];
  const auto connection = x.by.take();
  const int fd = std::exchange(connection->fd, -1);
  const auto n = ::recv(fd, greeting, sizeof greeting, 0);
  const auto size = n > 0 ? static_cast<std::size_t>(n) : 0;
  const auto ticket =
      std::string_view{greeting, size}.substr(std::min(size, ticket_greeting_size - ticket_size));
  if (!passing.enter(fd, ticket))
    refuse(x.from, {errc::unreachable, "it presented an invalid relay ticket: the ticket "
                                       "was already used, or is older than 5 s"});
}

/// Without TLS both sides greet at once, and some programs wait for our greeting. A ticket comes
/// together with the connection.
void gate::core::speak_first(steady::time_point now) {
  if (setup.tls != nullptr) return;
  for (auto next = guests.begin(); next != guests.end();) {
    const auto i = next++;
    if (i->looks != 0 || i->speak_at > now) continue;
    // A ticket may have arrived while this process was paused.
    if (look_for_ticket(*i) == first_bytes::unknown && i->looks == 0) i->looks = -1;
    advance(i); // may remove it
  }
}

void gate::core::advance(std::list<guest>::iterator i) {
  if (!i->greeting.empty() && !greet(*i)) {
    guests.erase(i);
    return;
  }
  if (i->looks >= 0) {
    const auto first = look_for_ticket(*i);
    if (first == first_bytes::unknown) return;
    if (first == first_bytes::ticket) {
      pass_on(*i);
      guests.erase(i);
      return;
    }
    // A response would take the CPU time that the callers who still wait need.
    if (setup.tls != nullptr && has_abandoned_tls(i->by.fd())) {
      guests.erase(i);
      return;
    }
    i->looks = -1;
  }
  switch (i->by.advance()) {
  case admission::state::pending:
    return;
  case admission::state::failed:
    if (!i->by.self() && !i->by.is_abandoned()) refuse(*i, i->by.why());
    break;
  case admission::state::done:
    // After a pause, the backlog is full of attempts that their dialers have given up.
    if (!has_hung_up(i->by.fd())) admit(i->by.take(), i->from, i->until);
    break;
  }
  guests.erase(i);
}

void gate::core::admit(std::unique_ptr<tcp_connection> x, std::string from,
                       steady::time_point until) {
  open_connections::list replaced;
  if (auto why = add(x->state, replaced)) {
    if (!why.lost_race) refuse(from, {why.code, why.message});
    return;
  }
  successors.push_back({std::move(x), std::move(from), until, process_clock::now() + replace_timeout,
                        std::move(replaced)});
  admit_successors(process_clock::now());
}

void gate::core::admit_successors(steady::time_point now) {
  for (auto i = successors.begin(); i != successors.end();) {
    const bool free = std::all_of(i->replaced.begin(), i->replaced.end(),
                                  [](const auto& old) { return old->is_closed(); });
    if (!free && i->replaced_by > now) {
      ++i;
      continue;
    }
    handed_over_links.push_back({{i->until}, i->connection->state, i->from});
    call([&] { setup.admitted(std::move(i->connection)); });
    i = successors.erase(i);
  }
}

/// Takes a connection into the table. Its certificate was checked when the handshake began, and the
/// list of revoked ones may have changed since then.
connection_refusal gate::core::add(const std::shared_ptr<connection_state>& x,
                                  open_connections::list& replaced) {
  if (auto why = connections.add(x, replaced)) return why;
  if (x->certificate() == nullptr || !setup.tls->current()->revokes(*x->certificate())) return {};
  x->cut();
  return {{errc::bad_tls, "its certificate is revoked: issue a new certificate"}};
}

void gate::core::drop_late(steady::time_point now) {
  while (!guests.empty() && guests.front().until <= now) {
    const auto& x = guests.front();
    refuse(x, {errc::unreachable, "it connected, but did not finish within "
                                      + std::to_string(setup.greeting_timeout.count())
                                      + " ms: waited for " + x.by.waiting_for()});
    guests.pop_front();
  }
}

void gate::core::look_after_young(steady::time_point now) {
  bool is_not_reading = false;
  {
    const std::lock_guard lock{mutex};
    for (auto& x : std::exchange(dialed, {}))
      handed_over_links.push_back({{now + setup.greeting_timeout}, std::move(x), {}});
    for (const auto& [loss, node] : std::exchange(given_up, {}))
      if (connections.cut_after(loss, node) && loss.was_silent) is_not_reading = true;
  }
  if (is_not_reading) call([&] { setup.warned(network_thread_blocked); });
  admit_successors(now);
  std::erase_if(handed_over_links, [&](handed_over& x) {
    if (is_finished(x)) return true;
    if (x.until > now) return false;
    x.state->cut();
    if (!x.from.empty())
      refuse(x.from, {errc::unreachable,
                      x.is_extended ? "it connected, but did not establish a link within "
                                     + std::to_string(setup.link_timeout.count()) + " ms"
                               : "it connected, but sent nothing within "
                                     + std::to_string(setup.greeting_timeout.count()) + " ms"});
    return true;
  });
}

/// Returns true if the connection has a link or is closed.
bool gate::core::is_finished(handed_over& x) const {
  return x.state->is_closed()
         || x.is_met(x.state->has_spoken(), connections.is_linked(x.state->node()),
                     setup.link_timeout);
}

void gate::core::look_at_certificates(steady::time_point now) {
  if (setup.tls == nullptr) return;
  if (now >= files_at) {
    files_at = now + tls_source::poll_interval;
    if (auto wrong = setup.tls->reload_if_changed()) refuse({}, std::move(wrong));
  }
  auto latest = setup.tls->current();
  if (now >= dates_at || latest != tls) {
    dates_at = now + date_check_interval;
    for (auto& text : setup.tls->warnings(tls_lifetime::now()))
      call([&] { setup.warned(std::move(text)); });
  }
  if (latest == tls) return;
  tls = std::move(latest);
  std::vector<std::string> nodes;
  connections.cut_if([&](const connection_state& x) {
    const bool revoked = x.certificate() != nullptr && tls->revokes(*x.certificate());
    if (revoked) nodes.push_back(x.node());
    return revoked;
  });
  for (const auto& node : nodes)
    refuse(printable(node, 64),
           {errc::bad_tls, "its certificate is revoked, so its link was closed"});
}

/// CAF has this time to send what it has queued. This counts intervals, so that a pause of the
/// process does not use up the grace.
void gate::core::wait_for_peers_to_close() {
  constexpr milliseconds interval{20};
  for (milliseconds waited{0}; waited < shutdown_grace; waited += interval) {
    look_after_young(process_clock::now());
    const auto open = connections.nodes();
    if (open.empty()) return;
    if (waited == slow_end_after && setup.slow_end) setup.slow_end(slow_end_message(open));
    std::this_thread::sleep_for(interval);
  }
}

void gate::core::run(const std::shared_ptr<core>& self) {
  std::vector<pollfd> fds;
  std::vector<std::list<guest>::iterator> owners;
  while (self->open_for_all()) {
    auto now = process_clock::now();
    self->drop_late(now);
    self->speak_first(now);
    self->fetch_some();
    self->look_after_young(now);
    self->look_at_certificates(std::chrono::steady_clock::now());
    fds.assign({{self->wake.fd(), POLLIN, 0},
                {now < self->accept_after ? -1 : self->listener.get(), POLLIN, 0}});
    owners.clear();
    for (auto i = self->guests.begin(); i != self->guests.end(); ++i) {
      const short wanted = !i->greeting.empty() ? short{POLLOUT}
                           : i->looks < 0       ? i->by.wants()
                                                : short{POLLIN};
      fds.push_back({i->by.fd(), wanted, 0});
      owners.push_back(i);
    }
    auto wait = !self->wake ? max_poll_interval : milliseconds{-1};
    if (!self->handed_over_links.empty() || self->accept_after > now) wait = accept_retry_delay;
    if (!self->successors.empty()) wait = replace_check_interval;
    if (self->setup.tls != nullptr && wait.count() < 0) wait = tls_source::poll_interval;
    if (!self->guests.empty()) {
      const auto left =
          std::chrono::ceil<milliseconds>(self->guests.front().until - now) + milliseconds{1};
      wait = wait.count() < 0 ? left : std::min(wait, left);
      if (self->setup.tls == nullptr) wait = std::min(wait, speak_first_after);
    }
    if (::poll(fds.data(), fds.size(), static_cast<int>(wait.count())) < 0 && errno != EINTR)
      std::this_thread::sleep_for(accept_retry_delay);
    self->wake.reset();
    for (std::size_t i = 0; i < owners.size(); ++i)
      if (fds[i + 2].revents != 0) self->advance(owners[i]);
    if (fds[1].revents != 0) self->accept_some();
  }
  {
    const std::lock_guard lock{self->mutex};
    self->listener.close();
  }
  self->listener_closed.notify_all();
  self->guests.clear();
  self->successors.clear();
  self->wait_for_peers_to_close();
  self->connections.cut_if([](const connection_state&) { return true; });
}

gate::gate(gate_setup x) : core_(std::make_shared<core>(std::move(x))) {
  if (core_->setup.tls == nullptr) return;
  core_->tls = core_->setup.tls->current();
  core_->setup.tls->on_change([weak = std::weak_ptr<core>{core_}] {
    if (const auto self = weak.lock()) self->rouse();
  });
}

gate::~gate() { close(); }

gate::opened gate::open(const std::string& host, std::uint16_t port) {
  opened result;
  auto fail = [&](const std::string& reason, int error = 0) {
    result.problem = {errc::cannot_listen, "cannot listen on " + to_string(address{host, port}) + ": "
                                               + advice_for_listen_error(error) + " (" + reason + ")"};
    return result;
  };
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_NUMERICSERV | AI_PASSIVE;
  addrinfo* found = nullptr;
  if (const auto error = ::getaddrinfo(host.c_str(), std::to_string(port).c_str(), &hints, &found);
      error != 0)
    return fail(::gai_strerror(error));
  const std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)> addresses{found, &::freeaddrinfo};
  int last_error = EADDRNOTAVAIL;
  descriptor fd;
  for (const auto* i = addresses.get(); i != nullptr; i = i->ai_next) {
    fd = platform::open_socket(i->ai_family, i->ai_protocol);
    const int on = 1; // reuse the port of a killed process at once
    if (fd && ::setsockopt(fd.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0
        && ::bind(fd.get(), i->ai_addr, i->ai_addrlen) == 0 && ::listen(fd.get(), 128) == 0)
      break;
    last_error = errno;
    fd.close();
  }
  if (!fd) return fail(text_of(last_error), last_error);
  const auto own = own_end(fd.get());
  if (own.port.empty()) return fail("its port is not known");
  core_->listener = std::move(fd);
  try {
    std::thread{core::run, core_}.detach();
  } catch (const std::system_error&) {
    core_->listener.close();
    return {0, {errc::limit_reached, platform::no_thread_message}};
  }
  result.port = static_cast<std::uint16_t>(std::stoul(own.port));
  return result;
}

connection_refusal gate::watch(const std::shared_ptr<connection_state>& x) {
  open_connections::list replaced;
  if (auto why = core_->add(x, replaced)) {
    x->cut();
    return why;
  }
  const auto end = std::chrono::steady_clock::now() + replace_timeout;
  for (const auto& old : replaced) old->wait_until_closed(end);
  {
    const std::lock_guard lock{core_->mutex};
    core_->dialed.push_back(x);
  }
  core_->rouse();
  return {};
}

void gate::fetch(address go_between, std::string ticket) {
  {
    const std::lock_guard lock{core_->mutex};
    core_->to_fetch.emplace_back(std::move(go_between), std::move(ticket));
  }
  core_->rouse();
}

passages& gate::passing() noexcept { return core_->passing; }

open_connections& gate::connections() noexcept { return core_->connections; }

void gate::close_after(mesh::link_loss loss, const std::string& node) {
  if (loss.ends_relays) core_->passing.end_of(node);
  {
    const std::lock_guard lock{core_->mutex};
    core_->given_up.emplace_back(loss, node);
  }
  core_->rouse();
}

void gate::close() {
  {
    std::unique_lock lock{core_->mutex};
    // The thread may be polling the listener, so only the thread closes it.
    const bool port_is_free = std::exchange(core_->closing, true) || !core_->listener
                              || platform::stop_listening(core_->listener.get());
    core_->rouse();
    if (!port_is_free)
      core_->listener_closed.wait_for(lock, shutdown_grace, [this] { return !core_->listener; });
  }
  core_->passing.close();
  const std::lock_guard wait_for_callback{core_->calling};
}

} // namespace rollcall::cluster
