// Presences of clients whose connection has closed.
#include "gateway/sessions/lingering.hpp"

#include "test/support/catch.hpp"

using rollcall::gateway::lingering_members;

TEST_CASE("lingering: a new presence replaces the former once, or again after it was refused",
          "[gateway]") {
  const lingering_members::place room{"room", "ada"};
  lingering_members all;
  all.add(7, {room});
  CHECK(all.replace({"room", "ad"}) == 0);
  CHECK(all.replace(room) == 7);
  CHECK(all.replace(room) == 0);
  all.keep(room, 7);
  CHECK(all.replace(room) == 7);
  CHECK(all.remove(7) == std::vector{room});
  all.keep(room, 7); // its grace is over
  CHECK(all.replace(room) == 0);
}
