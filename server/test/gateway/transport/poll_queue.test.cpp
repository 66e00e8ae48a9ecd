#include "gateway/transport/poll_queue.hpp"

#include "test/support/catch.hpp"

using rollcall::gateway::outgoing;
using rollcall::gateway::poll_queue;

namespace {

struct polled_queue {
  using verdict = poll_queue::verdict;

  std::string respond() {
    std::string all;
    cursor = queue.hand_out([&](const outgoing& x) { all += x.head; });
    return all;
  }

  poll_queue queue;
  poll_queue::cursor cursor = 0;
};

} // namespace

TEST_CASE_METHOD(polled_queue, "poll queue: a lost response is repeated, and a received one is not",
                 "[gateway]") {
  CHECK(queue.on_poll(0) == verdict::proceed);
  queue.push({"a", nullptr});
  CHECK(respond() == "a");
  const auto after_a = cursor;
  CHECK(queue.on_poll(after_a) == verdict::proceed);
  CHECK(queue.waiting().all == 0);
  queue.push({"b", nullptr});
  CHECK(respond() == "b");
  queue.push({"c", nullptr});
  CHECK(queue.on_poll(after_a) == verdict::repeat);
  CHECK(respond() == "bc");
  CHECK(queue.on_poll(cursor + 1) == verdict::repeat); // it cannot have that much
  CHECK(queue.on_poll(cursor) == verdict::proceed);
  CHECK(queue.empty());
}

TEST_CASE_METHOD(polled_queue, "poll queue: the first response can be lost, too", "[gateway]") {
  queue.push({"a", nullptr});
  CHECK(respond() == "a");
  CHECK(queue.on_poll(0) == verdict::probe);
  CHECK(queue.on_poll(queue.acknowledged()) == verdict::repeat);
  CHECK(respond() == "a");
}

TEST_CASE_METHOD(polled_queue, "poll queue: a client that keeps its first token gets nothing twice",
                 "[gateway]") {
  queue.push({"a", nullptr});
  CHECK(respond() == "a");
  queue.push({"b", nullptr});
  for (int i = 0; i < 3; ++i) CHECK(queue.on_poll(0) == verdict::probe);
  CHECK(queue.on_poll(0) == verdict::proceed);
  CHECK(respond() == "b");
  CHECK(queue.on_poll(0) == verdict::proceed);
  CHECK(queue.empty());
  // So it was a client that follows tokens, and it has lost "a".
  CHECK(queue.on_poll(cursor) == verdict::broken);
}
