// The limits of claims and of requests to a key. sim/key_runs checks their rules under faults.
#include "cluster/gossip/asks.hpp"
#include "test/sim/scenarios/key_runs.hpp"
#include "test/support/catch.hpp"
#include "test/support/sample.hpp"

using namespace rollcall;
using namespace std::chrono_literals;

namespace {

/// The nodes "a", "b" and "c". Frames arrive at once, and only "a" has links.
struct claim_star {
  claim_star() {
    for (const auto* name : {"a", "b", "c"})
      nodes.try_emplace(name, replica_id{name, {1, 1}}, tracker_options{}, 0ms, 1h);
    for (const auto* name : {"b", "c"}) {
      step(name, cluster::link_up{"a"});
      step("a", cluster::link_up{name});
    }
  }

  void step(const std::string& name, const cluster::event& input) { // NOLINT(misc-no-recursion)
    const auto did = nodes.at(name).step(input, now);
    for (const auto& loser : did.replaced) losers += name + std::to_string(loser.actor);
    for (const auto& frame : did.frames)
      for (const auto& to : frame.to)
        if (delays_c_to_a && name == "c" && to == "a")
          delayed.push_back(*frame.bytes);
        else
          step(to, cluster::frame_in{*frame.bytes, name});
    if (did.more && proceeds) step(name, cluster::proceed{});
  }
  void claim(const std::string& name, std::uint64_t actor, std::uint64_t wall_us) {
    step(name, cluster::op_claim{{"t", "k", actor, meta{}.bytes()}, wall_us});
  }
  void run_until(cluster::instant end) {
    for (; now < end; now += 100ms) step("a", cluster::timer_due{});
  }

  std::map<std::string, cluster::gossip> nodes;
  cluster::instant now{1};
  std::string losers;
  bool proceeds = true;
  bool delays_c_to_a = false;
  std::vector<std::string> delayed;
};

} // namespace

TEST_CASE("claims and requests keep their rules under faults", "[keys]") {
  for (std::uint64_t seed = 1001; seed <= 1000 + sample_of(20); ++seed) {
    INFO("rollcall_sim --keys --verbose --seed " << seed);
    CHECK_NOTHROW(sim::run_with_keys(seed));
  }
}

