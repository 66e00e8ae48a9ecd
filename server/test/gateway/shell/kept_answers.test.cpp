// Answers that take long are kept for a while.
#include "gateway/shell/kept_answers.hpp"

#include "test/support/catch.hpp"

#include <chrono>
#include <string>

using rollcall::gateway::kept_answers;
using namespace std::chrono_literals;

namespace {

kept_answers::clock::time_point present;

} // namespace

TEST_CASE("kept answers: one that took long serves all for ten times as long", "[gateway]") {
  present = {};
  kept_answers x([] { return present; });
  int asked = 0;
  const auto ask = [&](const std::string& question, std::chrono::milliseconds takes) {
    return x.get(question, [&] {
      present += takes;
      return question + std::to_string(++asked);
    });
  };
  CHECK(ask("quick", 1ms) == "quick1");
  CHECK(ask("quick", 1ms) == "quick2");
  CHECK(ask("slow", 100ms) == "slow3");
  CHECK(ask("slow", 100ms) == "slow3");
  CHECK(ask("other", 100ms) == "other4");
  present += 899ms;
  CHECK(ask("slow", 100ms) == "slow3");
  present += 1ms;
  CHECK(ask("slow", 100ms) == "slow5");
  // Nothing is old, however long it takes.
  CHECK(ask("very slow", 10min) == "very slow6");
  present += 10s;
  CHECK(ask("very slow", 1ms) == "very slow7");
}

TEST_CASE("kept answers: what could not be found is asked for again", "[gateway]") {
  present = {};
  kept_answers x([] { return present; });
  const auto nothing = [] {
    present += 5s;
    return std::string{};
  };
  CHECK(x.get("all", nothing).empty());
  CHECK(x.get("all", [] { return std::string{"here"}; }) == "here");
}
