// The table of listeners and the two classes that send to it, without a room.
#include "gateway/rooms/event_fanout.hpp"
#include "gateway/rooms/list_sender.hpp"
#include "test/gateway/engine_rig.hpp"
#include "test/support/catch.hpp"

namespace rig {

namespace {

struct recorded_line final : transport {
  void send(const outgoing& x) override { text += x.body ? x.head + *x.body : x.head; }
  void close(std::uint16_t, const std::string&) override {}
  waiting_bytes waiting() const noexcept override { return unread; }
  bool has(std::string_view part) const { return text.contains(part); }

  std::string text;
  waiting_bytes unread;
};

struct plain_recipient final : recipient {
  using recipient::recipient;
  void fail_channel(const std::string&, std::string_view, std::string_view) override {}
};

struct two_listeners {
  two_listeners() {
    for (auto* x : {&ada, &bob})
      table.add({x, "[1,null,", {catch_up::pace::reading, catch_up::correction::none}});
  }
  void stall_bob() { to_bob.unread.all = a.logic->options.max_waiting_bytes; }

  host a;
  const std::string topic = "room";
  version_1_copies copies;
  recorded_line to_ada, to_bob;
  plain_recipient ada{*a.logic, a.logic->slow, copies, 1, to_ada, serializer::v2};
  plain_recipient bob{*a.logic, a.logic->slow, copies, 2, to_bob, serializer::v2};
  listener_table table;
};

} // namespace

TEST_CASE_METHOD(two_listeners, "listener_table: the last listener fills the place of another") {
  table.remove(*table.find(ada));
  CHECK(table.find(ada) == nullptr);
  CHECK(table.find(bob) == &table[0]);
  CHECK(table.sessions() == std::vector<recipient*>{&bob});
}

TEST_CASE_METHOD(two_listeners, "event_fanout: a loss is reported before the next event") {
  event_fanout events{*a.logic, topic, table};
  stall_bob();
  events.send_event(std::make_shared<std::string>("first"), 0, nullptr);
  to_bob.unread = {};
  events.send_event(std::make_shared<std::string>("second"), 0, &ada);
  CHECK(to_ada.text == "first");
  CHECK(to_bob.text == "[1,null," + missed_events_tail(topic, 1, false) + "second");
}

TEST_CASE_METHOD(two_listeners, "list_sender: a slow listener gets the sum of what it missed") {
  list_sender sender{*a.logic, topic, table, [] {}};
  sender.assign({});
  sender.send_changes({}, 0);
  CHECK(to_bob.has("presence_state"));
  CHECK(a.logic->count.states_encoded == 1);
  to_bob.text.clear();
  presence stays, visits;
  stays.key = "stays";
  visits.key = "visits";
  visits.ref.clock = 1;
  stall_bob();
  sender.send_changes({{stays, visits}, {}}, 2);
  CHECK(to_ada.has("visits"));
  to_bob.unread = {};
  REQUIRE(table.find(bob)->progress.on_drained(false));
  sender.send_changes({{}, {visits}}, 1);
  CHECK(to_bob.has(R"("joins":{"stays")"));
  CHECK_FALSE(to_bob.has("visits"));
}

} // namespace rig
