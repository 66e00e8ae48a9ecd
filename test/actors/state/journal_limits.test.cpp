// The limits of a tracker reach its journal. ../why.test.cpp tests the journal itself.
#include "test/support/fixture.hpp"

#include <filesystem>
#include <unistd.h>

using namespace fixture;

namespace {

/// Also looks into the rotated file.
bool file_mentions(const std::string& journal, const std::string& text) {
  for (const auto& path : {journal, journal + ".1"}) {
    std::ifstream in{path};
    for (std::string line; std::getline(in, line);)
      if (line.contains(text)) return true;
  }
  return false;
}

} // namespace

TEST_CASE("max_journal_bytes limits the history that a shard keeps", "[journal-limits]") {
  test_system system;
  rollcall::tracker_options options;
  options.limits.max_journal_bytes = 2000;
  const auto t = system.started(options);
  const auto ada = system.idle();
  REQUIRE(t.track(ada, "room", "ada"));
  for (int n = 0; n < 100; ++n) REQUIRE(t.update(ada, "room", "ada", meta{{"n", n}}));
  const auto history = t.why("room", "ada");
  REQUIRE(history);
  CHECK_FALSE(history->empty());
  CHECK(history->size() < 100);
}

TEST_CASE("the limits of a tracker rotate its journal file, and leave changes out of it",
          "[journal-limits]") {
  namespace fs = std::filesystem;
  const std::string file =
      fs::temp_directory_path() / ("rollcall-limits-" + std::to_string(::getpid()));
  rollcall::tracker_options options{.journal_file = file};
  test_system system;
  SECTION("max_journal_file_bytes") {
    options.limits.max_journal_file_bytes = 1000;
    const auto t = system.started(options);
    CHECK(fs::status(file).permissions() == (fs::perms::owner_read | fs::perms::owner_write));
    for (int n = 0; n < 20; ++n) {
      REQUIRE(t.track(system.idle(), "room", "user " + std::to_string(n)));
      REQUIRE(eventually([&] { return file_mentions(file, "user " + std::to_string(n)); }));
    }
    REQUIRE(t.stop());
    CHECK(fs::exists(file + ".1"));
    // Only the owner may read the names of users and topics.
    for (const auto& path : {file, file + ".1"})
      CHECK(fs::status(path).permissions() == (fs::perms::owner_read | fs::perms::owner_write));
  }
  SECTION("max_journal_backlog") {
    options.limits.max_journal_backlog = 1000;
    const auto t = system.started(options);
    const std::string too_long(1000, 'x');
    REQUIRE(t.track(system.idle(), "room", too_long));
    REQUIRE(t.track(system.idle(), "room", "ada"));
    CHECK(eventually([&] { return file_mentions(file, "ada"); }));
    CHECK_FALSE(file_mentions(file, too_long));
    REQUIRE(t.stop());
  }
  fs::remove(file);
  fs::remove(file + ".1");
}
