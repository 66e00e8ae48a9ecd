// The system calls that differ between Linux, macOS and FreeBSD.
//
// Every descriptor that is created here is non-blocking and is closed on exec. platform.cpp has a
// branch for Linux and a portable one. Define ROLLCALL_PORTABLE to use the portable branch on
// Linux.
//
// Thread-safety: any thread.
#pragma once

#include "base/descriptor.hpp"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <sys/socket.h>
#include <utility>

namespace rollcall::platform {

/// Creates a stream socket. On failure the result is empty and errno is set.
descriptor open_socket(int family, int protocol) noexcept;

/// Accepts a connection. On failure the result is empty and errno is set.
descriptor accept_connection(int listener, sockaddr_storage& from, socklen_t& size) noexcept;

/// Creates two connected local sockets. On failure both are empty.
std::pair<descriptor, descriptor> open_socket_pair() noexcept;

/// Frees the port of a listening socket that another thread may be polling. Returns false if the
/// system frees the port only when the socket is closed.
bool stop_listening(int listener) noexcept;

/// Makes the kernel close an idle connection a little after `timeout` if the peer's host does not
/// respond. Where possible, it also retransmits every fifth of `timeout`, so that a connection
/// resumes soon after the network does.
void enable_tcp_keepalive(int fd, std::chrono::milliseconds timeout) noexcept;

/// Returns true if the peer's kernel has acknowledged nothing for `timeout`, or has missed several
/// retransmissions. The kernel of a suspended process still acknowledges. Returns nullopt if the
/// system does not report this.
std::optional<bool> is_path_dead(int fd, std::chrono::milliseconds timeout) noexcept;

/// Returns the poll(2) event for "the peer has closed its end", which does not fire for unread
/// data. Returns 0 if the system has no such event.
short peer_closed_event() noexcept;

/// The effective user ID of this process. Returns nullopt if the system has no call that names the
/// owner of a TCP socket, so that there is nothing to compare it with.
std::optional<std::uint32_t> comparable_user() noexcept;

enum class socket_owner : std::uint8_t {
  own_user,
  other_user,
  nobody,  ///< No process has the socket: it is closed, or has not been accepted yet.
  unknown, ///< The socket is on another host, or the system does not say.
};
/// Looks up who has the other end of a TCP connection on this host. With `unknown`, errno is set.
socket_owner owner_of_peer(int fd);
/// The same from /proc alone. `owner_of_peer` falls back to it, since it reads all sockets.
socket_owner owner_of_peer_in_proc(int fd);

/// Returns how many CPUs this process may use, at least 1. On Linux, its affinity mask and its CPU
/// quota limit that number.
std::size_t usable_cpus();

/// Returns the lowest CPU quota of this process's control groups and their ancestors, rounded up
/// to whole CPUs. `root` is the directory that contains proc/ and sys/, with a trailing slash.
std::optional<std::size_t> cpu_quota(const std::string& root = "/");

/// Writes to stderr. If its reader has gone or its file is at the size limit, the line is lost, and
/// no signal is raised. It changes no signal's disposition.
void write_standard_error(std::string_view) noexcept;

/// Opens /dev/null on those of the descriptors 0 to 2 that are closed. Otherwise a later pipe or
/// socket would take their place, and get what is written to stderr.
void open_standard_descriptors() noexcept;

inline constexpr const char* no_thread_message =
    "a thread could not be started: raise the thread limit (ulimit -u, TasksMax of systemd, or the "
    "container's PID limit)";

/// Wakes a thread that waits in poll(2).
class wakeup {
public:
  wakeup() noexcept;

  /// False if the process had no descriptor left. The other functions then do nothing.
  explicit operator bool() const noexcept { return static_cast<bool>(read_end_); }
  /// The descriptor to poll. It is readable from `signal` until `reset`.
  int fd() const noexcept { return read_end_.get(); }
  void signal() const noexcept;
  void reset() const noexcept;

private:
  descriptor read_end_;
  descriptor write_end_; ///< Empty where one descriptor serves as both ends.
};

} // namespace rollcall::platform
