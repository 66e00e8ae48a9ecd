// What one actor or handler does with a tracker concerns nobody else.
#include "actors/messages/access.hpp"
#include "actors/state/tracker_state.hpp"
#include "rollcall/testing.hpp"
#include "test/system/application_code/scene.hpp"

namespace application_code {
namespace {

TEST_CASE("an actor that has left a tracker outlives it, although it has not read the reply") {
  const bool returns = GENERATE(false, true);
  test_system system;
  const auto old = system.started({.name = "old"});
  std::promise<void> stopped;
  std::atomic<bool> has_left{false};
  const auto actor = system.get().spawn([&](caf::event_based_actor* self) -> caf::behavior {
    auto me = std::make_shared<std::optional<own_presence>>(std::in_place, self, old);
    (*me)->set("room", "ann");
    return {[&, self, me](const std::string& /*move*/) {
              (*me)->untrack();
              me->reset();
              if (returns) me->emplace(self, old);
              has_left = true;
              stopped.get_future().wait();
            },
            [](std::int32_t number) { return number; }};
  });
  system.adopt(actor);
  REQUIRE(eventually([&] { return old.count("room") == 1; }));
  compat::anon_send(actor, std::string{"move"});
  REQUIRE(eventually([&] { return has_left.load(); }));
  std::atomic<bool> has_told_dependents{false};
  actors::access::state_of(old)->down().wait(
      [&](const auto& /*why*/) { has_told_dependents = true; });
  CHECK(old.stop());
  CHECK(eventually([&] { return has_told_dependents.load(); }));
  stopped.set_value();
  CHECK(static_cast<bool>(ask<std::int32_t>(system.get(), actor, 1)) == !returns);
}

TEST_CASE("an own_presence with the tracker of another actor system takes over no presence") {
  test_system home;
  test_system other;
  const auto lobby = home.started();
  notes errors;
  const auto user = [&](caf::event_based_actor* self, const std::string& key) -> caf::behavior {
    const own_presence me{self, lobby, [&errors, key](const caf::error& why) {
                            errors.add(key + " " + to_string(code_of(why)));
                          }};
    me.set("room", key);
    return {[me](std::int32_t number) { return me.untrack(), number; }};
  };
  const auto ann = home.get().spawn(user, "ann");
  home.adopt(ann);
  REQUIRE(eventually([&] { return lobby.count("room") == 1; }));
  while (other.idle().id() + 1 < ann.id()) continue;
  const auto stranger = other.get().spawn(user, "stranger");
  other.adopt(stranger);
  REQUIRE(stranger.id() == ann.id());
  CHECK(eventually([&] { return errors.count("stranger other_system") == 1; }));
  CHECK(ask<std::int32_t>(other.get(), stranger, 1));
  CHECK(lobby.stats());
  CHECK(keys(lobby.list("room")) == "ann");
  home.kill(ann);
  other.kill(stranger);
  wait_for_exit(ann);
  wait_for_exit(stranger);
}

TEST_CASE("the longest timeout of init does not fire") {
  int timeouts = 0;
  testing::cluster net{1, 1, [](auto& /*system*/, const auto& /*options*/) {}};
  const auto handler = scripted_handler({
      .init = [](const auto& /*context*/) { return init_result::ok_with_timeout(millis::max()); },
      .info = [&](const auto& /*context*/, const info& what) { timeouts += what.is_timeout(); },
  });
  net.system("a").spawn<tracker_impl>(handler, tracker_options{.name = "lobby"});
  net.advance(1min);
  CHECK(timeouts == 0);
}

} // namespace
} // namespace application_code
