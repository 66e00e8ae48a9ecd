// Parsing of HOST:PORT, and tests for loopback and wildcard hosts.
#include "base/address.hpp"

#include "test/support/catch.hpp"

#include <string>

using namespace rollcall;

TEST_CASE("a valid address is parsed, and printed in its canonical form") {
  auto check = [](std::string text, std::string host, std::uint16_t port, std::string again) {
    const auto x = parse_address(text);
    INFO(text);
    REQUIRE(x);
    CHECK(*x == address{host, port});
    CHECK(to_string(*x) == again);
  };
  check("127.0.0.1:4369", "127.0.0.1", 4369, "127.0.0.1:4369");
  check("LocalHost:1", "localhost", 1, "localhost:1");
  check("a-b.example_x.org:65535", "a-b.example_x.org", 65535, "a-b.example_x.org:65535");
  check("[::1]:80", "::1", 80, "[::1]:80");
  check("[10.0.0.1]:80", "10.0.0.1", 80, "10.0.0.1:80");
  check("[fe80::1%enP1s0]:80", "fe80::1%enP1s0", 80, "[fe80::1%enP1s0]:80");
  check("[FE80::1%eth0]:80", "fe80::1%eth0", 80, "[fe80::1%eth0]:80");
}

TEST_CASE("an invalid address is refused, and the message names the expected form") {
  for (const char* text :
       {"",       ":",     "a",     "a:",     ":1",    "a:0",     "a:65536", "a:99999999999",
        "a:-1",   "a:1x",  "a: 1",  "::1:80", "[::1]", "[::1]80", "[::1:80", "[]:80",
        "[a]:80", "a b:1", "a/b:1", "a\n:1",  "é:1"}) {
    const auto x = parse_address(text);
    INFO(text);
    REQUIRE(!x);
    CHECK(x.error().code == errc::bad_address);
    CHECK(x.error().message.find("HOST:PORT") != std::string::npos);
  }
  CHECK(parse_address("a:1, b:1").error_or(problem{}).message.find("one address only") != std::string::npos);
  CHECK(parse_address(std::string(256, 'a') + ":1").error_or(problem{}).code == errc::bad_address);
  CHECK(parse_address(std::string(255, 'a') + ":1"));
}

TEST_CASE("the message about an invalid address names the part that is wrong") {
  const auto says = [](const char* text, const char* part) {
    return parse_address(text).error_or(problem{}).message.find(part) != std::string::npos;
  };
  for (const char* text : {"4000", ":4000"})
    CHECK(says(text, "the host is missing; write HOST:PORT, as in 127.0.0.1:4000 "));
  for (const char* text : {"a", "a:", "10.0.0.1", "[::1]", "[::1]:"})
    CHECK(says(text, "the port is missing; write HOST:PORT, as in 127.0.0.1:4369 "));
  CHECK(says("::1", "needs brackets; write HOST:PORT, as in 127.0.0.1:4369 "));
  for (const char* text : {"http://a", "http://a:80"}) CHECK(says(text, "scheme"));
  CHECK(says("", "empty"));
}

TEST_CASE("port 0 is for listening only") {
  CHECK(parse_address("127.0.0.1:0").error_or(problem{}).code == errc::bad_address);
  CHECK(parse_address("127.0.0.1:0", port_zero::allowed));
}

TEST_CASE("only addresses of this host are loopback") {
  for (const char* host : {"localhost", "127.0.0.1", "127.255.3.4", "::1", "::ffff:127.0.0.1"}) {
    INFO(host);
    CHECK(is_loopback(host));
  }
  for (const char* host : {"", "0.0.0.0", "::", "128.0.0.1", "10.0.0.1", "127.0.0.1.example.org",
                           "127.0.0", "127.0.0.256", "127.1", "localhost.example.org", "::2",
                           "::ffff:10.0.0.1", "loopback", "0127.0.0.1"}) {
    INFO(host);
    CHECK(!is_loopback(host));
  }
}

TEST_CASE("wildcard addresses are recognised") {
  CHECK(is_any("0.0.0.0"));
  CHECK(is_any("::"));
  CHECK(is_any("0:0:0:0:0:0:0:0"));
  CHECK(!is_any("127.0.0.1"));
  CHECK(!is_any("::1"));
  CHECK(!is_any("0"));
}

TEST_CASE("an IPv4 address may have leading zeros, as in stored settings") {
  for (const char* text : {"010.0.0.1:0080", "[010.0.0.1]:80"})
    CHECK(parse_address(text).value() == address{"010.0.0.1", 80});
  CHECK(is_numeric("010.0.0.1"));
  CHECK(is_loopback("127.000.000.001"));
  CHECK(is_any("000.0.00.0"));
  for (const char* host : {"1.2.3.", ".1.2.3", "1..2.3", "1.2.3.4.", "1.2.3.+4", "1.2.3.-0"})
    CHECK_FALSE(is_numeric(host));
}
