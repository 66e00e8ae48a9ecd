// Programs without commands on their input, as services are started. None of these tests measures
// time: the log says why a program has ended.
#include "cli/process/child_process.hpp"
#include "test/support/catch.hpp"

#include <array>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <fcntl.h>
#include <functional>
#include <poll.h>
#include <pty.h>
#include <string>
#include <string_view>
#include <sys/wait.h>
#include <unistd.h>
#include <vector>

namespace {

/// A program that was started with an input of the test's choice.
class service_process {
public:
  service_process(std::vector<std::string> args, const std::function<void()>& arrange) {
    std::array<int, 2> log{};
    REQUIRE(::pipe2(log.data(), O_CLOEXEC) == 0);
    args.insert(args.begin(), ROLLCALL_PROGRAM);
    process_ = rollcall::tool::child_process(args, {}, [&] {
      arrange();
      ::dup2(log[1], STDERR_FILENO);
    });
    ::close(log[1]);
    log_ = log[0];
    REQUIRE(process_.failure() == "");
    if (heard(process_.output_fd(), "\"ready\"")) return;
    process_.end();
    FAIL("it did not start; its log:\n" << read_until(log_, {}));
  }
  ~service_process() { ::close(log_); }
  service_process(const service_process&) = delete;
  service_process& operator=(const service_process&) = delete;

  void terminate() const { process_.send_signal(SIGTERM); }
  /// Waits for the reason of the end in the log.
  bool ended_because(std::string_view why) const {
    const bool words = why.contains(' '); // they are quoted
    return heard(log_, (words ? "why=\"" : "why=") + std::string{why});
  }
  static bool heard(int fd, std::string_view text) { return read_until(fd, text).contains(text); }
  /// Reads until the text comes, or to the end if it is empty.
  static std::string read_until(int fd, std::string_view text) {
    std::string all;
    std::array<char, 4096> chunk{};
    pollfd ready{fd, POLLIN, 0};
    while ((text.empty() || !all.contains(text)) && ::poll(&ready, 1, 60'000) == 1) {
      const auto n = ::read(fd, chunk.data(), chunk.size());
      if (n <= 0) break;
      all.append(chunk.data(), static_cast<std::size_t>(n));
    }
    return all;
  }

private:
  rollcall::tool::child_process process_;
  int log_ = -1;
};

void read_from(const char* file) {
  const int fd = ::open(file, O_RDONLY);
  ::dup2(fd, STDIN_FILENO);
}

} // namespace

TEST_CASE("programs without input serve until they are told to stop", "[process]") {
  for (const auto& command : {"node", "gateway"}) {
    INFO(command);
    service_process null({command, "--name", "n"}, [] { read_from("/dev/null"); });
    null.terminate();
    CHECK(null.ended_because("SIGTERM"));
    service_process closed({command, "--name", "n"}, [] { ::close(STDIN_FILENO); });
    closed.terminate();
    CHECK(closed.ended_because("SIGTERM"));
  }
}

TEST_CASE("the end of a pipe or a file ends a program, unless it reads no input", "[process]") {
  for (const auto& command : {"node", "gateway"}) {
    INFO(command);
    std::array<int, 2> pipe{};
    REQUIRE(::pipe2(pipe.data(), O_CLOEXEC) == 0);
    const auto from_pipe = [&] { ::dup2(pipe[0], STDIN_FILENO); };
    service_process reads({command, "--name", "n"}, from_pipe);
    service_process ignores({command, "--name", "n", "--no-input"}, from_pipe);
    ::close(pipe[0]);
    ::close(pipe[1]);
    CHECK(reads.ended_because("end of input"));
    ignores.terminate();
    CHECK(ignores.ended_because("SIGTERM"));
  }
}

TEST_CASE("a program in the background of a terminal serves", "[process]") {
  int terminal = -1;
  std::array<int, 2> hold{};
  REQUIRE(::pipe2(hold.data(), O_CLOEXEC) == 0);
  // The process in the foreground of the terminal, as a shell is.
  const pid_t shell = ::forkpty(&terminal, nullptr, nullptr, nullptr);
  if (shell == 0) {
    ::close(hold[1]);
    const pid_t job = ::fork();
    if (job == 0) {
      ::setpgid(0, 0);
      ::execl(ROLLCALL_PROGRAM, ROLLCALL_PROGRAM, "node", "--name", "n", nullptr);
      ::_exit(127);
    }
    // Waits for the test, unless the job ends. Stopped, it would have to be continued to see the
    // signal.
    pollfd seen{hold[0], POLLIN, 0};
    int status = 0;
    pid_t done = 0;
    while (done == 0 && ::poll(&seen, 1, 50) <= 0)
      done = ::waitpid(job, &status, WNOHANG | WUNTRACED);
    if (done == 0) {
      ::kill(job, SIGTERM);
      done = ::waitpid(job, &status, WUNTRACED);
    }
    ::_exit(done == job && WIFEXITED(status) ? WEXITSTATUS(status) : 9);
  }
  ::close(hold[0]);
  const auto started = service_process::read_until(terminal, "\"ready\"");
  INFO(started);
  CHECK(started.contains("\"ready\""));
  ::close(hold[1]);
  CHECK(service_process::heard(terminal, "SIGTERM"));
  int status = 0;
  REQUIRE(::waitpid(shell, &status, 0) == shell);
  CHECK(WEXITSTATUS(status) == 0);
  ::close(terminal);
}
