#include "cli/output/line_output.hpp"

#include "test/support/catch.hpp"
#include "cli/commands/json_lines.hpp"

#include <atomic>
#include <csignal>
#include <fcntl.h>
#include <unistd.h>
#include <vector>

using namespace rollcall::tool;

namespace {

/// Gives the writing thread more than a pipe holds: it takes nothing else until somebody reads.
void occupy(line_output& out) {
  out.write(std::string(2'000'000, '-'));
  while (out.waiting() > 0) std::this_thread::yield();
}

} // namespace

TEST_CASE(
    "lines written by several threads all arrive complete, and those of each thread in order") {
  int fds[2];
  REQUIRE(::pipe(fds) == 0);
  constexpr int threads = 4, each = 2000;
  std::vector<std::string> lines;
  std::thread reader([&] {
    line_splitter in;
    char chunk[4096];
    for (ssize_t n; (n = ::read(fds[0], chunk, sizeof chunk)) > 0;)
      in.feed({chunk, static_cast<std::size_t>(n)},
              [&](std::string_view line, bool) { lines.emplace_back(line); });
  });
  {
    line_output out(fds[1], nullptr);
    std::vector<std::thread> writers;
    for (int t = 0; t < threads; ++t)
      writers.emplace_back([&, t] {
        for (int i = 0; i < each; ++i)
          out.write(std::to_string(t) + " " + std::to_string(i) + std::string(100, 'x'));
      });
    for (auto& w : writers) w.join();
  }
  ::close(fds[1]);
  reader.join();
  ::close(fds[0]);
  REQUIRE(lines.size() == threads * each);
  int next[threads] = {};
  bool ordered = true;
  for (const auto& line : lines) {
    const int t = line[0] - '0';
    ordered =
        ordered
        && line == std::to_string(t) + " " + std::to_string(next[t]++) + std::string(100, 'x');
  }
  CHECK(ordered);
}

TEST_CASE("held lines keep their order, and only the lines that follow them wait") {
  int fds[2];
  REQUIRE(::pipe(fds) == 0);
  line_output out(fds[1], nullptr);
  const auto first = out.hold("to be replaced");
  out.write("1");
  out.follow_held_lines();
  line_output::place{out}.fill("3");
  const auto second = out.hold("5");
  out.offer("4");
  second();
  first("2");
  out.write("6");
  out.hold("7");
  out.finish();
  std::string text(14, ' ');
  CHECK(::read(fds[0], text.data(), text.size()) == 14);
  CHECK(text == "1\n2\n3\n4\n5\n6\n7\n");
  for (const int fd : fds) ::close(fd);
}

TEST_CASE("a closed pipe is reported at most once and blocks no writer") {
  ::signal(SIGPIPE, SIG_IGN);
  int fds[2];
  REQUIRE(::pipe(fds) == 0);
  ::close(fds[0]);
  std::atomic<int> told = 0;
  {
    line_output out(fds[1], [&] { ++told; });
    for (int i = 0; i < 100; ++i) out.write(std::string(line_output::limit / 8, 'x'));
  }
  CHECK(told <= 1); // 0 if the output ended before it noticed
  ::close(fds[1]);
}

TEST_CASE("lines wait while the disk is full, and the output is not taken for closed") {
  int fds[2];
  REQUIRE(::pipe(fds) == 0);
  const int disk = ::open("/dev/full", O_WRONLY);
  REQUIRE(disk >= 0);
  std::atomic<int> told = 0;
  {
    line_output out(disk, [&] { ++told; });
    out.write("one");
    std::this_thread::sleep_for(std::chrono::milliseconds{150}); // it is tried in vain
    ::dup2(fds[1], disk);                                        // now there is room
    out.write("two");
  }
  CHECK(told == 0);
  for (const int fd : {disk, fds[1]}) ::close(fd);
  char all[64];
  const auto n = ::read(fds[0], all, sizeof all);
  CHECK(std::string(all, static_cast<std::size_t>(n > 0 ? n : 0)) == "one\ntwo\n");
  ::close(fds[0]);
}

TEST_CASE("a reader that does not read does not block the end of the output") {
  int fds[2];
  REQUIRE(::pipe(fds) == 0);
  {
    line_output out(fds[1], nullptr);
    out.write(std::string(1'000'000, 'x'));
    CHECK(out.waiting() <= line_output::limit);
  }
  ::close(fds[0]);
  ::close(fds[1]);
  SUCCEED("came back");
}