TEST_CASE("a claim loses to the second best if the best one crashes during the wait", "[keys]") {
  CHECK_NOTHROW(sim::run_claims_alone(1'236'002'396));
}

TEST_CASE("a drained claim that is no longer listed replaces no claim", "[keys]") {
  CHECK_NOTHROW(sim::run_claims_alone(1'236'000'107));
}

TEST_CASE("a claim loses to a node that returns before all its presences are hidden", "[keys]") {
  claim_star star;
  star.claim("a", 1, 100);
  for (std::uint64_t actor = 10; actor < 4 * limits{}.batch; ++actor)
    star.step("b", cluster::op_track{"t", "other", actor, meta{}.bytes()});
  star.claim("b", 2, 200);
  star.now = 1s;
  star.step("b", cluster::timer_due{});
  star.step("a", cluster::link_down{"b"});
  star.proceeds = false;
  star.now += 3s; // link_grace
  star.step("a", cluster::timer_due{});
  REQUIRE(star.nodes.at("a").state().sweeping());
  REQUIRE(star.nodes.at("a").state().table().get_by_key("t", "k").size() == 2);
  star.step("b", cluster::link_up{"a"});
  star.step("a", cluster::link_up{"b"});
  star.proceeds = true;
  star.run_until(12s);
  CHECK(star.losers == "a1");
}

TEST_CASE("a key that is claimed again and again delays a loser by ten seconds", "[keys]") {
  claim_star star;
  star.step("b", cluster::link_up{"c"});
  star.step("c", cluster::link_up{"b"});
  star.claim("a", 1, 100);
  star.delays_c_to_a = true;
  for (std::uint64_t actor = 2; star.now < 12s; ++actor) {
    const auto responses = std::exchange(star.delayed, {});
    star.claim("b", actor, 200);
    for (const auto& bytes : responses) star.step("a", cluster::frame_in{bytes, "c"});
    star.run_until(star.now + 500ms);
  }
  CHECK(star.losers.contains("a1"));
}

TEST_CASE("a claim stays if the winner's node shuts down during the wait", "[keys]") {
  claim_star star;
  star.claim("a", 1, 100);
  star.claim("b", 2, 200);
  if (GENERATE(false, true)) star.step("b", cluster::op_drain{10min});
  star.step("b", cluster::say_bye{});
  star.run_until(12s);
  CHECK(star.losers.empty());
}

TEST_CASE("a claim that a drain has moved is told although the winner shuts down", "[keys]") {
  claim_star star;
  star.claim("a", 1, 100);
  star.step("a", cluster::op_drain{10min});
  star.claim("b", 2, 200);
  star.step("b", cluster::say_bye{});
  star.run_until(1s);
  CHECK(star.losers == "a1");
}

TEST_CASE("a claim whose actor exits before it is sent wins only if its node drains", "[keys]") {
  claim_star star;
  const bool drains = GENERATE(false, true);
  star.claim("a", 1, 100);
  star.step("a", cluster::link_down{"b"});
  star.step("b", cluster::link_down{"a"});
  star.claim("b", 2, 200);
  if (drains) star.step("b", cluster::op_drain{10min});
  const std::vector<std::uint64_t> exited{2};
  star.step("b", cluster::op_actors_gone{exited});
  star.now = 1s;
  star.step("b", cluster::timer_due{});
  star.step("b", cluster::link_up{"a"});
  star.step("a", cluster::link_up{"b"});
  star.step("b", cluster::tick{});
  star.run_until(2s);
  REQUIRE(star.nodes.at("a").state().table().get_by_key("t", "k").size() == (drains ? 2 : 1));
  star.run_until(13s);
  CHECK(star.losers == (drains ? "a1" : ""));
}

TEST_CASE("a restart of the winner's shard does not prolong the wait", "[keys]") {
  claim_star star;
  star.claim("a", 1, 100);
  star.claim("b", 2, 200);
  star.run_until(9s);
  star.step("b", cluster::op_restart{{2, 1}});
  star.step("b", cluster::tick{});
  star.run_until(11s);
  CHECK(star.losers == "a1");
}

TEST_CASE("a peer that has lost its link to the winner does not confirm it", "[keys]") {
  CHECK_NOTHROW(sim::run_with_keys(1'241'014'424));
}

TEST_CASE("a request goes to a live claim, not to that of a node that has exited", "[keys]") {
  claim_star star;
  star.claim("c", 1, 100);
  star.claim("b", 2, 200);
  star.step("b", cluster::op_drain{10min});
  star.step("b", cluster::say_bye{});
  REQUIRE(star.nodes.at("a").state().table().get_by_key("t", "k").size() == 2);
  cluster::asks requests{star.nodes.at("a"), 1};
  const auto to = requests.open({"t", "k"}, [](auto /*status*/, const auto& /*reply*/) {});
  CHECK((to && to->node == "c"));
}

TEST_CASE("the fast clock of a restarted shard does not move the claims of other keys", "[keys]") {
  claim_star star;
  star.step("b", cluster::op_claim{{"t", "other", 1, meta{}.bytes()}, 9000});
  star.step("b", cluster::op_restart{{2, 1}});
  star.step("b", cluster::tick{});
  star.run_until(5s);
  star.claim("a", 2, 100);
  const auto& table = star.nodes.at("a").state().table();
  CHECK(table.rank_of(table.first_of_actor(2)) == 100);
}

TEST_CASE("a join takes over the drained presence of its own kind", "[keys]") {
  claim_star star;
  const auto plain = GENERATE(std::uint64_t{1}, std::uint64_t{3});
  star.step("b", cluster::op_track{"t", "k", plain, meta{}.bytes()});
  star.claim("b", 2, 100);
  star.step("b", cluster::op_drain{10min});
  star.step("b", cluster::say_bye{});
  const bool is_claim = GENERATE(false, true);
  if (is_claim)
    star.claim("a", 4, 200);
  else
    star.step("a", cluster::op_track{"t", "k", 4, meta{}.bytes()});
  std::set<std::uint64_t> listed;
  for (const auto x : star.nodes.at("a").state().table().list("t")) listed.insert(x.actor());
  CHECK(listed == std::set<std::uint64_t>{is_claim ? plain : 2, 4});
}

TEST_CASE("a peer that cannot reach the winner delays the loser by ten seconds", "[keys]") {
  claim_star star;
  star.claim("a", 1, 500);
  star.claim("b", 2, 100);
  star.run_until(9s);
  CHECK(star.losers.empty());
  const bool claims_again = GENERATE(false, true);
  if (claims_again) {
    star.step("a", cluster::op_untrack{{"t", "k", 1}});
    star.claim("a", 1, 500);
  }
  star.run_until(11s);
  CHECK(star.losers == (claims_again ? "b2" : "a1"));
}

TEST_CASE("of two claims at the same time, that of the greater node name wins", "[keys]") {
  claim_star star;
  star.claim("c", 1, 100);
  star.claim("b", 2, 100);
  star.step("b", cluster::link_up{"c"});
  star.step("c", cluster::link_up{"b"});
  CHECK(star.losers == "b2");
}

TEST_CASE("a late claim with its session's time loses, and never joins", "[keys]") {
  claim_star star;
  star.claim(GENERATE("a", "b"), 1, 200);
  const auto claim_since = [&](std::uint64_t since_us) {
    return star.nodes.at("a").step(cluster::op_claim{{"t", "k", 2, meta{}.bytes()}, 900, since_us},
                                   star.now);
  };
  const auto late = claim_since(100);
  CHECK(late.reports.empty());
  REQUIRE(late.replaced.size() == 1);
  CHECK(late.replaced[0].actor == 2);
  CHECK(late.replaced[0].winner.actor == 1);
  CHECK(claim_since(0).code == errc::bad_option);
  CHECK(claim_since(std::chrono::microseconds{25h}.count()).code == errc::bad_option);
  CHECK(claim_since(300).reports.size() == 1);
  CHECK(claim_since(100).code == errc::already_tracked);
}

TEST_CASE("open requests have a limit, and only the asked node can end one", "[keys][large]") {
  claim_star star;
  std::map<cluster::ask_status, std::size_t> results;
  cluster::asks requests{star.nodes.at("a"), 1};
  // Each actor in turn takes half of the places that its topic has left.
  for (std::uint64_t actor = 1; actor <= 20; ++actor) {
    const auto key = std::to_string(actor);
    star.step("b", cluster::op_track{"t", key, actor, meta{}.bytes()});
    star.step("b", cluster::op_sync{1s, {}});
    const auto room = requests.room("t");
    while (requests.open({"t", key, 1s}, [&](auto status, const auto&) { ++results[status]; })) {
    }
    CHECK(requests.room("t") == room / 2);
  }
  CHECK(requests.room("other") == cluster::asks::max_open / 4);
  requests.reserve("other", 10);
  CHECK(requests.room("other") == cluster::asks::max_open / 4 - 10);
  requests.release("other", 10);
  requests.finish(1, "c", cluster::ask_status::answered);
  requests.expire(1s);
  CHECK(results[cluster::ask_status::too_many] == 20);
  CHECK(results[cluster::ask_status::timed_out] == cluster::asks::max_open / 2);
  CHECK(requests.memory_bytes() == 0);
  CHECK_FALSE(requests.wake_at());
}

TEST_CASE("probes beyond the limit on open requests make no room", "[keys]") {
  claim_star star;
  cluster::asks requests{star.nodes.at("a"), 1};
  for (int topic = 0; requests.room("last") != 0; ++topic)
    requests.reserve(std::to_string(topic), requests.room(std::to_string(topic)));
  for (const auto* node : {"b", "c"}) requests.open_probe(node, 1s, [](auto, const auto&) {});
  CHECK(requests.room("last") == 0);
}

TEST_CASE("a hung actor leaves room for the peers' requests to other actors", "[keys][large]") {
  claim_star star;
  star.step("a", cluster::op_track{"t", "hung", 1, meta{}.bytes()});
  star.step("a", cluster::op_track{"t", "fine", 2, meta{}.bytes()});
  cluster::asks requests{star.nodes.at("a"), 1};
  const auto opens = [&](std::string_view key) {
    return requests.open({"t", key, 1s, true}, [](auto, const auto&) {}).has_value();
  };
  while (opens("hung")) {
  }
  CHECK(requests.size() == cluster::asks::max_open / 4);
  CHECK(opens("fine"));
}

TEST_CASE("a request that names its actor reaches no other actor of the key", "[keys]") {
  claim_star star;
  for (const std::uint64_t actor : {1U, 2U})
    star.step("a", cluster::op_track{"t", "k", actor, meta{}.bytes()});
  const cluster::asks requests{star.nodes.at("a"), 1};
  const auto receiver_for = [&](std::uint64_t actor) {
    return requests.find({.topic = "t",
                          .key = "k",
                          .is_from_peer = true,
                          .number = cluster::number_with_actor(7, actor)});
  };
  CHECK(receiver_for(1).value().first == 1);
  CHECK(receiver_for(2).value().first == 2);
  CHECK_FALSE(receiver_for(3));
}

TEST_CASE("await_answers waits only for the requests that the actor has got before", "[keys]") {
  claim_star star;
  star.step("a", cluster::op_track{"t", "leaver", 1, meta{}.bytes()});
  star.step("a", cluster::op_track{"t", "other", 2, meta{}.bytes()});
  cluster::asks requests{star.nodes.at("a"), 1};
  const auto open = [&](std::string_view key, bool is_from_peer) {
    return requests.open({"t", key, 1s, is_from_peer}, [](auto, const auto&) {}).value().number;
  };
  const std::array earlier{open("leaver", false), open("leaver", true)};
  open("other", false);
  bool is_done = false;
  requests.await_answers(1, [&] { is_done = true; });
  requests.finish(open("leaver", false), {}, cluster::ask_status::answered);
  open("leaver", false);
  for (const auto number : earlier) {
    CHECK_FALSE(is_done);
    requests.finish(number, {}, cluster::ask_status::answered);
  }
  CHECK(is_done);
}

TEST_CASE("while a peer hangs, a loser asks the other peers only now and then", "[keys]") {
  claim_star star;
  star.claim("a", 1, 100);
  star.delays_c_to_a = true;
  star.claim("b", 2, 200);
  const auto& received = star.nodes.at("b").stats().frames_in;
  const auto before = received[static_cast<std::size_t>(frame_kind::heartbeat)];
  star.run_until(8s);
  CHECK(star.losers.empty());
  CHECK(received[static_cast<std::size_t>(frame_kind::heartbeat)] - before <= 6);
}

TEST_CASE("a peer does not confirm a winner whose update it lacks", "[keys]") {
  claim_star star;
  star.claim("a", 1, 100);
  star.claim("b", 2, 200);
  star.step("b", cluster::op_update{"t", "k", 2, meta{}.bytes()});
  // "c" gets the first frame of a transfer, which has passed the first join.
  const auto& owner = star.nodes.at("b").state();
  star.nodes.at("c").step(cluster::link_up{"b"}, star.now);
  const auto give = [&](const crdt::delta& piece) {
    cluster::frame next;
    next.from = owner.self();
    next.deltas = {piece};
    star.nodes.at("c").step(cluster::frame_in{cluster::encode(next), "b"}, star.now);
    star.run_until(star.now + 1s);
  };
  give({owner.self(), crdt::range{0, 1, {}, {}}, owner.clock()});
  CHECK(star.losers.empty());
  auto rest = owner.begin_answer(1);
  give(owner.next_piece(rest, {}, 10, 1000).value_or(crdt::delta{}));
  CHECK(star.losers == "a1");
}
