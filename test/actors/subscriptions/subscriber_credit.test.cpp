// The limits for a subscriber that does not keep up: when it misses diffs and needs the state
// again.
#include "actors/subscriptions/subscription_table.hpp"

#include "test/support/catch.hpp"

using rollcall::actors::subscriber_credit;
using verdict = subscriber_credit::verdict;

namespace {
constexpr subscriber_credit::bounds three{3, 1000};
} // namespace

TEST_CASE(
    "credit: a subscriber with too many unanswered messages misses diffs, then the state is due") {
  subscriber_credit c;
  for (int i = 0; i < 3; ++i) {
    REQUIRE(c.offer(1, three) == verdict::send);
    c.sent(1);
  }
  CHECK(c.offer(1, three) == verdict::skip);
  CHECK_FALSE(c.answered(1));
  CHECK(c.offer(1, three) == verdict::skip); // after a missed diff, all are skipped until the state
  CHECK_FALSE(c.answered(1));
  CHECK(c.answered(1));
  c.caught_up();
  CHECK(c.offer(1, three) == verdict::send);
}

TEST_CASE("credit: a subscriber with too many unanswered bytes misses diffs, too") {
  subscriber_credit c;
  REQUIRE(c.offer(700, three) == verdict::send);
  c.sent(700);
  CHECK(c.offer(301, three) == verdict::skip);
  CHECK(c.bytes() == 700);
  CHECK(c.answered(700));
  CHECK(c.bytes() == 0);
}

TEST_CASE("credit: a diff of any size is sent if nothing else is unanswered") {
  subscriber_credit c;
  REQUIRE(c.offer(1'000'000, three) == verdict::send);
  c.sent(1'000'000);
  CHECK(c.offer(1, three) == verdict::skip);
}

TEST_CASE("credit: a state that was sent counts no bytes, so diffs can follow it") {
  subscriber_credit c;
  c.sent(0);
  CHECK(c.offer(1000, three) == verdict::send);
}

TEST_CASE("credit: diffs wait behind a state that is being copied") {
  subscriber_credit c;
  c.copying({2, 100});
  CHECK(c.offer(10, three) == verdict::keep);
  CHECK(c.offer(10, three) == verdict::keep);
  SECTION("and follow it") {
    CHECK(c.copied());
    CHECK(c.offer(10, three) == verdict::send);
  }
  SECTION("too many diffs are given up, and the state is copied again") {
    CHECK(c.offer(10, three) == verdict::give_up);
    CHECK(c.offer(10, three) == verdict::skip);
    CHECK_FALSE(c.copied());
    c.caught_up();
    c.copying({2, 100});
    CHECK(c.offer(10, three) == verdict::keep);
  }
  SECTION("too many bytes, too") { CHECK(c.offer(90, three) == verdict::give_up); }
  SECTION("an answer meanwhile does not make the state due twice") {
    c.sent(5);
    CHECK(c.offer(10, three) == verdict::give_up);
    CHECK_FALSE(c.answered(5));
  }
}

TEST_CASE("credit: an answer to what was never sent changes nothing") {
  subscriber_credit c;
  CHECK_FALSE(c.answered(100));
  CHECK(c.messages() == 0);
}
