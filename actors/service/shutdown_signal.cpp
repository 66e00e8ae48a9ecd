#include "actors/messages/access.hpp"
#include "actors/service/tracker_exit.hpp"
#include "actors/shard/handler_host.hpp"
#include "base/platform.hpp"
#include "cluster/runtime/simulator.hpp"

#include <array>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <mutex>
#include <poll.h>
#include <unistd.h>

namespace rollcall {

namespace {

/// Handles SIGTERM and SIGINT while any object of this class exists, and after `keep_signals`.
class shutdown_handlers {
public:
  shutdown_handlers() {
    const std::lock_guard guard{mutex_};
    if (keeper_ != 0) keeper_ = getpid(); // A daemon may have forked since.
    if (users_++ == 0) {
      open_wakeup();
      install();
    }
    if (kept_by_ == getpid()) signaled().signal();
    previous_mask_ = unblock();
  }
  ~shutdown_handlers() {
    pthread_sigmask(SIG_SETMASK, &previous_mask_, nullptr);
    const std::lock_guard guard{mutex_};
    if (--users_ != 0) return;
    for (std::size_t i = 0; i < numbers.size(); ++i) sigaction(numbers[i], &previous_[i], nullptr);
  }
  shutdown_handlers(const shutdown_handlers&) = delete;
  shutdown_handlers& operator=(const shutdown_handlers&) = delete;

  const platform::wakeup& signaled() const { return *signaled_; }

  static void keep_signals() {
    const std::lock_guard guard{mutex_};
    keeper_ = getpid();
    install(); // If a thread waits now, it will restore these same handlers.
    unblock();
  }

private:
  static constexpr std::array numbers{SIGTERM, SIGINT};

  static void open_wakeup() {
    // It is never destroyed, since a handler may still run in another thread.
    static auto& wakeup = *new platform::wakeup;
    if (!wakeup) wakeup = {};
    wakeup.reset();
    signaled_ = &wakeup;
  }

  static void install() {
    struct sigaction action = {};
    action.sa_flags = SA_RESTART;
    action.sa_handler = on_signal;
    sigemptyset(&action.sa_mask);
    for (std::size_t i = 0; i < numbers.size(); ++i) sigaction(numbers[i], &action, &previous_[i]);
  }

  /// The program may have blocked the signals in all its threads. Returns the previous mask.
  static sigset_t unblock() {
    sigset_t signals;
    sigset_t previous;
    sigemptyset(&signals);
    for (const int number : numbers) sigaddset(&signals, number);
    pthread_sigmask(SIG_UNBLOCK, &signals, &previous);
    return previous;
  }

  static void on_signal(int number) {
    const int saved = errno;
    if (const pid_t keeper = keeper_; keeper != 0) {
      // A forked child has inherited this handler, and shares the wakeup with its parent.
      if (keeper != getpid()) end_process(number);
      if (number == SIGINT && was_interrupted_.exchange(true)) end_process(number);
      kept_by_ = keeper;
    }
    if (const auto* const wakeup = signaled_.load()) wakeup->signal();
    errno = saved;
  }

  [[noreturn]] static void end_process(int number) {
    static_cast<void>(std::signal(number, SIG_DFL));
    unblock();
    static_cast<void>(std::raise(number));
    _exit(128 + number); // Process 1 survives a signal that it does not handle.
  }

  static inline std::mutex mutex_;
  static inline std::size_t users_ = 0;
  static inline std::array<struct sigaction, numbers.size()> previous_{};
  static inline std::atomic<const platform::wakeup*> signaled_{nullptr};
  static inline std::atomic<pid_t> keeper_{0};  ///< The process that keeps signals, or 0.
  static inline std::atomic<pid_t> kept_by_{0}; ///< The process that has kept one, or 0.
  static inline std::atomic<bool> was_interrupted_{false};
  sigset_t previous_mask_{};
};

struct awaited_exit {
  platform::wakeup wakeup;
  caf::error reason;
  std::atomic<bool> has_happened{false};
};

bool may_wait_in(caf::actor_system& system) {
  return !actors::handler_scope::inside(&system) && !compat::is_deterministic(system)
         && cluster::simulator::current() == nullptr;
}

} // namespace

void catch_shutdown_signals() {
  if (cluster::simulator::current() == nullptr) shutdown_handlers::keep_signals();
}

expected<void> wait_for_shutdown_signal(const detail::any_tracker& lobby) {
  const auto exit = std::make_shared<awaited_exit>();
  actors::at_tracker_exit(lobby, [weak = std::weak_ptr{exit}](const caf::error& why) {
    const auto awaited = weak.lock();
    if (!awaited) return;
    awaited->reason = why ? why : make_error(errc::shutting_down);
    awaited->has_happened = true;
    awaited->wakeup.signal();
  });
  if (exit->has_happened) return exit->reason;
  const auto* const home = actors::access::state_of(lobby.value);
  if (!may_wait_in(home != nullptr ? home->system() : lobby.actor->home_system()))
    return make_error(errc::would_deadlock,
                      "a handler or a test on virtual time cannot wait for a signal: call "
                      "wait_for_shutdown_signal from the program's main function");
  const shutdown_handlers handlers;
  if (!handlers.signaled() || !exit->wakeup)
    return make_error(errc::limit_reached,
                      "the process has no file descriptor left: raise its limit (ulimit -n)");
  std::array<pollfd, 2> events{
      {{handlers.signaled().fd(), POLLIN, 0}, {exit->wakeup.fd(), POLLIN, 0}}};
  while (poll(events.data(), events.size(), -1) <= 0) {
  }
  if (exit->has_happened) return exit->reason;
  return {};
}

} // namespace rollcall
