// `catch_shutdown_signals` lasts for the whole process, so each case runs in a child.
// With an argument, it runs two cases in this process, which the test makes process 1.
#include <csignal>
#include <cstdlib>
#include <iostream>
#include <rollcall/service.hpp>
#include <sys/wait.h>
#include <thread>
#include <unistd.h>

namespace {

void check(bool condition, const char* what) {
  if (condition) return;
  std::cerr << "FAILED: " << what << '\n';
  std::_Exit(EXIT_FAILURE);
}

void get_signal(int number) { check(std::raise(number) == 0, "raise"); }

/// Returns the signal that has ended the child, or 0 if the function has returned.
int run_in_child(const std::function<void()>& function) {
  const auto child = fork();
  if (child == 0) {
    alarm(250); // A lost signal would leave it waiting after the test's timeout.
    function();
    std::_Exit(EXIT_SUCCESS);
  }
  int status = 0;
  check(child > 0 && waitpid(child, &status, 0) == child, "fork");
  return WIFSIGNALED(status) ? WTERMSIG(status) : -WEXITSTATUS(status);
}

struct service {
  void wait() const { check(!!rollcall::wait_for_shutdown_signal(lobby), "the wait succeeds"); }

  rollcall::config config;
  caf::actor_system system{config};
  rollcall::tracker_actor lobby = system.spawn<rollcall::tracker_impl>(rollcall::tracker_options{});
};

void early_and_repeated(int first) {
  rollcall::catch_shutdown_signals();
  get_signal(first);
  rollcall::catch_shutdown_signals();
  const service running;
  running.wait();
  running.wait();
  get_signal(SIGTERM);
  get_signal(SIGTERM);
}

void interrupted_twice() {
  early_and_repeated(SIGINT);
  get_signal(SIGINT);
}

void caught_during_wait() {
  const service running;
  std::thread waiter{[&] { running.wait(); }};
  for (struct sigaction now = {}; now.sa_handler == SIG_DFL; std::this_thread::yield())
    sigaction(SIGTERM, nullptr, &now);
  rollcall::catch_shutdown_signals();
  get_signal(SIGTERM);
  waiter.join();
  get_signal(SIGTERM);
}

void with_children() {
  rollcall::catch_shutdown_signals();
  check(run_in_child([] { get_signal(SIGTERM); }) == SIGTERM, "a forked child ends");
  const auto shell = [] { execl("/bin/sh", "sh", "-c", "kill -TERM $$", nullptr); };
  check(run_in_child(shell) == SIGTERM, "another program ends");
}

} // namespace

int main(int argc, char** /*argv*/) {
  if (argc > 1) {
    check(getpid() == 1, "this is process 1");
    early_and_repeated(SIGTERM);
    interrupted_twice();
    return EXIT_FAILURE;
  }
  for (const int first : {SIGTERM, SIGINT})
    check(run_in_child([first] { early_and_repeated(first); }) == 0, "an early signal is kept");
  check(run_in_child(interrupted_twice) == SIGINT, "a second SIGINT ends the process");
  check(run_in_child(caught_during_wait) == 0, "the end of a wait keeps the handlers");
  check(run_in_child(with_children) == 0, "children are not affected");
}
