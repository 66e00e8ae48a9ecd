#include "base/enum_names.hpp"

#include "rollcall/story.hpp"
#include "test/support/catch.hpp"

TEST_CASE("leave reasons keep the numbers that other releases know them by") {
  using rollcall::leave_reason;
  int number = 0;
  for (const auto* name :
       {"untracked", "ended", "updated", "node_left", "moved", "node_down", "superseded"})
    CHECK(rollcall::value_named<leave_reason>(name) == static_cast<leave_reason>(number++));
}

TEST_CASE("a name that no value of an enum has is not found") {
  CHECK(!rollcall::value_named<rollcall::leave_reason>("unknown"));
  CHECK(!rollcall::value_named<rollcall::story_event>(""));
  CHECK(!rollcall::value_named<rollcall::story_cause>("joined"));
}
