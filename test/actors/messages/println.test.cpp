// CAF 1.x prints rollcall's values.
#include "test/support/fixture.hpp"

#if !ROLLCALL_CAF_0

#  include <caf/detail/format.hpp>

template <>
struct caf::inspector_access<rollcall::story_event> {
  template <class Inspector>
  static bool apply(Inspector& f, rollcall::story_event& /*event*/) {
    return f.value(std::string_view{"special"});
  }
};

// `println` formats its arguments with this function.
TEST_CASE("println takes a leave's reason, a peer's state and a list") {
  using caf::detail::format;
  CHECK(format("{} {}", rollcall::leave_reason::node_down, rollcall::peer_state::up)
        == "node_down up");
  fixture::test_system system;
  const auto lobby = system.started();
  CHECK(format("{}", lobby.list("room")) == "[]");
  REQUIRE(lobby.track_many(system.idle(), "room", {"ada", "bob"}));
  const auto all = lobby.list("room").to_vector();
  CHECK(format("{}", lobby.list("room"))
        == "[" + to_string(all[0]) + ", " + to_string(all[1]) + "]");
}

TEST_CASE("println prefers a program's own inspector_access") {
  CHECK(caf::detail::format("{}", rollcall::story_event{}) == R"("special")");
}

#endif
