// How an overloaded gateway saves time on reading, and on work that nobody would see.
#include "test/gateway/engine_rig.hpp"
#include "test/support/catch.hpp"

namespace rig {

TEST_CASE("late reads: in an overload, busy clients are read late only while other work waits") {
  constexpr auto backlog = load_limits{}.min_backlog;
  constexpr auto late = load_control::overload_read_wait;
  load_limits capacity;
  capacity.updates_in_flight = 1;
  host a{'a', capacity};
  browser ada{a}, bob{a};
  ada.join("room", "ada");
  bob.join("room", "bob");
  auto& load = a.logic->load;
  load.add_backlog(backlog);
  CHECK(load.read_is_due(0ms)); // a burst
  CHECK(!load.may_hold_replies(100, 0ms));

  a.overload(0);
  CHECK(!load.read_is_due(late - 1ms));
  CHECK(load.read_is_due(late));
  CHECK(load.may_hold_replies(100, 0ms));
  CHECK(!load.may_hold_replies(100, load_control::max_reply_hold));
  CHECK(!load.may_hold_replies(load_control::max_held_replies + 1, 0ms));
  load.after_turn(late, a.time);
  CHECK(!load.reads_are_behind());
  load.after_turn(late + load_control::max_read_wait, a.time);
  CHECK(load.reads_are_behind());

  a.recover(backlog);
  REQUIRE(load.is_shedding());
  CHECK(load.read_is_due(0ms));
  ada.push("room", "update");
  CHECK(load.read_is_due(0ms));
  bob.push("room", "update");
  CHECK(!load.read_is_due(0ms));
  a.settle();
  CHECK(load.read_is_due(0ms));
}

TEST_CASE("late reads: updates do not go to the tracker while the listeners are far behind") {
  constexpr auto backlog = 5 * load_limits{}.min_backlog;
  host a;
  browser ada{a};
  ada.join("room", "ada");
  a.overload(backlog);
  for (int n = 1; n <= 5; ++n) {
    ada.push("room", "update", R"({"n":)" + std::to_string(n) + "}");
    a.advance(50ms);
  }
  CHECK(a.updates.empty());
  CHECK(ada.count(R"("replaced":true)") == 4);
  a.recover(backlog);
  a.advance(50ms);
  CHECK(a.updates == std::vector<meta>{{{"n", 5}}});
}

TEST_CASE("late reads: the waiting updates of a topic start together, and topics take turns") {
  update_queue queue{100};
  std::vector<update_queue::sender> senders(4, update_queue::sender{nullptr});
  const auto push = [&](std::size_t from, const std::string& topic) {
    queue.push(senders[from], {0, topic, {}, {}, topic + std::to_string(from)});
  };
  const auto next = [&] { return queue.start_next().value().update.ref; };
  for (std::size_t from = 0; from < 3; ++from)
    for (const auto* topic : {"a", "b"}) push(from, topic);
  push(3, "c");
  CHECK(next() == "a0");
  push(0, "a"); // The turn of "a" has begun.
  push(3, "b");
  CHECK(queue.cancel(senders[3], "c"));
  queue.cancel_all(senders[1]);
  for (const auto* expected : {"a2", "b0", "b2", "b3", "a0"}) CHECK(next() == expected);
  CHECK(!queue.start_next());
  CHECK(queue.try_start());
}

TEST_CASE("late reads: only the reply to a heartbeat is written out of turn") {
  const client_limits limits;
  client machine{limits, grant::all(), [] { return std::string{"key"}; }};
  const auto is_urgent = [&](std::string_view frame) {
    return std::get<send_text>(machine.receive(frame, {}).at(0)).urgent;
  };
  CHECK(is_urgent(R"([null,"1","phoenix","heartbeat",{}])"));
  CHECK(!is_urgent(R"([null,"2","room","update",{}])"));
}

} // namespace rig
