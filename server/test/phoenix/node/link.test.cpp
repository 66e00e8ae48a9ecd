// What a link to an Erlang node reads and writes.
#include "phoenix/link.hpp"

#include "phoenix/limits.hpp"
#include "test/support/catch.hpp"

#include <array>
#include <string>
#include <sys/socket.h>
#include <thread>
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

TEST_CASE("a link that finishes with unread input does not reset its connection") {
  std::array<int, 2> ends{};
  REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()) == 0);
  std::array<char, 4> tick{};
  REQUIRE(::send(ends[1], tick.data(), tick.size(), 0) == 4);
  ::shutdown(ends[1], SHUT_WR);
  {
    rollcall::phoenix::link one{ends[0], "chat@127.0.0.1"};
    finish_links({&one}, std::chrono::steady_clock::time_point::max());
  }
  CHECK(::recv(ends[1], tick.data(), tick.size(), 0) == 0);
  ::close(ends[1]);
}

TEST_CASE("a node that hangs does not keep the last messages from the other nodes") {
  std::array<int, 2> hung{}, healthy{};
  REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM, 0, hung.data()) == 0);
  REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM, 0, healthy.data()) == 0);
  rollcall::phoenix::link first{hung[0], "a@127.0.0.1"}, second{healthy[0], "b@127.0.0.1"};
  const auto message = std::make_shared<const std::string>(1U << 20, 'x');
  for (auto* const one : {&first, &second}) one->send(erlang_pid{}, message);
  REQUIRE(second.wants_to_write());
  std::size_t received = 0;
  std::thread peers{[&] {
    std::array<char, 4096> chunk{};
    for (ssize_t n = 0; (n = ::recv(healthy[1], chunk.data(), chunk.size(), 0)) > 0;)
      received += static_cast<std::size_t>(n);
    ::close(healthy[1]);
    ::close(hung[1]);
  }};
  finish_links({&first, &second}, std::chrono::steady_clock::now() + std::chrono::minutes{1});
  ::shutdown(second.fd(), SHUT_WR);
  peers.join();
  CHECK(received > message->size());
}

TEST_CASE("a link is closed for making no progress, and not for a large backlog") {
  std::array<int, 2> ends{};
  REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()) == 0);
  rollcall::phoenix::link one{ends[0], "chat@127.0.0.1"};
  const auto mebibyte = std::make_shared<const std::string>(std::size_t{1} << 20, 'x');
  const auto send_300 = [&](traffic kind) {
    for (int i = 0; i < 300; ++i) one.send({"bridge@h", 1, 0, 1}, "adapter", mebibyte, kind);
  };
  const auto received_mebibytes = [&] {
    std::string buffer = *mebibyte;
    for (ssize_t sum = 0;;) {
      one.write();
      const auto n = ::recv(ends[1], buffer.data(), buffer.size(), MSG_DONTWAIT);
      if (n <= 0) return sum >> 20;
      sum += n;
    }
  };
  send_300(traffic::state);
  SECTION("all states arrive, and the deltas up to the limit") {
    send_300(traffic::delta);
    one.send({"bridge@h", 1, 0, 1}, "rex", mebibyte);
    CHECK(received_mebibytes() == 300 + 256 + 1);
    CHECK(one.broken() == "");
  }
  SECTION("nothing is read") {
    one.tick(std::chrono::steady_clock::now() + std::chrono::seconds{61});
    CHECK(one.broken() == "the Erlang node has read nothing for a minute");
  }
  SECTION("control messages have a limit") {
    send_300(traffic::control);
    CHECK(one.broken() == "the Erlang node does not read what is sent to it");
  }
  ::close(ends[1]);
}
