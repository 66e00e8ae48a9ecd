// A fixed set of random simulation runs. rollcall_sim runs any number of them.
#include "test/support/catch.hpp"
#include "test/support/sample.hpp"
#include "sim/run.hpp"

#include <iostream>
#include <string>

using namespace rollcall::sim;

namespace {

mix with(const std::string& faults) {
  mix m;
  std::string unknown;
  REQUIRE(parse_faults(faults, m.faults, unknown));
  return m;
}

void all_pass(std::uint64_t from, std::uint64_t n, const mix& m) {
  for (auto seed = from; seed < from + n; ++seed) {
    INFO("rollcall_sim --seed " << seed << " --verbose");
    CHECK(run(seed, m).what == "");
  }
}

} // namespace

TEST_CASE("clusters with all faults keep all invariants, and agree after the faults") {
  all_pass(1, rollcall::sample_of(300), with("all"));
}

TEST_CASE("an update takes nothing over from an incarnation that is being dropped") {
  all_pass(18'359'892'632'330, 1, with("all"));
}

TEST_CASE("clusters without faults agree at all times") { all_pass(1, 40, with("none")); }

TEST_CASE("clusters with a single kind of fault pass, for each kind", "[large]") {
  for (auto& f : all_faults()) all_pass(1000, 10, with(std::string{f.name}));
}

TEST_CASE("nine replicas agree too") {
  auto m = with("all");
  m.nodes = 9;
  all_pass(2000, 10, m);
}

TEST_CASE("a new copy of a peer does not count as late because a dropped one was") {
  all_pass(1'798'713'014'002'237, 1, with("all"));
}

TEST_CASE("the same seed gives the same run, to the bit") {
  for (std::uint64_t seed = 5; seed < 9; ++seed) {
    const auto one = run(seed, with("all")), two = run(seed, with("all"));
    CHECK(one.digest == two.digest);
    CHECK(one.count.events == two.count.events);
    CHECK(one.what == two.what);
  }
  CHECK(run(5, with("all")).digest != run(6, with("all")).digest);
}

TEST_CASE("faults are parsed by name") {
  mix m;
  std::string unknown;
  CHECK(parse_faults("loss,crash", m.faults, unknown));
  CHECK(m.faults.size() == 2);
  CHECK_FALSE(parse_faults("loss,meteor", m.faults, unknown));
  CHECK(unknown == "meteor");
}

TEST_CASE("a violation names its invariant") {
  CHECK(invariant_of("S4: ghost: it is back") == "S4");
  CHECK(invariant_of("at 1200 ms: S11: gaps, at n0") == "S11");
  CHECK(invariant_of("options: wrong").empty());
}

TEST_CASE("nodes with several shards agree in each of them") {
  auto m = with("all");
  m.shards = 3;
  all_pass(3000, 10, m);
}

TEST_CASE("the final state does not depend on the order of delivery") {
  for (std::uint64_t seed = 4000; seed < 4010; ++seed) {
    const auto s = drawn(seed, with("loss,reordering,crash,clog"));
    const auto one = play(s);
    REQUIRE(one.what == "");
    const auto other = play_in_other_order(s, one);
    CHECK(other.what == "");
    CHECK(other.digest != one.digest);
    CHECK(other.contents == one.contents);
  }
}

TEST_CASE(
    "frames of a later version are read, and those of unknown kinds are skipped and counted") {
  std::uint64_t skipped = 0;
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    const auto was = run(seed, with("version"));
    CHECK(was.what == "");
    skipped += was.count.unknown;
  }
  CHECK(skipped > 0);
}

TEST_CASE("rare orders of frames give no wrong diff") {
  rollcall::sim::mix all;
  for (const auto& kind : rollcall::sim::all_faults()) all.faults.push_back(&kind);
  // The new incarnation arrives as a peer's drained slice, during a sweep, and without its clock.
  // In the last run, an old delta reaches a full copy that holds a leave.
  for (const std::uint64_t seed : {1'400'003'846U, 1'400'005'993U, 1'400'004'692U, 1'400'081'828U})
    CHECK(rollcall::sim::run(seed, all).what == "");
}
