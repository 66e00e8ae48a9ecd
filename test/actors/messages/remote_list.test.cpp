// A list that is encoded from its snapshot must equal the reply that CAF would write.
#include "actors/messages/remote_list.hpp"

#include "cluster/runtime/caf_system.hpp"
#include "test/support/fixture.hpp"

TEST_CASE("a snapshot has the bytes of its presences_reply, unless they exceed the limit") {
  using namespace fixture;
  test_system world;
  const auto lobby = world.started();
  const auto size = GENERATE(0, 1, 127, 128, 3000);
  const auto ada = world.idle();
  for (int i = 0; i < size; ++i) {
    const auto key = std::to_string(i);
    const meta data{{"text", std::string(static_cast<std::size_t>(i % 97 * i % 20'000), 'x')}};
    REQUIRE(lobby.track(ada, "room", key, data));
    if (i % 3 == 0) REQUIRE(lobby.update(ada, "room", key, meta{}));
    if (i % 50 == 49) REQUIRE(lobby.track_lease("room", key, data, 1h));
  }
  const auto snapshot = lobby.list("room");
  const auto wanted =
      rollcall::compat::save_message(
          world.get(), caf::make_message(rollcall::presences_reply{snapshot.to_vector()}))
          .value();
  CHECK((rollcall::actors::serialize_as_reply(world.get(), snapshot, wanted.size()) == wanted));
  CHECK_FALSE(rollcall::actors::serialize_as_reply(world.get(), snapshot, wanted.size() - 1));
}
