// Seeds that are host names: a name may resolve to many addresses, and to others later.
#include "test/support/catch.hpp"
#include "test/support/sample.hpp"
#include "test/sim/mesh/world.hpp"

using namespace rollcall;
using namespace rollcall::cluster;
using namespace rollcall::cluster::mesh;
using namespace rollcall::cluster::mesh::test;
using namespace std::chrono_literals;

namespace {

using places = std::vector<std::size_t>;

void by_name(options& x) { x.seeds = {{"pods.example", 4369}}; }

bool shows(life& x, const std::string& address, const std::string& text) {
  const auto all = x.machine->peers();
  return std::any_of(all.begin(), all.end(), [&](const cluster_peer& p) {
    return p.address == address && p.reason.find(text) != std::string::npos;
  });
}

} // namespace

TEST_CASE("two nodes whose common seed name resolves to themselves at first find each other") {
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    INFO("seed " << seed);
    world w{seed};
    const auto turns = 1 + w.pick(4); // look-ups that return only the asking node
    w.names["pods.example"] = [&w, turns](const life& x) {
      return x.look_ups <= turns ? places{x.place} : places{w.pick(2)};
    };
    auto& a = w.start("a", 0, {}, by_name);
    w.run(500ms);
    CHECK(shows(a, "pods.example:4369", "this node alone"));
    w.run(millis{w.pick(3000)});
    w.start("b", 1, {}, by_name);
    CHECK(w.run_until([&] { return w.full_mesh(); }, 120s));
  }
}

TEST_CASE("nodes whose seed name resolves to pairs at first become one cluster when it changes") {
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    INFO("seed " << seed);
    world w{seed};
    w.names["pods.example"] = [&w](const life& x) {
      const auto pair = x.place / 2;
      if (w.now < 20s) return places{2 * pair, 2 * pair + 1};
      return places{w.pick(4), w.pick(4)};
    };
    for (std::size_t i = 0; i < 4; ++i)
      w.start(std::string(1, static_cast<char>('a' + i)), i, {}, by_name);
    w.run(15s);
    for (auto* x : w.living()) REQUIRE(x->links.size() == 1);
    CHECK(w.run_until([&] { return w.full_mesh(); }, 150s));
    INFO(w.describe());
    CHECK(w.broken == "");
  }
}

TEST_CASE("a first address that is silent, drops packets or is unused does not delay the others") {
  for (const auto bad : {0, 1, 2}) {
    world w{7};
    if (bad == 0) w.mute.insert(5);
    if (bad == 1) w.black.insert(5);
    w.names["pods.example"] = [](const life&) { return places{5, 6, 1}; };
    auto& a = w.start("a", 0, {}, by_name);
    w.start("b", 1, {});
    CHECK(w.run_until([&] { return w.full_mesh(); }, 1s));
    // The missing address is listed, and still dialed.
    w.run(10s);
    CHECK(shows(a, "10.0.0.5:4369", "nobody is there"));
    w.mute.clear();
    w.black.clear();
    w.start("c", 5, {});
    CHECK(w.run_until([&] { return w.full_mesh(); }, 40s));
  }
}

TEST_CASE("the addresses of a name are dialed one after the other, not all at once") {
  world w{8};
  w.names["pods.example"] = [](const life&) { return places{5, 6, 7, 8}; };
  auto& a = w.start("a", 0, {}, by_name);
  w.black = {5, 6, 7, 8};
  w.run(200ms);
  CHECK(a.dials == 1);
  w.run(900ms);
  CHECK(a.dials == 4);
}

TEST_CASE("a name that does not exist yet is looked up for ever, and reported") {
  world w{9};
  auto& a = w.start("a", 0, {}, by_name);
  w.run(10min);
  CHECK(a.look_ups >= 600);
  CHECK(a.look_ups <= 800);
  CHECK(shows(a, "pods.example:4369", "cannot be resolved"));
  CHECK(says(a.refusals, errc::unreachable, "cannot be resolved"));
  CHECK(a.refusals.size() <= 11);
  w.names["pods.example"] = [](const life&) { return places{1}; };
  w.start("b", 1, {});
  CHECK(w.run_until([&] { return w.full_mesh(); }, 2s));
  CHECK(a.resolutions == std::vector<std::string>{"it resolves to 10.0.0.1:4369"});
}

TEST_CASE("a name is looked up again although all of its addresses are peers") {
  world w{10};
  places now_there{1};
  w.names["pods.example"] = [&](const life&) { return now_there; };
  auto& a = w.start("a", 0, {}, by_name);
  w.start("b", 1, {});
  REQUIRE(w.run_until([&] { return w.full_mesh(); }, 2s));
  w.run(10min);
  CHECK(a.look_ups >= 20);
  CHECK(a.look_ups <= 35);
  CHECK(a.dials_to[1] == 1);
  now_there = {1, 2};
  w.start("c", 2, {});
  CHECK(w.run_until([&] { return w.full_mesh(); }, 32s));
}

