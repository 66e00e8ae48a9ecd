#include "phoenix/dialer.hpp"

#include <arpa/inet.h>
#include <cerrno>
#include <cstring>
#include <ei.h>
#include <fcntl.h>
#include <netdb.h>
#include <optional>

namespace rollcall::phoenix {

namespace {

constexpr unsigned patience_ms = 3000;
constexpr std::size_t dials_at_once = 8;

std::optional<in_addr> resolve(const std::string& host) {
  addrinfo how{};
  how.ai_family = AF_INET; // libei supports only IPv4
  how.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (::getaddrinfo(host.c_str(), nullptr, &how, &found) != 0 || found == nullptr) return {};
  sockaddr_in address{};
  std::memcpy(&address, found->ai_addr, sizeof address);
  ::freeaddrinfo(found);
  return address.sin_addr;
}

bool is_loopback(in_addr x) { return ntohl(x.s_addr) >> 24 == 127; }

std::string without_outer_spaces(const std::string& x) {
  const auto first = x.find_first_not_of(' ');
  return first == std::string::npos ? x : x.substr(first, x.find_last_not_of(' ') + 1 - first);
}

/// `result`: what libei returned; it tells the step that failed.
std::string reason(int result, int error, const node_name& node) {
  if (result == ERL_NO_PORT && error == EIO)
    return "epmd on " + node.host + " has no node named \"" + node.alive
           + "\": is it running, with --name " + node.alive + "@" + node.host + "?";
  if (result == ERL_NO_PORT && error == ECONNREFUSED)
    return "no epmd responds on " + node.host + ": no Erlang node is running there";
  if (result == ERL_ERROR && error == EIO)
    return "the Erlang node rejected the connection: check the cookie, that its --name is "
           + node.alive + "@" + node.host + ", and that no other node has this bridge's name";
  return std::strerror(error);
}

} // namespace

node_name split_node_name(const std::string& name) {
  const auto at = name.rfind('@');
  if (at == std::string::npos) return {};
  return {name.substr(0, at), name.substr(at + 1)};
}

bool is_loopback_host(const std::string& host) {
  const auto x = resolve(host);
  return x && is_loopback(*x);
}

dialer::dialer(dial_options o, on_result on) : options_(std::move(o)), on_result_(std::move(on)) {
  ::ei_init();
  for (std::size_t i = 0; i < dials_at_once; ++i) threads_.emplace_back([this] { run(); });
}

dialer::~dialer() {
  stop();
  for (auto& t : threads_) t.join();
}

void dialer::stop() {
  {
    std::lock_guard guard(mutex_);
    ends_ = true;
  }
  changed_.notify_all();
}

void dialer::dial(std::string node) {
  {
    std::lock_guard guard(mutex_);
    queue_.push_back(std::move(node));
  }
  changed_.notify_one();
}

void dialer::run() {
  std::unique_lock guard(mutex_);
  while (true) {
    changed_.wait(guard, [&] { return ends_ || !queue_.empty(); });
    if (ends_) return;
    const auto node = std::move(queue_.front());
    queue_.pop_front();
    guard.unlock();
    dial_now(node);
    guard.lock();
  }
}

void dialer::dial_now(const std::string& node) {
  const auto own = split_node_name(options_.name);
  const auto other = split_node_name(node);
  auto address = resolve(other.host);
  if (!address) return on_result_(node, -1, "cannot resolve " + other.host);
  if (!options_.insecure && !is_loopback(*address))
    return on_result_(node, -1,
                      "the node is not on a loopback address: use a tunnel, or set --insecure");
  // Erlang keeps the spaces in its own cookie file, but in a copy they are usually an accident.
  const auto trimmed = without_outer_spaces(options_.cookie);
  const bool first_choice = trims_cookie_;
  std::string why;
  for (const bool trims : {first_choice, !first_choice}) {
    ei_cnode self;
    if (::ei_connect_xinit(&self, own.host.c_str(), own.alive.c_str(), options_.name.c_str(),
                           nullptr, (trims ? trimmed : options_.cookie).c_str(), options_.creation)
        != 0)
      return on_result_(node, -1, "libei does not accept this name or cookie");
    std::string alive = other.alive;
    errno = 0;
    const int fd = ::ei_xconnect_tmo(&self, &*address, alive.data(), patience_ms);
    if (fd >= 0) {
      trims_cookie_ = trims;
      ::fcntl(fd, F_SETFD, FD_CLOEXEC); // libei opens its sockets without this flag
      return on_result_(node, fd, {});
    }
    const int error = erl_errno != 0 ? erl_errno : errno;
    why = reason(fd, error, other);
    if (fd != ERL_ERROR || error != EIO || trimmed == options_.cookie) break;
  }
  on_result_(node, -1, why);
}

} // namespace rollcall::phoenix
