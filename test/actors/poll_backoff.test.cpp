// A thread polls before it sleeps only as long as polling pays.
#include "runtime/poll_backoff.hpp"

#include "test/catch.hpp"

namespace {

unsigned polls_among(rollcall::cluster::poll_backoff& backoff, unsigned waits, bool finds_work) {
  unsigned polls = 0;
  for (unsigned i = 0; i < waits; ++i)
    if (backoff.should_poll()) {
      ++polls;
      backoff.record(finds_work);
    }
  return polls;
}

} // namespace

TEST_CASE("a thread polls always while it pays, and hardly ever while it does not") {
  rollcall::cluster::poll_backoff backoff;
  constexpr auto interval = rollcall::cluster::poll_backoff::max_interval;
  CHECK(polls_among(backoff, 100, true) == 100);
  CHECK(polls_among(backoff, interval - 1, false) == 8); // After 1, 2, 4 ... 128 waits.
  CHECK(polls_among(backoff, 100 * interval, false) == 100);
  CHECK(polls_among(backoff, interval + 99, true) == 100);
}
