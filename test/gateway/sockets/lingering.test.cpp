// Presences of clients whose connection has ended.
#include "gateway/channels/lingering.hpp"

#include "test/catch.hpp"

#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/event_based_actor.hpp>

using rollcall::gateway::lingering_members;

TEST_CASE("lingering: a new presence replaces the former once, or again after it was refused",
          "[gateway]") {
  caf::actor_system_config config;
  caf::actor_system system{config};
  const auto ada =
      system.spawn([](caf::event_based_actor*) -> caf::behavior { return {[](caf::unit_t) {}}; });
  const lingering_members::place room{"room", "ada"};
  lingering_members all;
  const auto number = all.add(ada, {room});
  const auto former = all.replace(room);
  CHECK(former.who == ada);
  CHECK(!all.replace(room).who);
  all.keep(room, former.member);
  CHECK(all.replace(room).who == ada);
  CHECK(all.take(number) == ada);
  all.keep(room, former.member); // its grace is over
  CHECK(!all.replace(room).who);
  caf::anon_send_exit(ada, caf::exit_reason::user_shutdown);
}
