// Nodes that end and start again while nothing is cut: their first links are direct ones, so none
// has to be replaced.
#include "test/sim/mesh/installations.hpp"
#include "test/sim/mesh/world.hpp"
#include "test/support/catch.hpp"
#include "test/support/sample.hpp"

using namespace rollcall;
using namespace rollcall::cluster::mesh;
using namespace rollcall::cluster::mesh::test;
using namespace std::chrono_literals;

TEST_CASE("a node that is killed and starts again is lost once, also if it has moved") {
  for (const bool moves : {true, false})
    for (std::uint64_t seed = 1; seed <= rollcall::sample_of(400); ++seed) {
      INFO("seed " << seed << (moves ? ", elsewhere" : ", at the same address"));
      world w{seed};
      w.collision_percent = 0; // else a direct attempt may fail, and a passage is right
      const auto n = 3 + w.pick(4);
      const auto with_passages = [](options& x) { x.passages = true; };
      std::vector<life*> all;
      all.reserve(n);
      for (std::size_t i = 0; i < n; ++i)
        all.push_back(&w.start(std::string{static_cast<char>('a' + w.pick(26))} + std::to_string(i),
                               i, i == 0 ? std::vector<std::size_t>{} : std::vector<std::size_t>{0},
                               with_passages));
      REQUIRE(w.run_until([&] { return w.full_mesh(); }, 10s));
      w.run(10s);
      const auto victim = w.pick(n);
      const auto name = all[victim]->config.node;
      w.kill(*all[victim]);
      if (moves && w.pick(3) == 0) w.black.insert(victim); // its host is gone, too
      w.run(millis{w.pick(w.pick(4) == 0 ? 20'000 : 3'000)});
      w.start(name, moves ? n : victim, {victim == 0 ? 1u : 0u}, with_passages);
      w.run(25s);
      INFO(w.describe());
      REQUIRE(w.full_mesh());
      for (auto* x : w.living()) {
        INFO(x->config.node);
        REQUIRE(x->downs.size() == (x->config.node == name ? 0 : 1));
      }
    }
}

TEST_CASE("a lost peer is looked for where it was reached, however many addresses others name") {
  peer_book book{{100ms, 1s}, 10};
  auto& x = *book.add("b", 0ms);
  const rollcall::address there{"127.0.0.1", 1};
  book.place_belongs(there, x, peer_book::proof::reached);
  for (std::uint16_t port = 2; port < 20; ++port) {
    book.place_belongs({"127.0.0.1", port}, x, peer_book::proof::hearsay);
    CHECK(book.target(x, 0ms)->port == port); // it may have moved
  }
  CHECK(book.at(there) == &x);
  CHECK(x.places.size() == 4);
}

TEST_CASE("nodes are one cluster and are not ready too early, however they were started") {
  for (std::uint64_t seed = 1; seed <= rollcall::sample_of(600); ++seed) {
    INFO("rollcall_sim --starts --verbose --seed " << seed);
    REQUIRE(installation_run(seed) == "");
  }
}

TEST_CASE("lost races and unresolved names of peers make no node ready too early or late") {
  CHECK(installation_run(GENERATE(2754U, 12'856U, 5330U, 8507U, 1'007'222U, 1'004'409U)) == "");
}

TEST_CASE("a list of members that crosses a goodbye does not pull the node back in") {
  CHECK(installation_run(GENERATE(940'033'981U, 940'070'761U)) == "");
}

TEST_CASE("a node is not ready without a member whose link to the seed is being replaced") {
  CHECK(installation_run(940'079'572) == "");
}

TEST_CASE("a balancer is dialed again at once although the node that it led to has left") {
  CHECK(installation_run(1'230'082'699) == "");
}

TEST_CASE("a node that leaves over a relayed link is not pulled back in") {
  CHECK(installation_run(1'002'184) == "");
}
