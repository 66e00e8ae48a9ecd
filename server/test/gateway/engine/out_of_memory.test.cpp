// A gateway goes on after an allocation has failed: no flag or counter stays stuck.
#include "test/gateway/engine_rig.hpp"
#include "test/support/catch.hpp"

namespace rig {

TEST_CASE("out of memory: the queue of the backend goes on") {
  host a;
  browser ada{a};
  ada.join("room");
  auto& queue = *a.logic->http_events;
  const auto fail = [] { throw std::bad_alloc{}; };
  SECTION("in the call that publishes") {
    CHECK_THROWS(queue.publish(news("room", 1), fail));
    queue.publish(news("room", 999), nullptr);
  }
  SECTION("in a deferred step") {
    queue.publish(news("room", 500), fail);
    queue.publish(news("room", 500), nullptr);
    CHECK_THROWS(a.settle());
  }
  SECTION("when the service is posted") {
    a.post_fails = true;
    CHECK_THROWS(queue.publish(news("room", 1000), nullptr));
  }
  a.advance(1s);
  CHECK(ada.count("news") == 1000);
  CHECK(queue.empty());
}

TEST_CASE("out of memory: a deferred step is repeated after a pause, and the others go on") {
  host a;
  auto& load = a.logic->load;
  int attempts = 0;
  bool other_ran = false;
  load.defer([&] {
    if (++attempts == 1) throw std::bad_alloc{};
    return false;
  });
  load.defer([&] { return !(other_ran = true); });
  CHECK_THROWS(a.settle());
  CHECK(!load.has_room()); // others wait behind the steps
  a.settle();
  CHECK(attempts == 1);
  a.advance(load_control::retry_interval);
  CHECK(attempts == 2);
  CHECK(other_ran);
}

TEST_CASE("out of memory: a room goes on sending diffs") {
  host a;
  browser ada{a};
  ada.join("room");
  a.advance(1s);
  std::uint64_t last_clock = 0;
  const auto joins = [&](int count) {
    topic_diff x{"room", {}, {}};
    for (int i = 0; i < count; ++i) {
      auto& one = x.joins.emplace_back();
      one.ref.clock = ++last_clock;
      one.key = std::to_string(last_clock);
      one.first = true;
    }
    a.logic->on_diff({x});
  };
  SECTION("when the flush is posted") {
    a.post_fails = true;
    CHECK_THROWS(joins(300));
  }
  SECTION("when the flush is deferred") {
    a.overload(load_limits{}.min_backlog);
    joins(300);
    a.post_fails = true;
    CHECK_THROWS(a.advance(1s));
    a.recover(load_limits{}.min_backlog);
  }
  joins(1);
  a.advance(1s);
  CHECK(a.logic->count.changes_delivered == 301);
}

TEST_CASE("out of memory: an event is not repeated, and its listeners are told") {
  host a, b{'b'};
  a.meet(b);
  browser ada{b}, bob{b};
  ada.join("room");
  bob.join("room");
  const bool waits = GENERATE(false, true);
  const std::size_t backlog = waits ? 5 * load_limits{}.min_backlog : 0;
  b.overload(backlog);
  bob.send_fails = true;
  a.logic->http_events->publish(news("room", 3), nullptr);
  a.deliver_to(b);
  b.recover(backlog);
  b.advance(1s);
  CHECK(ada.count("news") == 3);
  CHECK(bob.count("news") == 2);
  CHECK(bob.count(R"("missed":1)") == 1);
}

TEST_CASE("out of memory: an event of another gateway that was not taken is sent again") {
  host a, b{'b'};
  a.meet(b);
  browser ada{b};
  ada.join("room");
  a.post_fails = true; // the relay's flush
  CHECK_THROWS(a.logic->events->send(news("room", 1)[0]));
  a.logic->events->send(news("room", 2)[1]);
  b.post_fails = true;
  CHECK_THROWS(a.deliver_to(b));
  a.advance(1s);
  a.deliver_to(b);
  CHECK(ada.count("news") == 2);
}

TEST_CASE("out of memory: an update that has not reached the tracker frees its place") {
  load_limits capacity;
  capacity.updates_in_flight = 1;
  host a{'a', capacity};
  browser ada{a};
  ada.join("room", "ada");
  a.update_fails = true;
  CHECK_THROWS(ada.push("room", "update", R"({"n":1})"));
  CHECK(a.logic->sessions->updates().try_start());
}

TEST_CASE("out of memory: exceptions of the event loop are counted, and each is logged once") {
  host a;
  for (int i = 0; i < 2; ++i) {
    a.logic->report_exception(std::bad_alloc{});
    a.logic->report_exception(std::out_of_range{"map::at"});
  }
  CHECK(a.logic->count.internal_errors == 4);
  REQUIRE(a.warnings.size() == 2);
  CHECK(a.warnings[0].contains("out of memory"));
  CHECK(a.warnings[1].contains("map::at"));
}

} // namespace rig
