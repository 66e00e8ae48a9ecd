// The limit for dispatches that a peer has not delivered yet.
#include "cluster/mesh/traffic.hpp"

#include "test/support/catch.hpp"

#include <limits>

using rollcall::cluster::dispatch_backlog;

TEST_CASE("undelivered dispatches to a peer are limited in bytes") {
  dispatch_backlog x;
  CHECK(x.take(600, 1000));
  CHECK_FALSE(x.take(401, 1000));
  CHECK(x.take(400, 1000));
  CHECK(x.bytes() == 1000);
  x.done(600);
  CHECK(x.take(600, 1000));
}

TEST_CASE("a peer without a backlog always gets one dispatch, however large") {
  dispatch_backlog x;
  CHECK(x.take(5000, 1000));
  CHECK_FALSE(x.take(1, 1000));
  x.done(std::numeric_limits<std::uint64_t>::max()); // a peer may report any number
  CHECK(x.bytes() == 0);
}

TEST_CASE("stamps do not count against the backlog, but cannot fill the write queue") {
  const auto fill = [](dispatch_backlog& x, std::size_t overhead) {
    while (x.take(10, 1000, 4000)) x.add_overhead(overhead);
    return x.bytes();
  };
  dispatch_backlog x;
  CHECK(fill(x, 290) == 100);
  x.done(50);
  CHECK(fill(x, 290) == 100);
  x.done(100);
  CHECK(fill(x, 20) == 1000);
}

TEST_CASE("small dispatches share an acknowledgement, and do not keep a large one out meanwhile") {
  constexpr std::size_t limit = 1U << 20U;
  dispatch_backlog x;
  for (int i = 1; i <= 17; ++i) {
    REQUIRE(x.take(10, limit));
    CHECK(x.defer_ack(limit) == (i != 16));
  }
  CHECK_FALSE(x.take(limit, limit));
  x.done(160);
  CHECK(x.take(2 * limit, limit));
  CHECK_FALSE(x.defer_ack(limit));
  CHECK_FALSE(x.take(1, limit));
  x.done(10 + 2 * limit);
  CHECK(x.bytes() == 0);
}
