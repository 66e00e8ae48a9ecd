// The expected values come from XXH3-64 and SplitMix64 themselves. They must never change.
#include "actors/shard/routing/sticky_hash.hpp"

#include "test/support/catch.hpp"

TEST_CASE("the hash of sticky IDs is the same in every release") {
  using namespace rollcall::actors;
  CHECK(point_of_id("ada") == 0x017561899ef56d24);
  CHECK(point_of_key("w1") == 0xa3412726071f86a7);
  CHECK(sticky_weight(point_of_id("ada"), point_of_key("w1")) == 0x43cbe5147f015b6b);
}
