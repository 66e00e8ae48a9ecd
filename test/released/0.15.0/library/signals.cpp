// A service that gets its signal before it has started, and another one while it stops.
#include "../../0.1.0/library/check.hpp"

#include <caf/all.hpp>

#include <csignal>
#include <rollcall/service.hpp>
#include <sys/wait.h>
#include <unistd.h>

using namespace rollcall;

namespace {

void serve(int signal) {
  catch_shutdown_signals();
  CHECK(std::raise(signal) == 0);
  config cfg;
  caf::actor_system system{cfg};
  const auto jobs = must(start_tracker(system, {}, {.name = "jobs"})).with_timeout(patience);
  const auto before = caf::make_timestamp();
  const auto now = jobs.now();
  CHECK(now > before - patience && now < before + patience);
  must(wait_for_shutdown_signal(jobs));
  must(wait_for_shutdown_signal(jobs));
  CHECK(std::raise(signal) == 0);
  must(jobs.stop());
}

int status_after(int signal) {
  const auto child = ::fork();
  if (child == 0) {
    CHECK(std::signal(signal, SIG_DFL) != SIG_ERR); // A shell's background job ignores SIGINT.
    serve(signal);
    std::_Exit(failures);
  }
  int status = -1;
  CHECK(::waitpid(child, &status, 0) == child);
  return status;
}

} // namespace

int main() {
  CHECK(status_after(SIGTERM) == 0);
  const int interrupted = status_after(SIGINT);
  CHECK(WIFSIGNALED(interrupted) ? WTERMSIG(interrupted) == SIGINT
                                 : WEXITSTATUS(interrupted) == 128 + SIGINT);
  return failures;
}
