// Nodes whose output is not read, that lack file descriptors, or whose seeds are host names.
#include "test/support/catch.hpp"
#include "test/support/localhost.hpp"
#include "test/process/harness.hpp"

#include <boost/json/array.hpp>

#include <csignal>
#include <cstdlib>
#include <fcntl.h>
#include <string>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

using namespace rollcall::test;
using namespace std::chrono_literals;

namespace {

using steady = std::chrono::steady_clock;

/// A full pipe. Its read end stays open and is never read.
struct full_pipe {
  int ends[2] = {-1, -1};
  full_pipe() {
    REQUIRE(::pipe2(ends, O_CLOEXEC) == 0);
    ::fcntl(ends[1], F_SETFL, O_NONBLOCK);
    const std::string page(4096, '.');
    while (::write(ends[1], page.data(), page.size()) > 0) {
    }
    ::fcntl(ends[1], F_SETFL, 0);
  }
  ~full_pipe() {
    ::close(ends[0]);
    ::close(ends[1]);
  }
};

/// Starts a node. `arrange` runs in the child process and sets up the descriptors.
template <class F>
rollcall::tool::child_process start(F arrange, std::vector<std::string> args = {}) {
  std::vector<std::string> all{ROLLCALL_PROGRAM, "node", "--name", "n"};
  all.insert(all.end(), args.begin(), args.end());
  return rollcall::tool::child_process(all, {}, arrange);
}

bool seen_up(node& n, const std::string& peer) {
  const auto answer = n.ask(R"({"op":"peers"})");
  for (const auto& p : answer.at("peers").as_array())
    if (text(p.as_object(), "name") == peer && text(p.as_object(), "state") == "up") return true;
  return false;
}

/// Waits until `a` has a link with the node n, which is that process. Returns false as soon as it
/// has ended.
bool joins(node& a, pid_t n) {
  const auto ended = [n] {
    siginfo_t x{};
    return ::waitid(P_PID, static_cast<id_t>(n), &x, WEXITED | WNOHANG | WNOWAIT) == 0
           && x.si_pid == n;
  };
  return eventually([&] { return ended() || seen_up(a, "n"); }) && !ended();
}

} // namespace

TEST_CASE("a node whose log is a full pipe joins, reports events and shuts down") {
  node a({.name = "a"});
  full_pipe log, input;
  int out[2];
  REQUIRE(::pipe2(out, O_CLOEXEC) == 0);
  auto process = start(
      [&] {
        ::dup2(input.ends[0], 0);
        ::dup2(out[1], 1);
        ::dup2(log.ends[1], 2);
      },
      {"--seed", a.address(), "--log-level", "debug"});
  ::close(out[1]);
  CHECK(joins(a, process.pid()));
  std::string lines;
  char chunk[4096];
  const auto end = steady::now() + patience;
  ::fcntl(out[0], F_SETFL, O_NONBLOCK);
  while (lines.find("peer_up") == std::string::npos && steady::now() < end) {
    const auto n = ::read(out[0], chunk, sizeof chunk);
    if (n > 0)
      lines.append(chunk, static_cast<std::size_t>(n));
    else if (n == 0)
      break; // it has ended
    else
      ::usleep(10'000);
  }
  CHECK(lines.find("\"ready\"") != std::string::npos);
  CHECK(lines.find("peer_up") != std::string::npos);
  process.send_signal(SIGTERM);
  CHECK(process.wait(patience).value_or(-1) == 0);
  ::close(out[0]);
}

TEST_CASE("a signal ends a node although nobody reads its answers, events and log") {
  node a({.name = "a"});
  full_pipe out, log;
  int in[2];
  REQUIRE(::pipe2(in, O_CLOEXEC) == 0);
  auto process = start(
      [&] {
        ::dup2(in[0], 0);
        ::dup2(out.ends[1], 1);
        ::dup2(log.ends[1], 2);
      },
      {"--seed", a.address()});
  CHECK(joins(a, process.pid()));
  const std::string ask = "{\"op\":\"topics\"}\n";
  for (int i = 0; i < 100; ++i)
    REQUIRE(::write(in[1], ask.data(), ask.size()) == static_cast<ssize_t>(ask.size()));
  const auto started = steady::now();
  process.send_signal(SIGTERM);
  CHECK(process.wait(patience).value_or(-1) == 0);
  WARN("the end took " << std::chrono::duration_cast<milliseconds>(steady::now() - started).count()
                       << " ms");
  ::close(in[0]);
  ::close(in[1]);
}

TEST_CASE("a node that is started with closed outputs ends with its input") {
  auto process = start([] {
    for (int fd : {0, 1, 2}) ::close(fd);
    int ended[2];
    if (::pipe(ended) == 0) ::close(ended[1]); // the lowest numbers: its end for reading is 0
  });
  CHECK(process.wait(patience).value_or(-1) == 0);
}

TEST_CASE("a node refuses to start if its descriptor limit is too low, and works otherwise") {
  for (const rlim_t most : {4u, 8u, 15u, 24u, 39u, 40u, 64u}) {
    INFO(most << " descriptors");
    auto process = start([&] {
      const rlimit limit{most, most};
      const int null = ::open("/dev/null", O_RDWR);
      int ended[2];
      if (::pipe(ended) == 0) ::dup2(ended[0], 0);
      for (int fd : {1, 2}) ::dup2(null, fd);
      for (int fd : {null, ended[0], ended[1]}) ::close(fd);
      ::setrlimit(RLIMIT_NOFILE, &limit);
    });
    const auto code = process.wait(patience).value_or(-1);
    if (code == 127 && most < 10) continue; // the loader could not open the libraries
    CHECK(code == (most < 40 ? 2 : 0));
  }
}

TEST_CASE("a seed is reached by its second address if nobody listens at the first",
          needs_localhost()) {
  node a({.name = "a"});
  const auto port = a.address().substr(a.address().rfind(':'));
  node b({.name = "b", .seeds = {"localhost" + port, "nobody-has-this-name.invalid:4000"}});
  CHECK(eventually([&] { return seen_up(b, "a"); }));
  // The failed look-up of the other seed is reported.
  CHECK(eventually([&] {
    const auto answer = b.ask(R"({"op":"peers"})");
    for (const auto& p : answer.at("peers").as_array())
      if (text(p.as_object(), "address") == "nobody-has-this-name.invalid:4000"
          && text(p.as_object(), "reason").find("resolved") != std::string::npos)
        return true;
    return false;
  }));
  CHECK(eventually(
      [&] { return b.log().find("seed address=localhost" + port) != std::string::npos; }));
}
