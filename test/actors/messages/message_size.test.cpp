#include "actors/messages/message_size.hpp"

#include "test/support/fixture.hpp"

namespace {

rollcall::presence large_presence(const std::string& topic, int number) {
  rollcall::presence result;
  result.topic = topic;
  result.key = std::to_string(1000 + number);
  result.meta = rollcall::meta{{"text", std::string(500, 'x')}};
  return result;
}

} // namespace

TEST_CASE("the estimated size of a message is an upper bound") {
  fixture::test_system system;
  auto one = large_presence("room", 1);
  const rollcall::incarnation largest{~0ULL, ~0ULL};
  one.who = {{"node", largest}, ~0ULL};
  one.ref = {largest, ~0ULL};
  one.prev_ref = one.ref;
  const std::vector<rollcall::presence> all(100, one);
  const auto bytes = rollcall::compat::message_bytes(
      system.get(), caf::make_message(rollcall::presences_reply{all}));
  CHECK(bytes.value().size() <= rollcall::actors::encoded_size(all));
}

TEST_CASE("a large state is split into a state and joins, without a loss") {
  std::vector<rollcall::presence> state;
  for (const auto* topic : {"a", "b"})
    for (int i = 0; i < 50; ++i) state.push_back(large_presence(topic, i));
  const auto whole = state;
  const auto rest = rollcall::actors::split_state(state, 5000);
  CHECK(rollcall::actors::encoded_size(state) <= 5000);
  for (const auto& piece : rest) {
    CHECK(rollcall::actors::encoded_size(piece) <= 5500);
    for (const auto& topic : piece)
      state.insert(state.end(), topic.joins.begin(), topic.joins.end());
  }
  CHECK(state == whole);
}

TEST_CASE("a large diff is split between keys, so that an update stays in one piece") {
  rollcall::diff changes{{"room", {}, {}}};
  for (int i = 0; i < 100; ++i) {
    changes[0].joins.push_back({large_presence("room", i)});
    changes[0].leaves.push_back({large_presence("room", i)});
  }
  std::size_t updates = 0;
  const auto pieces = rollcall::actors::split_diff(changes, 5000);
  CHECK(pieces.size() > 10);
  for (const auto& piece : pieces) {
    REQUIRE(piece.at(0).joins.size() == piece.at(0).leaves.size());
    CHECK(piece[0].joins.front().key == piece[0].leaves.front().key);
    updates += piece[0].joins.size();
  }
  CHECK(updates == 100);
}
