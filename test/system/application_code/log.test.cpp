// The library's log must not end the process, and the application's strings stay text in it.
#include "test/system/application_code/scene.hpp"

#include <array>
#include <csignal>
#include <fcntl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

namespace application_code {
namespace {

/// Runs the hidden case in a new process, and returns its wait status.
int status_of_child(const char* name) {
  const auto child = ::fork();
  if (child == 0) {
    ::execl("/proc/self/exe", "child", name, "-o", "/dev/null", nullptr);
    ::_exit(127);
  }
  int status = -1;
  ::waitpid(child, &status, 0);
  return status;
}

/// The failure of a tracker is written to stderr in the tracker's own thread.
void write_to_the_log() {
  {
    config settings;
    caf::actor_system system{settings};
    const auto actor = system.spawn<tracker_impl>(tracker_options{.name = "lobby"});
    REQUIRE(wait_until_ready(*find_tracker(actor)));
    caf::anon_send_exit(actor, caf::exit_reason::kill);
    wait_for_exit(actor);
  }
  for (const int number : {SIGPIPE, SIGXFSZ}) CHECK(std::signal(number, SIG_DFL) == SIG_DFL);
}

void restore_default_actions() {
  for (const int number : {SIGPIPE, SIGXFSZ}) static_cast<void>(std::signal(number, SIG_DFL));
}

TEST_CASE("child: broken pipe", "[.]") {
  restore_default_actions();
  std::array<int, 2> ends{};
  REQUIRE(::pipe(ends.data()) == 0);
  ::dup2(ends[1], STDERR_FILENO);
  ::close(ends[0]);
  write_to_the_log();
  CHECK(std::ferror(stderr) != 0);
}

TEST_CASE("child: full file", "[.]") {
  restore_default_actions();
  ::dup2(::fileno(std::tmpfile()), STDERR_FILENO);
  const rlimit no_bytes{0, 0};
  REQUIRE(::setrlimit(RLIMIT_FSIZE, &no_bytes) == 0);
  write_to_the_log();
  CHECK(std::ferror(stderr) != 0);
}

TEST_CASE("child: closed descriptors", "[.]") {
  restore_default_actions();
  for (const int descriptor : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) ::close(descriptor);
  write_to_the_log();
  struct stat file{};
  REQUIRE(::fstat(STDERR_FILENO, &file) == 0);
  CHECK(S_ISCHR(file.st_mode));
}

TEST_CASE("a notice does not end the process if stderr cannot be written") {
  const auto* const name =
      GENERATE("child: broken pipe", "child: full file", "child: closed descriptors");
  INFO(name);
  CHECK(status_of_child(name) == 0);
}

TEST_CASE("the line of a notice has no control characters") {
  const notice forged{notice_level::warning, "misuse", errc::none, "a\n", "\x1b[0m",
                      "\xc2\x9b\x7f"};
  CHECK(to_string(forged)
        == R"(rollcall: warning misuse node=a\u000a tracker=\u001b[0m: \u009b\u007f)");
}

TEST_CASE("the notice about a wildcard has no control characters") {
  notes texts;
  send_notices_to([&](const notice& one) { texts.add(one.text); });
  {
    test_system system;
    REQUIRE(system.started().subscribe(on_topic("\xc2\x9b\x7f*"), {}));
    REQUIRE(eventually([&] { return !texts.get().empty(); }));
  }
  send_notices_to(nullptr);
  CHECK(texts.get().front().starts_with(R"(a subscription selects "\u009b\u007f*")"));
}

} // namespace
} // namespace application_code
