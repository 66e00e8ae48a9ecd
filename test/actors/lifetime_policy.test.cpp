#include "actors/lifetime_policy.hpp"

#include "test/catch.hpp"

namespace {

using rollcall::actors::lifetime_policy;
using lifetime_verdict = lifetime_policy::verdict;

/// Returns the verdicts other than `keep` of ten equal observations.
std::vector<lifetime_verdict> verdicts_of(bool spawned, const lifetime_policy::observation& now) {
  lifetime_policy policy{spawned};
  std::vector<lifetime_verdict> result;
  for (int i = 0; i < 10 && (result.empty() || !spawned); ++i)
    if (const auto verdict = policy.step(now); verdict != lifetime_verdict::keep)
      result.push_back(verdict);
  return result;
}

} // namespace

TEST_CASE("nothing is stopped or reported while the program has an actor") {
  for (const bool spawned : {false, true}) CHECK(verdicts_of(spawned, {true, false, true}).empty());
}

TEST_CASE("a spawned actor stops when the system is awaited, or else when its handles are gone") {
  const std::vector stop{lifetime_verdict::stop};
  CHECK(verdicts_of(true, {false, true, true}) == stop);
  CHECK(verdicts_of(true, {false, false, false}).empty());
  CHECK(verdicts_of(true, {false, false, std::nullopt}) == stop);
  CHECK(verdicts_of(true, {false, true, std::nullopt}).empty());
}

TEST_CASE("a thread that seems to wait for a moment stops nothing") {
  lifetime_policy policy{true};
  for (int i = 0; i < 10; ++i)
    CHECK(policy.step({false, true, i % 2 == 0}) == lifetime_verdict::keep);
}

TEST_CASE("a forgotten stop is reported once, and never carried out") {
  CHECK(verdicts_of(false, {false, false, false})
        == std::vector{lifetime_verdict::report_lost_handle});
  CHECK(verdicts_of(false, {false, true, true})
        == std::vector{lifetime_verdict::report_blocked_system});
  CHECK(verdicts_of(false, {false, true, false}).empty());
}
