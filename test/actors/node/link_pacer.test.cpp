// The pacing of readers' messages on a link.
#include "actors/node/link_pacer.hpp"

#include "test/support/catch.hpp"

#include <vector>

using rollcall::actors::link_pacer;

TEST_CASE("a pacer sends one window, and the rest in order when the write queue has drained") {
  link_pacer pacer;
  std::vector<int> sent;
  const auto push = [&](int number, std::size_t bytes) {
    REQUIRE(pacer.push({[&sent, number] { sent.push_back(number); }, bytes, number % 2 == 0}));
  };
  push(1, 10);
  CHECK(!pacer.take_measurement_request());
  CHECK(pacer.is_idle());
  push(2, link_pacer::window_bytes);
  push(3, link_pacer::window_bytes);
  push(4, 10);
  CHECK(sent == std::vector{1, 2});
  CHECK(pacer.take_measurement_request());
  CHECK(!pacer.take_measurement_request());

  pacer.set_queue_length(link_pacer::window_bytes);
  CHECK(sent == std::vector{1, 2});
  CHECK(pacer.take_measurement_request());
  pacer.set_queue_length(0);
  CHECK(sent == std::vector{1, 2, 3});
  CHECK(pacer.take_measurement_request());
  pacer.set_queue_length(0);
  CHECK(sent == std::vector{1, 2, 3, 4});
  CHECK(pacer.is_idle());
}

TEST_CASE("a pacer refuses responses beyond its limit, but no state or diff") {
  link_pacer pacer;
  pacer.set_queue_length(link_pacer::window_bytes);
  CHECK(pacer.push({[] {}, link_pacer::max_response_bytes, true}));
  CHECK(!pacer.push({[] {}, 0, true}));
  CHECK(pacer.push({[] {}, 0, false}));
  pacer.set_queue_length(0);
  CHECK(pacer.push({[] {}, 0, true}));
}

TEST_CASE("empty messages also use up the window of a pacer") {
  link_pacer pacer;
  std::size_t sent = 0;
  for (int i = 0; i < 10'000; ++i) static_cast<void>(pacer.push({[&sent] { ++sent; }, 0, true}));
  CHECK(sent < 1'000);
}
