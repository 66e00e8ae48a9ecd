#include "actors/subscriptions/combined_diff.hpp"

#include "test/actors/service/puppet.hpp"

using namespace fixture;

TEST_CASE("combined_diff: reasons and markers describe the whole period") {
  using enum rollcall::leave_reason;
  const auto tab = [](const char* node, std::uint64_t clock, std::uint64_t previous = 0) {
    rollcall::presence result{"room", "ada", {{node, {}}, 1}, {}, {{}, clock}, {}};
    if (previous != 0) result.prev_ref = rollcall::ref{{}, previous};
    return result;
  };
  rollcall::actors::combined_diff all;
  const auto add = [&all](std::vector<rollcall::leave> leaves, std::vector<rollcall::join> joins) {
    all.add({{"room", std::move(joins), std::move(leaves)}});
  };
  SECTION("updates are linked to the presence that the follower knows") {
    add({{tab("a", 1), updated}}, {{tab("a", 2, 1)}});
    add({{tab("a", 2, 1), updated}}, {{tab("a", 3, 2)}});
    const auto result = all.take();
    CHECK(with_markers(result) == "-ada:updated +ada");
    CHECK(result.at(0).joins.at(0).prev_ref == tab("a", 1).ref);
  }
  SECTION("a newcomer stays first through an update") {
    add({}, {{tab("a", 1), true}});
    add({{tab("a", 1), updated}}, {{tab("a", 2, 1)}});
    CHECK(with_markers(all.take()) == "+ada!");
  }
  SECTION("a node that has returned was never down") {
    add({{tab("a", 1), node_down, true}}, {});
    add({}, {{tab("a", 1), true}});
    CHECK(all.take().empty());
  }
  SECTION("a user who has returned was never offline") {
    add({{tab("a", 1), ended, true}}, {});
    add({}, {{tab("b", 2), true}});
    CHECK(with_markers(all.take()) == "-ada:ended +ada");
  }
  SECTION("a user who has moved leaves for the reason of her successor") {
    add({{tab("a", 1), moved}}, {{tab("b", 2)}});
    add({{tab("b", 2), node_left, true}}, {});
    CHECK(with_markers(all.take()) == "-ada:node_left!");
  }
}
