#include "cli/process/interrupt.hpp"

#include <csignal>
#include <cstdint>
#include <fcntl.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/signalfd.h>
#include <unistd.h>
#include <utility>

namespace rollcall::tool {

namespace {

/// A supervisor may signal a whole process group, in which a start script forwards the signal, too.
constexpr std::chrono::seconds same_stop_window{1};

void raise_event(int fd) noexcept {
  const std::uint64_t one = 1;
  [[maybe_unused]] auto n = ::write(fd, &one, sizeof one);
}

bool has_terminal() noexcept {
  const int fd = ::open("/dev/tty", O_RDWR | O_NOCTTY | O_CLOEXEC);
  if (fd >= 0) ::close(fd);
  return fd >= 0;
}

bool is_ignored(int signal) noexcept {
  struct sigaction x {};
  return ::sigaction(signal, nullptr, &x) == 0 && x.sa_handler == SIG_IGN;
}

} // namespace

interrupt::interrupt(std::chrono::milliseconds stop_delay)
    : stop_delay_(stop_delay),
      asked_fd_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)),
      stop_fd_(::eventfd(0, EFD_CLOEXEC)) {
  in_terminal_ = has_terminal() && !is_ignored(SIGHUP); // nohup ignores it
  sigset_t signals;
  ::sigemptyset(&signals);
  for (const int s : {SIGINT, SIGTERM, SIGHUP}) ::sigaddset(&signals, s);
  ::pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  std::signal(SIGPIPE, SIG_IGN); // a closed pipe is an error of write
  signal_fd_ = ::signalfd(-1, &signals, SFD_CLOEXEC);
  thread_ = std::thread([this] { run(); });
}

interrupt::~interrupt() {
  raise_event(stop_fd_);
  thread_.join();
  ::close(asked_fd_);
  ::close(signal_fd_);
  ::close(stop_fd_);
}

void interrupt::ask() noexcept {
  asked_ = true;
  raise_event(asked_fd_);
}

void interrupt::on_signal(std::function<void()> f) {
  std::lock_guard guard(mutex_);
  on_signal_ = std::move(f);
}

void interrupt::on_terminate(std::function<void()> f) {
  std::lock_guard guard(mutex_);
  on_terminate_ = std::move(f);
  if (on_terminate_ && terminated_) on_terminate_();
}

void interrupt::on_hangup(std::function<void()> f) {
  std::lock_guard guard(mutex_);
  on_hangup_ = std::move(f);
  if (on_hangup_ && std::exchange(hangup_waits_, false)) ::kill(::getpid(), SIGHUP);
}

bool interrupt::terminal_was_closed(int code, int sender) const {
  if (!in_terminal_) return false;
  // A shell passes the signal on to its jobs when its terminal is gone.
  return code == SI_KERNEL || (sender == ::getsid(0) && !has_terminal());
}

void interrupt::run() {
  pollfd ready[] = {{signal_fd_, POLLIN, 0}, {stop_fd_, POLLIN, 0}};
  bool had_one = false;
  bool is_pending = false;
  std::chrono::steady_clock::time_point same_stop_until{};
  while (true) {
    const auto left =
        std::chrono::ceil<std::chrono::milliseconds>(stops_at_ - std::chrono::steady_clock::now());
    if (is_pending && left.count() <= 0) {
      is_pending = false;
      std::lock_guard guard(mutex_);
      if (on_signal_) on_signal_();
      ask();
    }
    if (::poll(ready, 2, is_pending ? static_cast<int>(left.count()) : -1) <= 0) continue;
    if (ready[1].revents) return;
    signalfd_siginfo info{};
    if (::read(signal_fd_, &info, sizeof info) != static_cast<ssize_t>(sizeof info)) continue;
    if (info.ssi_signo == SIGHUP) {
      // The kernel and the shell may both tell of the same end of a terminal.
      if (had_one) continue;
      if (!terminal_was_closed(info.ssi_code, static_cast<int>(info.ssi_pid))) {
        std::lock_guard guard(mutex_);
        if (on_hangup_)
          on_hangup_();
        else
          hangup_waits_ = true;
        continue;
      }
    }
    const auto now = std::chrono::steady_clock::now();
    if (info.ssi_signo == SIGTERM && now < same_stop_until) continue;
    if (had_one) ::_exit(128 + static_cast<int>(info.ssi_signo));
    had_one = is_pending = true;
    if (info.ssi_signo != SIGTERM) continue;
    std::lock_guard guard(mutex_);
    same_stop_until = now + same_stop_window;
    stops_at_ = now + stop_delay_;
    terminated_ = true;
    if (on_terminate_) on_terminate_();
  }
}

} // namespace rollcall::tool
