#include "cluster/mesh/connection_rules.hpp"

#include "cluster/mesh/relay_tickets.hpp"
#include "test/support/catch.hpp"

namespace rollcall::cluster::mesh::rules_test {
namespace {

using namespace std::chrono_literals;

dead_path_probe quiet_for(millis time) {
  return [time](millis timeout) { return time >= timeout; };
}

TEST_CASE("both ends keep the same one of two dials that cross, in any order") {
  const int relayed = GENERATE(1, 2, 3);
  const bool a_relays = relayed != 2;
  const bool b_relays = relayed != 1;
  for (const bool at_a : {false, true}) {
    const rival_connections::connection of_a{a_relays, at_a};
    const rival_connections::connection of_b{b_relays, !at_a};
    CHECK(pick_winner({.newer = of_a, .older = of_b, .has_smaller_name = at_a}, 5s, quiet_for(0s))
          == (b_relays ? winner::newer : winner::older));
    CHECK(pick_winner({.newer = of_b, .older = of_a, .has_smaller_name = at_a}, 5s, quiet_for(0s))
          == (b_relays ? winner::older : winner::newer));
  }
}

TEST_CASE("a direct connection is replaced only when its path is dead") {
  rival_connections rivals{{false, true, 60s}, {}};
  CHECK(pick_winner(rivals, 1s, quiet_for(2999ms)) == winner::undecided);
  CHECK(pick_winner(rivals, 5s, quiet_for(3s)) == winner::newer);
  rivals.has_link = true;
  CHECK(pick_winner(rivals, 5s, quiet_for(3s)) == winner::undecided);
  CHECK(pick_winner(rivals, 5s, quiet_for(4s)) == winner::newer);
  rivals.newer.is_relayed = true;
  CHECK(pick_winner(rivals, 5s, quiet_for(4s)) == winner::older);
}

TEST_CASE("a connection outlasts its link if its path still works") {
  const link_loss silent{.was_silent = true};
  CHECK_FALSE(silent.closes(5s, quiet_for(3s)));
  CHECK(silent.closes(5s, quiet_for(4s)));
  CHECK(silent.closes(5s, [](millis) { return std::nullopt; }));
  CHECK(link_loss{.closes_all = true}.closes(5s, quiet_for(0s)));
}

TEST_CASE("a relay ticket works once, and counts until it expires or is released") {
  relay_tickets tickets{{.most = 2, .most_per_node = 1}};
  CHECK_FALSE(tickets.issue({"1", "a", "z", {}}, 0s));
  CHECK(tickets.redeem("1", 4s));
  CHECK_FALSE(tickets.redeem("1", 4s));
  CHECK(tickets.issue({"2", "a", "z", {}}, 10s).code == errc::limit_reached);
  CHECK_FALSE(tickets.issue({"3", "b", "z", {}}, 10s));
  CHECK(tickets.issue({"4", "c", "z", {}}, 10s).code == errc::limit_reached);
  CHECK_FALSE(tickets.redeem("3", 15s));
  CHECK(tickets.release("a"));
  CHECK_FALSE(tickets.issue({"5", "a", "z", {}}, 15s));
  tickets.revoke("z");
  CHECK_FALSE(tickets.redeem("5", 15s));
}

} // namespace
} // namespace rollcall::cluster::mesh::rules_test
