// The cost of held leaves. The simulation and the exhaustive search check when they are released.
#include "crdt/slice.hpp"
#include "test/crdt/world.hpp"
#include "test/support/catch.hpp"

TEST_CASE("a million held leaves are released in batches", "[large]") {
  using namespace rollcall;
  const bool has_one_key = GENERATE(false, true);
  constexpr std::size_t count = 1'000'000;
  crdt::store owner{test::peer, {}};
  crdt::store copy{test::self, {}};
  copy.open(test::peer);
  crdt::changes out;
  const auto transfer = [&](const std::function<void()>& meanwhile) {
    auto rest = owner.begin_answer(copy.prefix(test::peer));
    meanwhile();
    out.clear();
    while (const auto piece = owner.next_piece(rest, {test::peer, rest.b}, 1000, SIZE_MAX))
      for (crdt::clock_value done = 0; copy.merge(*piece, 1000, done, out, {millis{0}}).more;)
        copy.publish();
  };
  const auto data = test::some_meta(0);
  for (std::size_t i = 1; i <= count; ++i)
    owner.track("t", has_one_key ? "k" : std::to_string(i), i, data, out);
  transfer([] {});
  REQUIRE(out.size() == count);

  for (std::size_t i = 1; i <= count; ++i) owner.untrack_all(i, 1, out);
  transfer([&] { owner.track("t", "late", 1, data, out); });
  // Only the last presences of a key are held.
  const auto held = has_one_key ? 1000 : count;
  CHECK(out.size() == count - held);
  const auto steps = copy.merge_steps();
  copy.merge({test::peer, crdt::range{0, count, {}, {}}}, out);
  CHECK(copy.merge_steps() - steps >= held); // The guard against costly frames must see this work.
  transfer([] {});
  REQUIRE(copy.copy_of(test::peer)->is_whole());
  for (auto left = held; left != 0; left -= out.size()) {
    out.clear();
    copy.release_held(test::peer, millis::max(), false, out);
    REQUIRE(out.size() == std::min(left, limits{}.batch));
    copy.publish();
  }
  CHECK(copy.table().count() == 1);
}
