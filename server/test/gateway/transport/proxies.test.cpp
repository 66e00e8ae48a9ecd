// The address of a client behind proxies, and limits by client.
#include "gateway/transport/proxies.hpp"

#include "gateway/basics/rate_table.hpp"
#include "test/support/catch.hpp"

using namespace rollcall::gateway;
using namespace std::chrono_literals;

TEST_CASE("proxies: only what a trusted proxy appended names the client", "[gateway]") {
  const trusted_proxies none({});
  CHECK(none.client("127.0.0.1", "10.1.1.1") == "127.0.0.1");
  const trusted_proxies one({"127.0.0.1"});
  CHECK(one.client("127.0.0.1", "") == "127.0.0.1");
  CHECK(one.client("127.0.0.1", "10.1.1.1") == "10.1.1.1");
  CHECK(one.client("127.0.0.1", "192.0.2.9, 10.1.1.1") == "10.1.1.1"); // the client sent the first
  CHECK(one.client("10.1.1.1", "192.0.2.9") == "10.1.1.1");
  CHECK(one.client("127.0.0.1", "nonsense") == "127.0.0.1");
  CHECK(one.client("127.0.0.1", "10.1.1.1:5000") == "10.1.1.1");
  CHECK(one.client("127.0.0.1", "[2001:db8::1]:5000") == "2001:db8::1");
  CHECK(one.client("::ffff:127.0.0.1", "10.1.1.1") == "10.1.1.1");
  const trusted_proxies chain({"127.0.0.1", "10.0.0.0/8", "fd00::/8"});
  CHECK(chain.client("127.0.0.1", "192.0.2.9,198.51.100.7, 10.1.1.1") == "198.51.100.7");
  CHECK(chain.client("fd00::5", "192.0.2.9, 11.0.0.1") == "11.0.0.1");
}

TEST_CASE("proxies: an address or a network is needed", "[gateway]") {
  for (const char* x : {"127.0.0.1", "10.0.0.0/8", "::1", "fd00::/8", "0.0.0.0/0"})
    CHECK(trusted_proxies::problem_of(x).empty());
  for (const char* x : {"", "nginx", "10.0.0.0/33", "10.0.0/8", "127.0.0.1:80"})
    CHECK_FALSE(trusted_proxies::problem_of(x).empty());
}

TEST_CASE("limits: each client has its own, and the table does not grow for ever", "[gateway]") {
  rate_table table(2, 3);
  const instant start{1h};
  CHECK(table.take("ada", start));
  CHECK(table.take("ada", start));
  CHECK_FALSE(table.take("ada", start));
  CHECK(table.take("bob", start));
  CHECK(table.take("ada", start + 1s));
  CHECK(table.take("eve", start + 1s));
  CHECK(table.take("dan", start + 1s)); // in the place of bob, whose bucket is full again
  CHECK(table.size() == 3);
  // Without room all others share one bucket.
  CHECK(table.take("x", start + 1s));
  CHECK(table.take("y", start + 1s));
  CHECK_FALSE(table.take("z", start + 1s));
  CHECK(table.take("z", start + 3s));
  CHECK(table.size() == 1);
}
