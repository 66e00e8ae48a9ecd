#include "base/platform.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <cerrno>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstring>
#include <fcntl.h>
#include <fstream>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <sstream>
#include <thread>
#include <tuple>
#include <unistd.h>

#if defined(__linux__) && !defined(ROLLCALL_PORTABLE)
#  define ROLLCALL_USE_LINUX_CALLS
#  include <linux/inet_diag.h>
#  include <linux/netlink.h>
#  include <linux/sock_diag.h>
#  include <sched.h>
#  include <sys/eventfd.h>
#endif

namespace rollcall::platform {

namespace {

/// All options that are set here are optimizations, so a failure is ignored.
void set_socket_option(int fd, int level, int option, int value) noexcept {
  static_cast<void>(::setsockopt(fd, level, option, &value, sizeof value));
}

std::size_t cpus_of_host() noexcept { return std::max(1U, std::thread::hardware_concurrency()); }

std::ifstream open_system_file(const std::string& path) {
  std::ifstream file{path};
  file.imbue(std::locale::classic()); // In the application's locale, a space may group digits.
  return file;
}

/// Reads the files of cgroup v2 or v1. A group without a quota has "max" or -1 in them.
std::optional<std::size_t> quota_of_group(const std::string& directory) {
  const auto open = [&](const char* name) { return open_system_file(directory + name); };
  std::int64_t quota = 0;
  std::int64_t period = 0;
  if (!(open("/cpu.max") >> quota >> period)) {
    open("/cpu.cfs_quota_us") >> quota;
    open("/cpu.cfs_period_us") >> period;
  }
  if (quota <= 0 || period <= 0) return std::nullopt;
  return static_cast<std::size_t>((quota - 1) / period + 1);
}

} // namespace

#ifdef ROLLCALL_USE_LINUX_CALLS

namespace {

constexpr int socket_flags = SOCK_CLOEXEC | SOCK_NONBLOCK;

/// TCP doubles the time between retransmissions, so after an outage of some seconds it would resume
/// only as many seconds later. Linux 6.15 has a limit for that time; older kernels ignore it.
void limit_retransmission_interval(int fd, int interval_s) noexcept {
#  ifdef TCP_RTO_MAX_MS
  constexpr int option = TCP_RTO_MAX_MS;
#  else
  constexpr int option = 44; // Older headers have no name for it.
#  endif
  // Linux accepts 1 to 120 s, and gives up after about 15 such intervals.
  set_socket_option(fd, IPPROTO_TCP, option, 1000 * std::min(interval_s, 120));
}

/// One end of a TCP connection, in network byte order. An IPv4 address is mapped into IPv6.
struct tcp_end {
  std::array<std::uint32_t, 4> ip{};
  std::uint16_t port = 0;

