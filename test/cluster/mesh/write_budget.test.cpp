#include "cluster/mesh/write_budget.hpp"

#include "test/support/catch.hpp"

using rollcall::cluster::write_budget;

TEST_CASE("a sender that has used up its write budget leaves half as much for the others") {
  write_budget budget{100};
  CHECK(budget.take(1, 60));
  CHECK(budget.take(1, 40));
  CHECK_FALSE(budget.take(1, 1));
  CHECK_FALSE(budget.take(2, 51));
  CHECK(budget.take(2, 50));
  CHECK_FALSE(budget.take(3, 1));
  CHECK(budget.total() == 150);
}

TEST_CASE("the write budget returns to the senders in the order of their messages") {
  write_budget budget{100};
  REQUIRE((budget.take(1, 30) && budget.take(2, 20) && budget.take(1, 70)));
  budget.set_queue_length(1000); // The rest is gossip.
  CHECK(budget.total() == 120);
  budget.set_queue_length(80);
  CHECK_FALSE(budget.take(1, 31));
  CHECK(budget.take(1, 30));
  budget.set_queue_length(0);
  CHECK(budget.total() == 0);
  CHECK(budget.take(2, 1000)); // An empty queue takes any one message.
}
