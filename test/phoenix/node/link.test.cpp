// What a link to an Erlang node reads.
#include "phoenix/link.hpp"

#include "phoenix/limits.hpp"
#include "test/catch.hpp"

#include <array>
#include <string>
#include <sys/socket.h>
#include <unistd.h>

using namespace rollcall::phoenix;

TEST_CASE("a message larger than 2 GiB ends the link, with the reason") {
  std::array<int, 2> ends{};
  REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()) == 0);
  rollcall::phoenix::link one{ends[0], "chat@127.0.0.1"};
  const auto announce = [&](std::uint32_t bytes) {
    std::string head;
    for (int i = 3; i >= 0; --i) head += static_cast<char>(bytes >> (8 * i) & 0xFF);
    REQUIRE(::send(ends[1], head.data(), head.size(), 0) == 4);
    one.read([](term&&) {});
    return one.broken();
  };
  SECTION("at the limit") { CHECK(announce(2U << 30) == ""); }
  SECTION("above it") {
    CHECK(announce(2049U << 20)
              .starts_with("the Erlang node sent a message of 2049 MiB, but the limit is 2048"));
  }
  ::close(ends[1]);
}
