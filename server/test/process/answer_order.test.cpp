// A driver may replace what it knows by an answer: no event before it tells of a later state.
#include "test/process/harness.hpp"
#include "test/support/catch.hpp"

#include <boost/json/array.hpp>
#include <fmt/format.h>

#include <map>

using namespace rollcall::test;

TEST_CASE("a list has no presence whose leave was written before it") {
  node a({.name = "a"});
  // A long list takes time to write down, and leases end meanwhile.
  REQUIRE(a.ask(R"({"op":"track_many","as":"x","topic":"t","keys":[0,5000]})").contains("ok"));
  REQUIRE(a.ask(R"({"op":"subscribe","topic":"t"})").contains("ok"));
  constexpr std::size_t leases = 50;
  for (std::size_t i = 0; i < leases; ++i)
    a.send(fmt::format(R"({{"op":"track","lease":"{0}","ttl":"{0}ms","topic":"t","key":"{0}"}})",
                       100 + 20 * i));
  const auto end = std::chrono::steady_clock::now() + patience;
  for (std::size_t left = 0; left < leases;) {
    REQUIRE(std::chrono::steady_clock::now() < end);
    a.send(R"({"op":"list","topic":"t"})");
    object line;
    while (!line.contains("presences")) {
      REQUIRE(a.process().read(line, patience) == rollcall::tool::child_process::read_result::line);
      REQUIRE(text(line, "error").empty());
      if (text(line, "event") == "diff") left += line.at("leaves").as_array().size();
    }
    REQUIRE(line.at("presences").as_array().size() <= 5000 + leases - left);
  }
}

namespace {

/// Each round has a track, two updates of which one fails, a count, a broken line, and two
/// untracks.
std::string rounds_of_changes(int rounds) {
  std::string lines;
  for (int i = 0; i < rounds; ++i)
    lines += fmt::format(R"({{"id":"{0}a","op":"track","as":"ada","topic":"t{1}","key":"k"}}
{{"id":"{0}b","op":"update","as":"ada","topic":"t{1}","key":"k","meta":{{"n":{0}}}}}
{{"id":"{0}c","op":"update","as":"ada","topic":"t{1}","key":"other"}}
{{"id":"{0}d","op":"count","topic":"t{1}"}}
{{"id":"{0}e","op":"untrack","as":"ada","topic":"t{1}","key":"k"}}
{{"id":"{0}f","op":"track","as":"ada","topic":"t{1}"}}
{{"id":"{0}g","op":"untrack","as":"nobody","topic":"t{1}","key":"k"}}
)",
                         i, i % 5);
  return lines;
}

} // namespace

TEST_CASE("changes that arrive together are carried out and answered in the order of their lines") {
  node a({.name = "a", .more = {"--pool-size", "4"}});
  constexpr int rounds = 100;
  a.send(rounds_of_changes(rounds));
  for (int i = 0; i < rounds; ++i) {
    std::map<char, object> answers;
    for (const char line : std::string_view{"abcdefg"}) {
      answers[line] = a.next_answer();
      REQUIRE(text(answers[line], "id") == fmt::format("{}{}", i, line));
      REQUIRE(answers[line].contains("ok") == (line != 'c' && line != 'f'));
    }
    CHECK(text(answers['b'], "prev_ref") == text(answers['a'], "ref"));
    CHECK(text(answers['c'], "error") == "nopresence");
    CHECK(answers['d'].at("count") == 1);
  }
}

TEST_CASE("the leave of a presence never precedes the answer to its track") {
  node a({.name = "a"});
  REQUIRE(a.ask(R"({"op":"subscribe","topic":"t"})").contains("ok"));
  constexpr std::size_t visits = 300;
  std::string lines;
  for (std::size_t i = 0; i < visits; ++i)
    lines += R"({"op":"track","as":"ada","topic":"t","key":"k"})"
             "\n"
             R"({"op":"untrack","as":"ada","topic":"t","key":"k"})"
             "\n";
  a.send(lines);
  std::size_t tracked = 0;
  for (std::size_t left = 0; left < visits;) {
    object line;
    REQUIRE(a.process().read(line, patience) == rollcall::tool::child_process::read_result::line);
    if (line.contains("ref")) ++tracked;
    if (text(line, "event") == "diff") left += line.at("leaves").as_array().size();
    REQUIRE(left <= tracked);
  }
}
