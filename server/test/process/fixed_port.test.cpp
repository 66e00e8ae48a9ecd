// A node with a fixed port and no seeds gives no incomplete answer after a restart.
#include "test/process/harness.hpp"
#include "test/support/catch.hpp"

#include <boost/json/serialize.hpp>

namespace fixed_port {
namespace {

using namespace rollcall::test;

/// Repeats a command that fails because the machine is very busy. That failure is not silent.
object ask_until_served(node& asked, std::string_view command) {
  auto answer = asked.ask(command);
  while (text(answer, "error") == "not_delivered") answer = asked.ask(command);
  return answer;
}

/// The node "a" is the seed of two others, whose presences keep changing.
void restart_the_seed(int restarts) {
  node a({.name = "a"});
  node b({.name = "b", .seeds = {a.address()}});
  node c({.name = "c", .seeds = {a.address()}});
  b.track("bob", "room", "bob");
  c.track("cy", "room", "cy");
  REQUIRE(eventually([&] { return a.count("room") == 2 && b.count("room") == 2; }));
  for (int round = 0; round < restarts; ++round) {
    const auto word = "round " + std::to_string(round);
    INFO(word);
    if (round % 2 == 0)
      a.kill();
    else
      REQUIRE(a.end_input() == 0);
    for (auto* peer : {&b, &c}) {
      peer->ask(R"({"op":"untrack","as":"crowd"})");
      const auto tracked =
          peer->ask(R"({"op":"track_many","as":"crowd","topic":"load","keys":[0,2000]})");
      REQUIRE(mentions(boost::json::serialize(tracked), R"("count":2000)"));
    }
    a.restart();
    const auto count = [&] {
      const auto reply = ask_until_served(a, R"({"op":"count","topic":"room"})");
      CHECK(mentions(boost::json::serialize(reply), R"("count":2)"));
    };
    if (round % 4 < 2) count();
    const auto sent =
        ask_until_served(a, R"({"op":"dispatch","topic":"room","text":")" + word + R"("})");
    REQUIRE(mentions(boost::json::serialize(sent), R"("actors":2)"));
    count();
    for (auto* peer : {&b, &c})
      peer->events_until([&](const std::vector<object>& events) {
        return std::ranges::any_of(events,
                                   [&](const object& x) { return text(x, "text") == word; });
      });
  }
}

TEST_CASE("a restarted node with a fixed port and no seeds waits for its peers") {
  restart_the_seed(8);
}

TEST_CASE("a node with a fixed port and no seeds is right after each of 100 restarts", "[.]") {
  restart_the_seed(100);
}

} // namespace
} // namespace fixed_port
