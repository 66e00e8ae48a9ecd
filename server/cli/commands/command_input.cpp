#include "cli/commands/command_input.hpp"

#include <array>
#include <cerrno>
#include <csignal>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

namespace rollcall::tool {

namespace {

constexpr int look_again = 500; // ms, for a terminal that comes to the foreground

/// Returns true if nobody can write to the descriptor: it is a device other than a terminal.
bool is_empty_device(int fd) noexcept {
  struct stat x{};
  return ::fstat(fd, &x) != 0 || (S_ISCHR(x.st_mode) && ::isatty(fd) == 0);
}

} // namespace

command_input::command_input(bool ignored)
    : none_(ignored || is_empty_device(STDIN_FILENO)), terminal_(::isatty(STDIN_FILENO) != 0) {
  // To read from a terminal in the background would stop the process.
  if (terminal_) std::signal(SIGTTIN, SIG_IGN);
}

bool command_input::in_background() const noexcept {
  return terminal_ && ::tcgetpgrp(STDIN_FILENO) != ::getpgrp();
}

bool command_input::read(const interrupt& stop, const std::function<void(std::string_view)>& take) {
  while (!stop.asked()) {
    const bool waits = in_background();
    std::array<pollfd, 2> ready{{{none_ || waits ? -1 : STDIN_FILENO, POLLIN, 0}, //
                                 {stop.fd(), POLLIN, 0}}};
    if (::poll(ready.data(), ready.size(), waits ? look_again : -1) < 0 && errno != EINTR)
      return false;
    if (stop.asked()) return false;
    if (ready[0].revents == 0) continue;
    std::array<char, 65536> chunk;
    const auto n = ::read(STDIN_FILENO, chunk.data(), chunk.size());
    if (n > 0) {
      take({chunk.data(), static_cast<std::size_t>(n)});
      return true;
    }
    if (n < 0 && (errno == EINTR || errno == EAGAIN)) continue;
    // The terminal is gone, or became another job's: that is no wish to end.
    if (terminal_ && (n < 0 || (ready[0].revents & POLLHUP) != 0)) {
      none_ = !in_background();
      continue;
    }
    return false;
  }
  return false;
}

} // namespace rollcall::tool
