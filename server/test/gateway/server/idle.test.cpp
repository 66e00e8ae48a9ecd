// A gateway with little to do never looks like a slow subscriber to its tracker.
#include "rollcall/gateway.hpp"
#include "test/gateway/server/page.hpp"
#include "test/support/fixture.hpp"

TEST_CASE("a gateway has acknowledged each diff when its client gets it", "[gateway]") {
  fixture::test_system system;
  rollcall::tracker_options tight;
  tight.limits.subscriber_credit_bytes = 6000; // Two unacknowledged updates exhaust it.
  const auto guests = system.started(tight);
  const auto ada = system.idle();
  REQUIRE(guests.track(ada, "room", "ada"));
  rollcall::gateway::gateway_options options;
  options.origins = {"https://example.org"};
  const auto server = rollcall::gateway::server::start(system.get(), guests, {}, options);
  REQUIRE(server);
  page bob{(*server)->address(), ""};
  bob.push("room", "phx_join", R"({"track":false})");
  REQUIRE(bob.hears({"presence_state"}));
  for (char letter = 'a'; letter < 'k'; ++letter) {
    const std::string status(2000, letter);
    REQUIRE(guests.update(ada, "room", "ada", rollcall::meta{{"status", status}}));
    REQUIRE(bob.hears({status.c_str()}));
  }
  CHECK(guests.stats()->resyncs == 0);
}