  bool is_ipv4() const noexcept { return ip[0] == 0 && ip[1] == 0 && ip[2] == htonl(0xffff); }
};

std::optional<tcp_end> end_of(int fd, decltype(&::getsockname) get_name) noexcept {
  sockaddr_in6 six{};
  socklen_t size = sizeof six;
  if (get_name(fd, reinterpret_cast<sockaddr*>(&six), &size) != 0) return std::nullopt;
  if (six.sin6_family == AF_INET6)
    return tcp_end{std::bit_cast<decltype(tcp_end::ip)>(six.sin6_addr), six.sin6_port};
  sockaddr_in four{};
  std::memcpy(&four, &six, sizeof four);
  return tcp_end{{0, 0, htonl(0xffff), four.sin_addr.s_addr}, four.sin_port};
}

/// In a user namespace, all users without a mapping have one ID, which is usually that of `nobody`.
bool may_be_unmapped(std::uint32_t user) {
  std::uint32_t overflow = 65'534;
  if (std::uint32_t set = 0; open_system_file("/proc/sys/kernel/overflowuid") >> set)
    overflow = set;
  if (user != overflow) return false;
  auto map = open_system_file("/proc/self/uid_map");
  if (!map) return ::access("/proc/self", F_OK) != 0; // The kernel may have no user namespaces.
  std::uint32_t inside = 0, outside = 0, count = 0;
  return !(map >> inside >> outside >> count) || count != UINT32_MAX;
}

/// A socket that no process has is listed without an inode, and often with the ID of root.
socket_owner owner_of_socket(std::uint32_t user, std::uint64_t inode) {
  if (inode == 0) return socket_owner::nobody;
  if (user != ::geteuid()) return socket_owner::other_user;
  if (!may_be_unmapped(user)) return socket_owner::own_user;
  errno = EOVERFLOW;
  return socket_owner::unknown;
}

/// Asks sock_diag(7) for the socket that is bound to `from` and connected to `to`.
std::optional<inet_diag_msg> find_socket(const tcp_end& from, const tcp_end& to) noexcept {
  const descriptor kernel{::socket(AF_NETLINK, SOCK_RAW | socket_flags, NETLINK_SOCK_DIAG)};
  if (!kernel) return std::nullopt;
  struct {
    nlmsghdr head;
    inet_diag_req_v2 body;
  } request{};
  request.head.nlmsg_len = sizeof request;
  request.head.nlmsg_type = SOCK_DIAG_BY_FAMILY;
  request.head.nlmsg_flags = NLM_F_REQUEST;
  request.body.sdiag_family = AF_INET6; // Linux finds IPv4 sockets by their mapped addresses, too.
  request.body.sdiag_protocol = IPPROTO_TCP;
  request.body.idiag_states = ~0U;
  auto& id = request.body.id;
  id.idiag_sport = from.port;
  id.idiag_dport = to.port;
  std::ranges::copy(from.ip, id.idiag_src);
  std::ranges::copy(to.ip, id.idiag_dst);
  std::ranges::fill(id.idiag_cookie, INET_DIAG_NOCOOKIE);
  struct {
    nlmsghdr head;
    inet_diag_msg body;
  } response{};
  // The response is there when `send` returns. Without a connection, it can name a listener.
  if (::send(kernel.get(), &request, sizeof request, 0) < 0
      || ::recv(kernel.get(), &response, sizeof response, 0) != ssize_t{sizeof response}
      || response.head.nlmsg_type != SOCK_DIAG_BY_FAMILY || response.body.id.idiag_dport != to.port)
    return std::nullopt;
  return response.body;
}

/// Spells an address as /proc/net/tcp or /proc/net/tcp6 does.
std::string in_proc(const tcp_end& x, bool as_ipv4) {
  std::array<char, 40> text{};
  std::snprintf(text.data(), text.size(), "%08X%08X%08X%08X:%04X", x.ip[0], x.ip[1], x.ip[2],
                x.ip[3], ntohs(x.port));
  return text.data() + (as_ipv4 ? 24 : 0);
}

} // namespace

descriptor open_socket(int family, int protocol) noexcept {
  return descriptor{::socket(family, SOCK_STREAM | socket_flags, protocol)};
}

descriptor accept_connection(int listener, sockaddr_storage& from, socklen_t& size) noexcept {
  return descriptor{::accept4(listener, reinterpret_cast<sockaddr*>(&from), &size, socket_flags)};
}

std::pair<descriptor, descriptor> open_socket_pair() noexcept {
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_STREAM | socket_flags, 0, ends.data()) != 0) ends = {-1, -1};
  return {descriptor{ends[0]}, descriptor{ends[1]}};
}

bool stop_listening(int listener) noexcept { return ::shutdown(listener, SHUT_RDWR) == 0; }

std::optional<bool> is_path_dead(int fd, std::chrono::milliseconds timeout) noexcept {
  constexpr unsigned max_retransmissions = 3;
  tcp_info info{};
  socklen_t size = sizeof info;
  if (::getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0) return std::nullopt;
  // A socket whose own address was removed cannot send, so it counts no retransmissions.
  return info.tcpi_retransmits >= max_retransmissions
         || std::chrono::milliseconds{info.tcpi_last_ack_recv} >= timeout;
}

short peer_closed_event() noexcept { return POLLRDHUP; }

std::optional<std::uint32_t> comparable_user() noexcept { return ::geteuid(); }