TEST_CASE("a reader that pauses often gets everything at the end") {
  int fds[2];
  REQUIRE(::pipe(fds) == 0);
  constexpr std::size_t all = 600'000;
  std::size_t got = 0;
  std::thread reader{[&] {
    std::string some(65'536, '\0');
    for (ssize_t n = 0; (n = ::read(fds[0], some.data(), some.size())) > 0;) {
      got += static_cast<std::size_t>(n);
      std::this_thread::sleep_for(std::chrono::milliseconds{150}); // more than one step of 100 ms
    }
  }};
  {
    line_output out(fds[1], nullptr);
    out.write(std::string(all - 1, 'x'));
  }
  ::close(fds[1]);
  reader.join();
  ::close(fds[0]);
  CHECK(got == all);
}

TEST_CASE("offered lines are dropped if the reader does not read, and their number is reported "
          "once there is space") {
  int fds[2];
  REQUIRE(::pipe(fds) == 0);
  line_output_setup how;
  how.limit = 100'000;
  how.lost = [](std::size_t n) { return "lost " + std::to_string(n); };
  std::string all;
  {
    line_output out(fds[1], std::move(how));
    occupy(out);
    for (int i = 0; i < 1000; ++i) out.offer("line " + std::to_string(i) + std::string(990, '.'));
    CHECK(out.waiting() <= 130'000);
    char chunk[65536];
    std::size_t seen = 0;
    // Read until the number of dropped lines is reported.
    while (all.find("lost ") == std::string::npos || all.back() != '\n') {
      const auto n = ::read(fds[0], chunk, sizeof chunk);
      REQUIRE(n > 0);
      all.append(chunk, static_cast<std::size_t>(n));
      REQUIRE(++seen < 10'000);
    }
    const auto lost = std::stoul(all.substr(all.find("lost ") + 5));
    std::size_t came = 0;
    for (std::size_t at = 0; (at = all.find("line ", at)) != std::string::npos; ++at) ++came;
    CHECK(lost + came == 1000);
    CHECK(lost > 500);
    out.offer("again");
  }
  ::close(fds[1]);
  char chunk[64];
  const auto n = ::read(fds[0], chunk, sizeof chunk);
  CHECK(std::string(chunk, static_cast<std::size_t>(n > 0 ? n : 0)).find("again")
        != std::string::npos);
  ::close(fds[0]);
}

TEST_CASE("while a writer waits for space, an offered line still fits") {
  int fds[2];
  REQUIRE(::pipe(fds) == 0);
  line_output_setup how;
  how.limit = 100'000;
  how.lost = [](std::size_t n) { return "lost " + std::to_string(n); };
  how.patience = std::chrono::milliseconds{100};
  {
    line_output out(fds[1], std::move(how));
    occupy(out);
    // These lines are more than the queue holds, so the thread has to wait.
    std::thread waits([&] {
      for (int i = 0; i < 300; ++i) out.write(std::string(1000, 'x'));
    });
    while (out.waiting() < 100'000) std::this_thread::yield();
    const auto before = out.waiting();
    out.offer("event");
    CHECK(out.waiting() > before);
    out.stop_waiting();
    waits.join();
  }
  ::close(fds[0]);
  ::close(fds[1]);
}

TEST_CASE("lines wait behind a place, within the limit, whether it is filled or not") {
  const bool filled = GENERATE(true, false);
  int fds[2];
  REQUIRE(::pipe(fds) == 0);
  line_output_setup how;
  how.limit = 8;
  how.lost = [](std::size_t n) { return "lost " + std::to_string(n); };
  {
    line_output out(fds[1], std::move(how));
    line_output::place answer(out);
    std::thread{[&] {
      out.write("diff");
      out.offer("event");
      out.offer("too much");
    }}.join();
    if (filled) answer.fill("answer");
  }
  ::close(fds[1]);
  char all[64];
  const auto n = ::read(fds[0], all, sizeof all);
  CHECK(std::string(all, static_cast<std::size_t>(n > 0 ? n : 0))
        == std::string(filled ? "answer\n" : "") + "diff\nevent\nlost 1\n");
  ::close(fds[0]);
}