TEST_CASE("a peer that comes back at another address of the name is found there") {
  world w{11};
  places now_there{1};
  w.names["pods.example"] = [&](const life&) { return now_there; };
  w.start("a", 0, {}, by_name);
  auto& b = w.start("b", 1, {});
  REQUIRE(w.run_until([&] { return w.full_mesh(); }, 2s));
  w.run(60s);
  w.kill(b);
  now_there = {2};
  w.start("b", 2, {});
  CHECK(w.run_until([&] { return w.full_mesh(); }, 5s));
}

TEST_CASE("a look-up that hangs is reported, and delays no dial") {
  world w{12};
  w.dead_resolver = true;
  auto& a = w.start("a", 0, {}, [](options& x) {
    for (int i = 0; i < 60; ++i) x.seeds.push_back({"n" + std::to_string(i) + ".example", 4369});
    x.seeds.push_back(world::address_of(1));
  });
  w.start("b", 1, {});
  CHECK(w.run_until([&] { return w.full_mesh(); }, 500ms));
  w.run(6s);
  CHECK(says(a.refusals, errc::unreachable, "check the name server"));
  CHECK(a.look_ups == 16);
  w.run(5min);
  CHECK(a.look_ups <= 16 * 11); // at most 16 at a time
}

TEST_CASE("addresses of both families of a name are dialed alternately") {
  const std::vector<address> all{{"10.0.0.1", 1}, {"10.0.0.2", 1}, {"10.0.0.1", 1}, {"fd00::1", 1}};
  CHECK(in_dialing_order(all)
        == std::vector<address>{{"fd00::1", 1}, {"10.0.0.1", 1}, {"10.0.0.2", 1}});
  std::vector<address> many;
  for (int i = 0; i < 1000; ++i)
    many.push_back({"10.0." + std::to_string(i / 250) + "." + std::to_string(i % 250), 1});
  CHECK(in_dialing_order(many).size() == max_addresses_of_name);
}

TEST_CASE("a node that has left is dialed only while a seed names its address") {
  for (std::uint64_t seed = 1; seed <= rollcall::sample_of(200); ++seed) {
    INFO("seed " << seed);
    world w{seed};
    places named{0, 1, 2, 3};
    w.names["pods.example"] = [&](const life&) { return named; };
    std::vector<life*> pods;
    for (const auto place : named)
      pods.push_back(&w.start("pod-" + std::to_string(place), place, {}, by_name));
    w.run(20s + millis{w.pick(60'000)});
    const auto gone = w.pick(4);
    const auto dials = [&] {
      std::size_t sum = 0;
      for (auto* x : w.living()) sum += x->dials_to[gone];
      return sum;
    };
    w.leave(*pods[gone]);
    auto before = dials();
    w.run(5s + millis{w.pick(60'000)});
    REQUIRE(dials() > before);
    // Kubernetes drops the address from the name, and Compose drops the whole name.
    if (w.pick(2) == 0)
      std::erase(named, gone);
    else
      named.clear();
    w.run(45s);
    before = dials();
    w.run(3min);
    REQUIRE(dials() == before);
    for (auto* x : w.living()) {
      auto peers = x->machine->peers(); // A node checks its own address again from time to time.
      std::erase_if(peers, [](const auto& p) { return p.reason.ends_with("own address"); });
      REQUIRE(peers.size() == 2);
    }
  }
}

TEST_CASE("a seed that has left is still dialed while the name server is down") {
  world w{1};
  w.names["pods.example"] = [](const life&) { return places{1}; };
  w.start("a", 0, {}, by_name);
  auto& b = w.start("b", 1, {});
  w.run(10s);
  w.dead_resolver = true;
  w.leave(b);
  w.run(5min);
  w.start("b", 1, {});
  CHECK(w.run_until([&] { return w.full_mesh(); }, 10s));
}

TEST_CASE("a restarted node that is its own only seed waits for its peers, which dial it in time") {
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    INFO("seed " << seed);
    world w{seed};
    auto& before = w.start("m", 0, {0});
    w.start(seed % 2 == 0 ? "a" : "z", 1, {0});
    REQUIRE(w.run_until([&] { return w.full_mesh(); }, 30s));
    seed % 3 == 0 ? w.kill(before) : w.leave(before);
    if (seed % 4 >= 2) w.black.insert(0); // Its host is down, too, so dials time out.
    w.run(millis{100 + w.pick(seed % 5 == 0 ? 1'500'000 : 20'000)});
    w.black.clear();
    const auto& after = w.start("m", 0, {0});
    CHECK_FALSE(after.machine->contacts().empty()); // Readiness waits while none is linked.
    CHECK(w.run_until([&] { return w.full_mesh(); }, failure_times::discovery));
  }
}

TEST_CASE("an idle node dials its seed again only if that may be a balancer, and seldom") {
  world w{1};
  w.balancers[9] = [](const life&) { return places{0}; };
  w.start("a", 0, {0});
  const auto& direct = w.start("b", 1, {0});
  const auto& balanced = w.start("c", 2, {9});
  w.run(5min);
  const auto before = std::pair{direct.dials, balanced.dials};
  w.run(10min);
  CHECK(direct.dials == before.first);
  CHECK(balanced.dials - before.second >= 20);
  CHECK(balanced.dials - before.second <= 27);
}
