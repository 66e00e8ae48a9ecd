#include "gateway/transport/outgoing_queue.hpp"

#include "test/catch.hpp"

#include <string>

using namespace rollcall::gateway;

TEST_CASE("outgoing queue: messages leave in the order in which they came", "[gateway]") {
  outgoing_queue q;
  int in = 0, out = 0;
  auto next = [&] { return q.pop().head == std::to_string(out++); };
  for (int round = 1; round < 60; ++round) {
    for (int i = 0; i < round; ++i) q.push({std::to_string(in++), nullptr});
    for (int i = 0; i + 1 < round; ++i) REQUIRE(next());
  }
  while (!q.empty()) REQUIRE(next());
  CHECK(out == in);
  CHECK(q.capacity() == 0);
}

TEST_CASE("outgoing queue: it does not grow for a client that is always a little behind",
          "[gateway]") {
  outgoing_queue q;
  for (int i = 0; i < 10; ++i) q.push({"x", nullptr});
  for (int i = 0; i < 10'000; ++i) {
    q.push({"x", nullptr});
    q.pop();
  }
  CHECK(q.capacity() <= 64);
}
