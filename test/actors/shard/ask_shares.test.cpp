#include "actors/shard/ask_shares.hpp"

#include "test/support/catch.hpp"

namespace ask_shares_test {

using rollcall::actors::ask_shares;

TEST_CASE("ask shares: a small topic is spared beside a flood, also after its own flood") {
  ask_shares shares;
  for (const auto& [flooded, small] : {std::pair{"a", "b"}, {"b", "a"}}) {
    for (int i = 0; i < 20'000; ++i) shares.spares(flooded);
    for (int i = 0; i < 1000; ++i) {
      for (int k = 0; k < 10; ++k) REQUIRE_FALSE(shares.spares(flooded));
      REQUIRE(shares.spares(small));
    }
  }
}

TEST_CASE("ask shares: most asks can be rejected even if all topics are small") {
  ask_shares shares;
  int spared = 0;
  for (int i = 0; i < 100'000; ++i) spared += shares.spares(std::to_string(i)) ? 1 : 0;
  CHECK(spared <= 25'100);
}

} // namespace ask_shares_test
