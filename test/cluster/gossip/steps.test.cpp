// Steps of the protocol machine: large frames are merged in pieces, and the changes of several
// steps can be published together.
#include "cluster/gossip/gossip.hpp"
#include "cluster/wire/frame.hpp"
#include "crdt/slice.hpp"
#include "rollcall/meta.hpp"
#include "test/support/catch.hpp"
#include "test/cluster/gossip/others.hpp"

#include <string>
#include <utility>
#include <vector>

using namespace rollcall;
using namespace rollcall::cluster;
using namespace rollcall::cluster::test;
using namespace std::chrono_literals;

namespace {

std::size_t pulls(const actions& a) {
  std::size_t n = 0;
  for (auto& f : a.frames) n += decode(*f.bytes, limits{}).frame.kind == frame_kind::pull;
  return n;
}

} // namespace

TEST_CASE("a frame that ends more than limits::batch presences is merged in pieces") {
  // Once, 100,000 leaves that the removal log no longer contained were merged in one step.
  tracker_options o;
  o.link_grace.reset(); // otherwise a superseded life stays shown for that time
  o.limits.batch = 3;
  const auto meta = rollcall::meta{}.bytes();
  std::vector<std::string> keys;
  for (char c = 'a'; c <= 'j'; ++c) keys.emplace_back(1, c);
  crdt::range born{0, 10, {}, {}};
  for (std::size_t i = 0; i < keys.size(); ++i)
    born.adds.emplace_back(i + 1, "t", keys[i], 1, meta);
  frame push;
  push.from = b;
  push.clocks = {{b, 10}};
  push.deltas.push_back({b, born});

  gossip g{{"a", {1, 1}}, o, 0ms, 100ms};
  g.step(link_up{"b"}, 1ms);
  g.step(frame_in{encode(push)}, 2ms);
  REQUIRE(g.state().table().count("t") == 10);

  // All but the last have died, and one was born.
  crdt::part rest{{b, 1}, 0, 20, 10, {}, {}};
  rest.known.push_back(10);
  rest.adds.emplace_back(20, "t", "new", 2, meta);
  // The leaves are held until the last piece, which may have the joins that replace them.
  const auto holds = [&](const actions& did, std::size_t leaves) {
    CHECK(did.reports.empty());
    CHECK(g.state().copy_of(b)->pending.size() == leaves);
    CHECK(g.holdings().merging == 1);
    return did.more;
  };
  const auto goes_on = [&](actions did, std::size_t changes, std::size_t count) {
    REQUIRE(did.reports.size() == 1);
    CHECK(did.reports[0].changes.size() == changes);
    CHECK(g.state().table().count("t") == count);
    CHECK(g.holdings().merging == 0);
    return did.more;
  };
  const auto releases_in_pieces = [&](actions did) {
    CHECK(goes_on(std::move(did), 4, 8));
    CHECK(goes_on(g.step(proceed{}, 103ms), 3, 5));
    CHECK_FALSE(goes_on(g.step(proceed{}, 103ms), 3, 2));
  };

  SECTION("in an answer: the next frame is pulled when all is merged") {
    frame f;
    f.kind = frame_kind::state;
    f.from = b;
    f.at = answer_position{{b, 1}, 0, false};
    f.deltas.push_back({b, rest});
    push.clocks = {{b, 20}};
    push.deltas.clear();
    REQUIRE(pulls(g.step(frame_in{encode(push)}, 3ms)) == 1);
    CHECK(holds(g.step(frame_in{encode(f)}, 4ms), 3));
    CHECK(g.state().prefix(b) == 10);
    SECTION("to its end") {
      auto did = g.step(proceed{}, 5ms);
      CHECK(pulls(did) == 0);
      CHECK(holds(did, 6));
      SECTION("a duplicate is ignored meanwhile") {
        CHECK(g.step(frame_in{encode(f)}, 6ms).reports.empty());
      }
      SECTION("a tick pulls nothing meanwhile") { CHECK(pulls(g.step(tick{}, 100ms)) == 0); }
      CHECK(holds(g.step(proceed{}, 101ms), 9));
      did = g.step(proceed{}, 102ms);
      CHECK(pulls(did) == 1);
      releases_in_pieces(std::move(did));
      CHECK(g.state().prefix(b) == 20);
    }
    SECTION("until a new life supersedes its owner") {
      frame later;
      later.from = {"b", {b.inc.start_us + 1, 0}};
      auto did = g.step(frame_in{encode(later)}, 5ms);
      CHECK(g.holdings().merging == 0);
      for (int i = 0; did.more && i < 10; ++i) did = g.step(proceed{}, 6ms);
      CHECK_FALSE(did.more);
      CHECK(g.state().table().count("t") == 0);
    }
  }
  SECTION("in a heartbeat") {
    frame f;
    f.from = b;
    f.clocks = {{b, 20}};
    f.deltas.push_back({b, rest});
    auto did = g.step(frame_in{encode(f)}, 4ms);
    CHECK(pulls(did) == 0); // the missing changes are in that frame
    CHECK(holds(did, 3));
    CHECK(holds(g.step(proceed{}, 5ms), 6));
    CHECK(holds(g.step(proceed{}, 5ms), 9));
    did = g.step(proceed{}, 6ms);
    CHECK(pulls(did) == 0);
    releases_in_pieces(std::move(did));
    CHECK(g.state().prefix(b) == 20);
  }
}

TEST_CASE("unpublished changes are reported, and readers see them after the next publication") {
  gossip g{{"a", {1, 1}}, {}, 0ms, 100ms};
  const auto track = [&](std::string_view key) {
    return g.step_unpublished(op_track{"t", key, 1, rollcall::meta{}.bytes()}, 1ms);
  };
  const auto& table = g.state().table();
  const auto first = track("k"), second = track("l");
  CHECK(track("k").code == errc::already_tracked);
  CHECK(table.count("t") == 0);
  SECTION("by publish") { g.publish(); }
  SECTION("by the next step") { g.step(timer_due{}, 2ms); }
  CHECK(table.count("t") == 2);
  for (const auto* did : {&first, &second}) {
    REQUIRE(did->reports.size() == 1);
    REQUIRE(did->reports[0].changes.size() == 1);
    CHECK(did->reports[0].changes[0].join);
  }
  CHECK(table.view(first.reports[0].changes[0].what).key() == "k");
  CHECK(table.view(second.reports[0].changes[0].what).key() == "l");
  CHECK(second.ref->clock == first.ref->clock + 1);
}
