// The journals in server/test/data/stored, which earlier releases have written.
#include "cli/monitoring/why.hpp"
#include "test/process/harness.hpp"
#include "test/support/catch.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <unistd.h>

namespace {

struct stored_change {
  std::int64_t wall_ms = 0, steady_ms = 0;
  std::string what_reason_cause;
  rollcall::pid who;
  std::uint64_t clock = 0;
  std::string from;
  std::int64_t heard_ms = 0;
  bool link_lost = false;
};

std::string journal_of(const std::string& release) {
  return ROLLCALL_SOURCE_DIR "/server/test/data/stored/" + release + "/journal";
}

/// Returns the output of `rollcall why`, which must skip no line.
std::string why(const std::string& journal, const std::string& topic, const std::string& key) {
  const auto result = rollcall::test::run({"why", "--journal", journal, topic, key});
  CHECK(result.code == 0);
  CHECK(result.err.empty());
  return result.out;
}

void check_entry(const rollcall::story_entry& x, const stored_change& expected) {
  CHECK(x.wall_ms == expected.wall_ms);
  CHECK(x.steady_ms == expected.steady_ms);
  CHECK(fmt::format("{} {} {}", to_string(x.what), to_string(x.reason), to_string(x.cause))
        == expected.what_reason_cause);
  CHECK(x.who == expected.who);
  CHECK(x.ref == rollcall::ref{expected.who.replica.inc, expected.clock});
  CHECK(x.from == expected.from);
  CHECK(x.heard_ms == expected.heard_ms);
  CHECK(x.link_lost == expected.link_lost);
}

void check_history(const std::string& release, const std::string& topic, const std::string& key,
                   const std::vector<stored_change>& expected) {
  rollcall::tool::found_story found;
  std::ifstream file{journal_of(release)};
  for (std::string line; std::getline(file, line);) read_journal(line, topic, key, found);
  CHECK(found.unreadable == 0);
  CHECK(found.gaps.empty());
  REQUIRE(found.entries.size() == expected.size());
  for (std::size_t i = 0; i < expected.size(); ++i) {
    CAPTURE(key, i);
    check_entry(found.entries[i], expected[i]);
  }
  const auto printed = why(journal_of(release), topic, key);
  CHECK(std::count(printed.begin(), printed.end(), '\n') == std::ssize(expected));
}

} // namespace

TEST_CASE("a journal of 0.1.0 opens with all its entries") {
  const rollcall::pid a{{"a", {1797757049182480, 17921960432877304911U}}, 6};
  const rollcall::pid b{{"b", {1797757049166115, 10787997451328719807U}}, 6};
  check_history("0.1.0", "room:1", "ada",
                {
                    {1797757049197, 5643844, "joined untracked operation", a, 1, ""},
                    {1797757049204, 5643851, "left updated operation", a, 1, ""},
                    {1797757049204, 5643851, "joined untracked operation", a, 3, ""},
                    {1797757049204, 5643851, "left untracked operation", a, 3, ""},
                    {1797757049204, 5643851, "joined untracked operation", a, 5, ""},
                    {1797757050797, 5645444, "left ended operation", a, 5, ""},
                });
  check_history("0.1.0", "room:1", "eve",
                {
                    {1797757049403, 5644049, "joined untracked state", b, 1, "b"},
                    {1797757050485, 5645131, "hidden node_down down", b, 1, "", 1797757049403},
                    {1797757050785, 5645432, "shown node_down up", b, 1, "b"},
                    {1797757050820, 5645467, "left node_left bye", b, 1, "b", 1797757050820},
                });
}

TEST_CASE("a journal of 0.2.0 opens with all its entries") {
  const rollcall::pid a{{"a", {1797764417561785, 7080631195096479204U}}, 17};
  check_history("0.2.0", "room:1", "ada",
                {
                    {1797764417566, 13012213, "joined untracked operation", a, 1, ""},
                    {1797764417568, 13012215, "left untracked operation", a, 1, ""},
                    {1797764417569, 13012216, "joined untracked operation", a, 3, ""},
                    {1797764417573, 13012220, "left ended operation", a, 3, ""},
                });
}

