#include "actors/shard/routing/recent_receivers.hpp"

#include "test/support/catch.hpp"

TEST_CASE("the receivers of a topic are found once between two changes, in a bounded table") {
  rollcall::actors::recent_receivers recent;
  int scans = 0;
  const auto visit = [&](std::uint64_t topics) {
    bool is_right = true;
    for (std::uint64_t i = 0; i < topics; ++i) {
      const auto& found = recent.get(std::to_string(i), [&] {
        ++scans;
        return rollcall::actors::topic_receivers{{i}, {}};
      });
      is_right = is_right && found.local == std::vector{i};
    }
    CHECK(is_right);
    return std::exchange(scans, 0);
  };
  CHECK(visit(100) == 100);
  CHECK(visit(100) == 0);
  recent.invalidate();
  CHECK(visit(100) == 100);
  visit(5000);
  CHECK(visit(100) == 100);
}
