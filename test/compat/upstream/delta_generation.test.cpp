// The scenarios of upstream's tests of delta generations. Upstream keeps several deltas of growing
// size, and answers with the first one that suffices. Here the owner makes the exact delta from its
// slice and its removal log.
#include "cluster/gossip/flow.hpp"
#include "test/compat/upstream/stores.hpp"

using namespace upstream;

namespace {

using dots = std::vector<dot>;

/// Returns the owners of the deltas in the first frame of an answer, with their numbers of adds.
std::vector<std::pair<std::string, std::size_t>> answer_to(const replica& from, clock_value has) {
  cluster::answer a{{from.id(), 1}, from.state, has};
  cluster::frame f;
  const crdt::piece_size size{limits{}.max_frame_presences, limits{}.max_frame_bytes};
  REQUIRE(a.cut(0, from.state, size, f, cluster::instant{0}));
  std::vector<std::pair<std::string, std::size_t>> all;
  for (auto& d : f.deltas)
    all.emplace_back(d.slice.name, std::visit([](auto& x) { return x.adds.size(); }, d.what));
  return all;
}

} // namespace

TEST_CASE("deltas: a delta since any clock contains exactly the later changes") {
  replica s1{"s1"}, s2{"s2"}, copy{"copy"};
  copy.up(s1);
  for (int i = 1; i <= 4; ++i) {
    s1.join(static_cast<std::uint64_t>(i), "lobby", "user" + std::to_string(i));
    for (clock_value a = 0; a < static_cast<clock_value>(i); ++a) {
      const auto r = s1.since(a);
      CHECK(r.a == a);
      CHECK(r.b == static_cast<clock_value>(i));
      names want;
      for (auto k = a + 1; k <= r.b; ++k) want.push_back("user" + std::to_string(k));
      CHECK(keys_of(r) == want);
      CHECK(r.dead.empty());
    }
  }
  // Merging the same changes again has no effect.
  CHECK(copy.merge(s1).joins == names{"user1", "user2", "user3", "user4"});
  CHECK(copy.merge({s1.id(), s1.since(2)}) == seen{});
  CHECK(copy.clock_of(s1) == 4);

  // Deltas of another replica, and its leaves.
  copy.up(s2);
  s2.join(5, "lobby", "user5");
  CHECK(keys_of(s2.since(0)) == names{"user5"});
  copy.merge(s2);
  s2.leave_all(5);
  CHECK(keys_of(s2.since(0)).empty()); // join and leave cancel; only the clock remains
  CHECK(s2.since(0).dead.empty());
  CHECK(s2.since(0).b == 2);
  CHECK(s2.since(1).dead == dots{1});
  CHECK(copy.merge(s2).leaves == names{"user5"});
  CHECK(copy.online("lobby") == names{"user1", "user2", "user3", "user4"});
}

TEST_CASE("deltas: an answer begins at the first gap of the asker") {
  replica s3{"s3"}, late{"late"};
  late.up(s3);
  s3.join(1, "lobby", "first");
  late.merge(s3);
  s3.join(2, "lobby", "lost");
  s3.join(3, "lobby", "third");
  late.merge({s3.id(), s3.since(2)}); // (2, 3]; (1, 2] was lost
  CHECK(late.online("lobby") == names{"first", "third"});
  CHECK(late.clock_of(s3) == 1);
  CHECK(s3.since(1).a == 1);
  CHECK(late.merge(s3).joins == names{"lost"});
  CHECK(late.clock_of(s3) == 3);
}

TEST_CASE("deltas: answers contain nothing of a replica that was dropped after permdown") {
  replica s1{"s1"}, s2{"s2"}, s3{"s3"};
  s1.up(s2);
  s3.up(s1);
  s3.up(s2);
  s2.join(1, "lobby", "user2");
  s1.merge(s2);
  CHECK(s1.permdown(s2).leaves == names{"user2"});
  CHECK(s3.merge(s1) == seen{});
  CHECK(s3.online("lobby").empty());
  CHECK(s3.clock_of(s2) == 0);
  CHECK(answer_to(s1, 0).empty());
}

TEST_CASE("deltas: the whole state is sent if the removal log does not reach back") {
  limits lim;
  lim.max_removal_log = 0;
  replica s1{"s1", lim}, s2{"s2"};
  s2.up(s1);
  for (int i = 1; i <= 3; ++i) s1.join(1, "lobby", "user" + std::to_string(i));
  s2.merge(s1);
  s1.leave(1, "lobby", "user2"); // 4; the log has forgotten it at once
  s1.join(1, "lobby", "user4");  // 5
  const auto all = s1.deltas(3);
  REQUIRE(all.size() == 1);
  REQUIRE(std::holds_alternative<part>(all[0].what));
  const auto& p = std::get<part>(all[0].what);
  CHECK(p.x == 0);
  CHECK(p.y == 5);
  CHECK(p.known.count() == 2); // 1 and 3 live: by number only, since they are known
  REQUIRE(p.adds.size() == 1);
  CHECK(p.adds[0].key == "user4");
  CHECK(s2.merge(s1) == seen{{"user4"}, {"user2"}});
  CHECK(s2.clock_of(s1) == 5);
}

TEST_CASE("deltas: a replica that has some changes gets only the later ones") {
  replica s1{"s1"};
  s1.join(1, "lobby", "user1");
  s1.join(1, "lobby", "user2");
  s1.join(1, "lobby", "user3");
  CHECK(keys_of(s1.since(1)) == names{"user2", "user3"});
  CHECK(keys_of(s1.since(2)) == names{"user3"});
}

TEST_CASE("deltas: an answer is empty if nothing is missing") {
  replica s1{"s1"};
  s1.join(1, "lobby", "user1");
  CHECK(s1.deltas(1).empty());
  CHECK(answer_to(s1, 1).empty());
  CHECK(answer_to(s1, 9).empty()); // the asker knows more than we do
}

TEST_CASE("deltas: an answer contains no slices of other replicas") {
  replica s1{"s1"}, s2{"s2"};
  s1.up(s2);
  s1.join(1, "lobby", "user1");
  s1.join(1, "lobby", "user3");
  s2.join(1, "lobby", "user2");
  s1.merge(s2);
  using told = std::vector<std::pair<std::string, std::size_t>>;
  CHECK(answer_to(s1, 0) == told{{"s1", 2}});
  CHECK(answer_to(s1, 1) == told{{"s1", 1}});
}
