// A driver may replace what it knows by an answer: no event before it tells of a later state.
#include "test/process/harness.hpp"
#include "test/support/catch.hpp"

#include <boost/json/array.hpp>
#include <fmt/format.h>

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
