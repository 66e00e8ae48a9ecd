// SIGHUP: it ends what runs in a terminal that is closed, and asks everything else to read its
// files again.
#include "test/process/harness.hpp"
#include "test/support/catch.hpp"

#include <csignal>
#include <fcntl.h>
#include <pty.h>
#include <string>
#include <sys/wait.h>
#include <unistd.h>

using namespace rollcall::test;

namespace {

bool logs(const node& x, const char* part) {
  return eventually([&] { return x.log().contains(part); });
}

/// A node that leads the session of a terminal of its own. Its input does not come from there.
class terminal_node {
public:
  terminal_node() {
    int in[2], out[2];
    REQUIRE(::pipe2(in, O_CLOEXEC) == 0);
    REQUIRE(::pipe2(out, O_CLOEXEC) == 0);
    pid_ = ::forkpty(&terminal_, nullptr, nullptr, nullptr);
    if (pid_ == 0) {
      ::dup2(in[0], STDIN_FILENO);
      ::dup2(out[1], STDOUT_FILENO);
      ::execl(ROLLCALL_PROGRAM, "rollcall", "node", "--name", "a", nullptr);
      ::_exit(127);
    }
    REQUIRE(pid_ > 0);
    input_ = in[1];
    ::close(in[0]);
    ::close(out[1]);
    char ready = 0; // of the first line, which it writes when it has started
    CHECK(::read(out[0], &ready, 1) == 1);
    output_ = out[0];
  }
  ~terminal_node() {
    close_terminal();
    ::close(input_);
    ::close(output_);
    if (!ended_) {
      ::kill(pid_, SIGKILL);
      ::waitpid(pid_, nullptr, 0);
    }
  }
  terminal_node(const terminal_node&) = delete;
  terminal_node& operator=(const terminal_node&) = delete;

  void hang_up() const { ::kill(pid_, SIGHUP); }
  void close_terminal() {
    if (terminal_ >= 0) ::close(terminal_);
    terminal_ = -1;
  }
  bool ended() {
    int status = 0;
    if (!ended_) ended_ = ::waitpid(pid_, &status, WNOHANG) == pid_;
    return ended_;
  }

private:
  pid_t pid_ = -1;
  int terminal_ = -1, input_ = -1, output_ = -1;
  bool ended_ = false;
};

} // namespace

TEST_CASE("SIGHUP does not end a node without a terminal") {
  node a({.name = "a"});
  for (int i = 1; i <= 2; ++i) {
    a.process().send_signal(SIGHUP);
    REQUIRE(logs(a, "nothing_to_reload"));
  }
  a.track("ada", "lobby", "ada");
  CHECK(a.list("lobby") == keys{"ada"});
  a.process().send_signal(SIGTERM);
  CHECK(a.wait() == 0);
}

TEST_CASE("a node in a terminal ends with it, and not by kill -HUP") {
  terminal_node a;
  a.hang_up();
  CHECK(always([&] { return !a.ended(); }, milliseconds{300}));
  a.close_terminal();
  CHECK(eventually([&] { return a.ended(); }));
}