TEST_CASE("a journal of 0.17.0 opens with all its entries") {
  const rollcall::pid a{{"a", {1799145549761511, 13109130733246301966U}}, 19};
  const rollcall::pid b{{"b", {1799145550589270, 6036338412067031370U}}, 19};
  const rollcall::pid b_again{{"b", {1799145556714911, 676018338955014576U}}, 19};
  check_history("0.17.0", "café \"1\"", "zoë\\",
                {
                    {1799145549762, 1033177, "joined untracked operation", a, 1, ""},
                    {1799145550163, 1033578, "left untracked operation", a, 1, ""},
                });
  check_history(
      "0.17.0", "room:1", "eve",
      {
          {1799145551591, 1035006, "joined untracked heartbeat", b, 1, "b"},
          {1799145551992, 1035407, "left updated heartbeat", b, 1, "b"},
          {1799145551992, 1035407, "joined untracked heartbeat", b, 3, "b"},
          {1799145553366, 1036781, "hidden node_down down", b, 3, "", 1799145552296},
          {1799145554693, 1038108, "shown node_down up", b, 3, "b"},
          {1799145555996, 1039411, "hidden node_down down", b, 3, "", 1799145555444, true},
          {1799145557716, 1041131, "joined untracked heartbeat", b_again, 1, "b"},
          {1799145558118, 1041533, "left node_left bye", b_again, 1, "b", 1799145558118},
      });
}

TEST_CASE("a journal of 1.0.0 opens with all its entries") {
  const rollcall::pid a{{"a", {1799458593821908, 16863016254873744976U}}, 19};
  const rollcall::pid b{{"b", {1799458594408317, 4060917661908860104U}}, 19};
  const rollcall::pid b_again{{"b", {1799458600821873, 6379720886545106844U}}, 19};
  check_history("1.0.0", "café \"1\"", "zoë\\",
                {
                    {1799458593862, 2266077, "joined untracked operation", a, 1, ""},
                    {1799458594163, 2266378, "left untracked operation", a, 1, ""},
                });
  check_history(
      "1.0.0", "room:1", "eve",
      {
          {1799458594673, 2266888, "joined untracked heartbeat", b, 1, "b"},
          {1799458595187, 2267401, "left updated heartbeat", b, 1, "b"},
          {1799458595187, 2267401, "joined untracked heartbeat", b, 3, "b"},
          {1799458598385, 2270600, "hidden node_down down", b, 3, "", 1799458595337},
          {1799458598930, 2271145, "shown node_down up", b, 3, "b"},
          {1799458600074, 2272288, "hidden node_down down", b, 3, "", 1799458598938, true},
          {1799458600993, 2273208, "joined untracked heartbeat", b_again, 1, "b"},
          {1799458601597, 2273812, "left node_left bye", b_again, 1, "b", 1799458601597},
      });
}

TEST_CASE("a node continues the journal of an earlier release") {
  const std::string release = GENERATE("0.1.0", "0.17.0", "1.0.0");
  const std::string copy =
      std::filesystem::temp_directory_path() / fmt::format("rollcall-stored-{}", ::getpid());
  std::filesystem::copy_file(journal_of(release), copy,
                             std::filesystem::copy_options::overwrite_existing);
  const auto before = why(copy, "room:1", "eve");
  rollcall::test::node node{{.name = "c", .more = {"--journal", copy}}};
  node.track("eve", "room:1", "eve");
  CHECK(node.end_input() == 0);
  const auto after = why(copy, "room:1", "eve");
  std::filesystem::remove(copy);
  CHECK(rollcall::test::mentions(after, before));
  CHECK(rollcall::test::mentions(after, "joined on c"));
}
