// Notices that a program has sent to stderr.
#include "actors/callbacks/notices.hpp"
#include "test/support/fixture.hpp"

#include <cstdio>
#include <unistd.h>

using namespace fixture;

TEST_CASE("send_notices_to_stderr writes the notices of that level and above", "[stderr-notices]") {
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file{std::tmpfile(), std::fclose};
  REQUIRE(file);
  const int capture = ::fileno(file.get());
  const int original = ::dup(STDERR_FILENO);
  REQUIRE(::dup2(capture, STDERR_FILENO) == STDERR_FILENO);
  const auto written = [&] {
    std::string text(1 << 16, '\0');
    text.resize(static_cast<std::size_t>(
        std::max<ssize_t>(0, ::pread(capture, text.data(), text.size(), 0))));
    return text;
  };
  rollcall::send_notices_to_stderr(rollcall::notice_level::error);
  rollcall::notice x;
  x.what = "minor";
  rollcall::actors::notify(x);
  x.level = rollcall::notice_level::error;
  x.what = "major";
  rollcall::actors::notify(x);
  // Notices arrive in order.
  const bool has_arrived = eventually([&] { return written().contains("major"); });
  rollcall::send_notices_to(rollcall::notice_sink{});
  ::dup2(original, STDERR_FILENO);
  ::close(original);
  CHECK(has_arrived);
  CHECK(!written().contains("minor"));
}

TEST_CASE("the default log drops notices only for the rest of a minute", "[stderr-notices]") {
  rollcall::actors::default_log log;
  rollcall::notice x;
  x.what = "minor";
  const std::string line = "rollcall: warning minor\n";
  for (const auto minute : {0min, 1min, 2min}) {
    for (int i = 0; i < 100; ++i) REQUIRE(log.line_for(x, minute) == line);
    CHECK(log.line_for(x, minute + 1s).starts_with("rollcall: warning notices_lost: "));
    CHECK(log.line_for(x, minute + 59s).empty());
  }
  x.ends = true;
  CHECK(log.line_for(x, 2min + 59s) == line);
}