socket_owner owner_of_peer(int fd) {
  const auto here = end_of(fd, ::getsockname), there = end_of(fd, ::getpeername);
  if (!here || !there) return socket_owner::nobody; // The connection was reset.
  // Emulators, sandboxes and small kernels lack sock_diag.
  const auto found = find_socket(*there, *here);
  return found ? owner_of_socket(found->idiag_uid, found->idiag_inode) : owner_of_peer_in_proc(fd);
}

socket_owner owner_of_peer_in_proc(int fd) {
  const auto here = end_of(fd, ::getsockname), there = end_of(fd, ::getpeername);
  if (!here || !there) return socket_owner::nobody;
  for (const bool as_ipv4 : {true, false}) {
    if (as_ipv4 && !there->is_ipv4()) continue;
    const auto addresses = ": " + in_proc(*there, as_ipv4) + " " + in_proc(*here, as_ipv4) + " ";
    auto table = open_system_file(as_ipv4 ? "/proc/self/net/tcp" : "/proc/self/net/tcp6");
    if (!table) return socket_owner::unknown;
    for (std::string line; std::getline(table, line);) {
      const auto at = line.find(addresses);
      if (at == line.npos) continue;
      std::istringstream columns{line.substr(at + addresses.size())};
      columns.imbue(std::locale::classic());
      std::string state, queues, timer, retransmissions, probes;
      std::uint32_t user = 0;
      std::uint64_t inode = 0;
      if (columns >> state >> queues >> timer >> retransmissions >> user >> probes >> inode)
        return owner_of_socket(user, inode);
    }
  }
  if (!end_of(fd, ::getpeername)) return socket_owner::nobody; // It was reset meanwhile.
  errno = ENOENT;
  return socket_owner::unknown;
}

std::size_t usable_cpus() {
  auto cpus = cpus_of_host();
  std::array<cpu_set_t, 8> mask{}; // Linux supports up to 8,192 CPUs.
  if (::sched_getaffinity(0, sizeof mask, mask.data()) == 0)
    cpus = static_cast<std::size_t>(CPU_COUNT_S(sizeof mask, mask.data()));
  return std::min(cpus, cpu_quota().value_or(cpus));
}

wakeup::wakeup() noexcept : read_end_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {}

#else

namespace {

void limit_retransmission_interval(int, int) noexcept {}

/// Takes ownership of a new socket and sets its flags. macOS cannot set them atomically, so a fork
/// in another thread between the two calls inherits the socket.
descriptor adopt_socket(int fd) noexcept {
  descriptor result{fd};
  if (!result) return result;
  if (::fcntl(fd, F_SETFD, FD_CLOEXEC) != 0
      || ::fcntl(fd, F_SETFL, ::fcntl(fd, F_GETFL) | O_NONBLOCK) != 0) {
    const int error = errno;
    result.close();
    errno = error;
    return result;
  }
#  ifdef SO_NOSIGPIPE
  set_socket_option(fd, SOL_SOCKET, SO_NOSIGPIPE, 1);
#  endif
  return result;
}

} // namespace

descriptor open_socket(int family, int protocol) noexcept {
  return adopt_socket(::socket(family, SOCK_STREAM, protocol));
}

descriptor accept_connection(int listener, sockaddr_storage& from, socklen_t& size) noexcept {
  return adopt_socket(::accept(listener, reinterpret_cast<sockaddr*>(&from), &size));
}

std::pair<descriptor, descriptor> open_socket_pair() noexcept {
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()) != 0) ends = {-1, -1};
  auto first = adopt_socket(ends[0]);
  auto second = adopt_socket(ends[1]);
  if (!first || !second) return {descriptor{}, descriptor{}};
  return {std::move(first), std::move(second)};
}

bool stop_listening(int) noexcept { return false; }

std::optional<bool> is_path_dead(int, std::chrono::milliseconds) noexcept { return std::nullopt; }

short peer_closed_event() noexcept { return 0; }

std::optional<std::uint32_t> comparable_user() noexcept { return std::nullopt; }

socket_owner owner_of_peer(int fd) { return owner_of_peer_in_proc(fd); }

