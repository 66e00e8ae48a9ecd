#include "gateway/rooms/catch_up.hpp"

#include "test/support/catch.hpp"

namespace rollcall::gateway {

TEST_CASE("catch_up: only a listener that is behind gets a turn, and it gets only one") {
  catch_up x{catch_up::pace::muted, catch_up::correction::none};
  CHECK_FALSE(x.on_drained(true));
  CHECK(x.unmute());
  CHECK_FALSE(x.on_drained(true));
  x.fall_behind();
  CHECK_FALSE(x.unmute());
  const bool has_turn = GENERATE(false, true);
  CHECK(x.on_drained(has_turn));
  CHECK_FALSE(x.is_behind());
  CHECK(x.use_turn() == has_turn);
  CHECK_FALSE(x.use_turn());
}

TEST_CASE("catch_up: a second state stays owed while the listener gets counts") {
  using correction = catch_up::correction;
  catch_up x{catch_up::pace::reading, correction::second_state};
  CHECK(x.has_missed_count());
  x.advance_to(3);
  CHECK(x.satisfy());
  CHECK(x.is_at(3));
  x.require_state();
  CHECK_FALSE(x.is_at(3));
  CHECK_FALSE(x.take(correction::former_leaves));
  CHECK(x.take(correction::second_state));
  CHECK_FALSE(x.take(correction::second_state));
}

} // namespace rollcall::gateway