socket_owner owner_of_peer_in_proc(int) {
  errno = ENOSYS;
  return socket_owner::unknown;
}

std::size_t usable_cpus() { return cpus_of_host(); }

wakeup::wakeup() noexcept { std::tie(read_end_, write_end_) = open_socket_pair(); }

#endif

void enable_tcp_keepalive(int fd, std::chrono::milliseconds timeout) noexcept {
#ifdef TCP_KEEPIDLE
  constexpr int idle_option = TCP_KEEPIDLE;
#else
  constexpr int idle_option = TCP_KEEPALIVE; // The name on macOS.
#endif
  // Three probes, a fifth of the timeout apart, start after three fifths of it.
  constexpr int probes = 3;
  const auto interval_s =
      static_cast<int>(std::clamp<std::int64_t>(timeout.count() / 5000, 1, 600));
  set_socket_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
  set_socket_option(fd, IPPROTO_TCP, idle_option, probes * interval_s);
  set_socket_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, interval_s);
  set_socket_option(fd, IPPROTO_TCP, TCP_KEEPCNT, probes);
  limit_retransmission_interval(fd, interval_s);
}

std::optional<std::size_t> cpu_quota(const std::string& root) {
  std::optional<std::size_t> lowest;
  std::ifstream groups{root + "proc/self/cgroup"};
  for (std::string id, controllers, path; std::getline(groups, id, ':')
                                          && std::getline(groups, controllers, ':')
                                          && std::getline(groups, path);) {
    const bool is_v2 = controllers.empty();
    if (!is_v2 && ("," + controllers + ",").find(",cpu,") == std::string::npos) continue;
    const auto mount = root + (is_v2 ? "sys/fs/cgroup" : "sys/fs/cgroup/cpu");
    // A container may see the host's path here, while its own group is mounted as the top one.
    for (auto end = path.size(); end != std::string::npos; end = path.rfind('/')) {
      path.resize(end);
      if (const auto quota = quota_of_group(mount + path))
        lowest = std::min(*quota, lowest.value_or(*quota));
    }
  }
  return lowest;
}

void wakeup::signal() const noexcept {
  // The write fails only if earlier signals are still unread.
  const std::uint64_t one = 1;
  [[maybe_unused]] const auto written =
      ::write(write_end_ ? write_end_.get() : read_end_.get(), &one, sizeof one);
}

void wakeup::reset() const noexcept {
  std::array<std::uint64_t, 32> signals{};
  while (::read(read_end_.get(), signals.data(), sizeof signals) == sizeof signals) {
  }
}

/// The kernel sends these signals to the thread that writes, so that thread can block and take
/// them.
void write_standard_error(std::string_view text) noexcept {
  sigset_t raised_by_writes;
  sigemptyset(&raised_by_writes);
  sigaddset(&raised_by_writes, SIGPIPE);
  sigaddset(&raised_by_writes, SIGXFSZ);
  sigset_t mask;
  sigset_t pending_before;
  ::pthread_sigmask(SIG_BLOCK, &raised_by_writes, &mask);
  ::sigpending(&pending_before);
  const bool written = std::fwrite(text.data(), 1, text.size(), stderr) == text.size();
  if (std::fflush(stderr) != 0 || !written) {
    sigset_t pending;
    ::sigpending(&pending);
    for (int number : {SIGPIPE, SIGXFSZ}) {
      if (sigismember(&pending, number) != 1 || sigismember(&pending_before, number) == 1) continue;
      sigset_t only;
      sigemptyset(&only);
      sigaddset(&only, number);
      ::sigwait(&only, &number);
    }
  }
  ::pthread_sigmask(SIG_SETMASK, &mask, nullptr);
}

void open_standard_descriptors() noexcept {
  // `open` takes the lowest free number. `dup2` could replace what another thread has just opened.
  for (int fd = 0; fd <= STDERR_FILENO; ++fd) {
    if (::fcntl(fd, F_GETFD) >= 0 || errno != EBADF) continue;
    if (const int opened = ::open("/dev/null", O_RDWR); opened > STDERR_FILENO) ::close(opened);
  }
}

} // namespace rollcall::platform
