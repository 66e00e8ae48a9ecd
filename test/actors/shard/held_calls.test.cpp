#include "actors/shard/held_calls.hpp"

#include "test/support/catch.hpp"

namespace held_calls_test {
namespace {

using namespace std::chrono_literals;
using rollcall::millis;
using rollcall::actors::held_calls;
using kind = held_calls::kind;
using stage = held_calls::stage;

struct waiting_room {
  /// Returns true if the call waits.
  bool offer(const std::string& name, held_calls::call call, millis now = 0ms) {
    if (!held.must_wait(call)) return false;
    call.resume = [this, name](held_calls::verdict result) {
      constexpr const char* marks[] = {"", "?", "!", "x"};
      told += name + marks[static_cast<int>(result)] + " ";
    };
    held.add(std::move(call), now);
    return true;
  }
  /// A name is followed by ? if its call is incomplete, and by ! if it is refused.
  std::string release(millis now) {
    const auto is_listed = [this](const auto& /*topic*/, const auto& key) { return key == listed; };
    for (const auto& one : held.release(now, is_listed)) one.resume(one.result);
    return std::exchange(told, {});
  }

  held_calls held;
  std::string told;
  std::string listed;
};

TEST_CASE_METHOD(waiting_room, "only calls that need the peers wait by themselves") {
  for (const auto what : {kind::query, kind::dispatch, kind::topic_ask, kind::subscription})
    CHECK(held.must_wait({what, 1, "room"}));
  CHECK(held.must_wait({kind::ask, 1, "room", "ada"}));
  for (const auto what :
       {kind::ask, kind::local_dispatch, kind::track, kind::change, kind::sync, kind::ordered})
    CHECK_FALSE(held.must_wait({what, 1, "room"}));
}

TEST_CASE_METHOD(waiting_room, "readiness releases the held calls in their order") {
  offer("list", {kind::query, 1, "room"});
  offer("any", {kind::topic_ask, 2, "room"});
  offer("track", {kind::track, 1, "room"});
  CHECK(release(4499ms).empty());
  held.advance_to(stage::ready);
  CHECK(release(4499ms) == "list any track ");
  held.advance_to(stage::starting);
  CHECK_FALSE(held.may_hold(kind::topic_ask));
  CHECK(held.memory_bytes() == 0);
  CHECK_FALSE(held.wake_at(0ms));
}

TEST_CASE_METHOD(waiting_room, "a node that is alone holds only the asks to a topic") {
  offer("any", {kind::topic_ask, 1, "room"});
  offer("list", {kind::query, 1, "room"});
  held.advance_to(stage::alone);
  CHECK(release(0ms) == "list ");
  CHECK_FALSE(offer("count", {kind::query, 1, "room"}));
  CHECK(offer("all", {kind::topic_ask, 1, "room"}));
}

TEST_CASE_METHOD(waiting_room, "each kind of held call has its own end") {
  offer("list", {kind::query, 1, "room"});
  offer("request", {kind::dispatch, 1, "room"});
  offer("blind", {.what = kind::dispatch, .sender = 1, .topic = "room", .hears_errors = false});
  offer("subscribe", {kind::subscription, 1, "room"});
  offer("ask", {kind::ask, 1, "room", "ada"});
  offer("listed", {kind::ask, 1, "room"});
  offer("local", {kind::local_dispatch, 1, "room"});
  offer("untrack", {kind::change, 1, "room"});
  offer("sync", {kind::sync, 1});
  CHECK(held.wake_at(0ms) == 4500ms);
  CHECK(release(4500ms) == "list! request! blind? subscribe? ask! listed local untrack sync ");
}

TEST_CASE_METHOD(waiting_room, "a held ask ends at its own timeout") {
  offer("list", {kind::query, 1, "room"});
  offer("behind", {.what = kind::ask, .sender = 1, .topic = "room", .timeout_at = 1s});
  offer("short", {.what = kind::ask, .topic = "room", .lacks = "ada", .timeout_at = 2s});
  offer("long", {.what = kind::ask, .topic = "room", .lacks = "ada", .timeout_at = 1min});
  offer("any", {.what = kind::topic_ask, .topic = "room", .timeout_at = 1min});
  CHECK(held.wake_at(0ms) == 1s);
  CHECK(release(1s) == "behind! ");
  CHECK(release(2s) == "short! ");
  CHECK(release(59s) == "list! long! ");
  CHECK(release(1min) == "any! ");
}

TEST_CASE_METHOD(waiting_room, "an ask waits no longer once its key is listed") {
  offer("list", {kind::query, 2, "room"});
  CHECK(held.wake_at(1s, true) == 4500ms);
  offer("ask", {kind::ask, 1, "room", "ada"});
  offer("untrack", {kind::change, 1, "room"});
  listed = "ada";
  CHECK(held.wake_at(1s, true) == 1s);
  CHECK(release(1s) == "ask untrack ");
}

TEST_CASE_METHOD(waiting_room, "a call waits only behind those of its sender in its topic") {
  offer("list", {kind::query, 1, "room"});
  CHECK(held.must_wait({kind::track, 1, "room"}));
  CHECK(held.must_wait({kind::change, 1}));
  CHECK_FALSE(held.must_wait({kind::track, 1, "hall"}));
  CHECK_FALSE(held.must_wait({kind::track, 2, "room"}));
  CHECK_FALSE(held.must_wait({kind::change, 2, "room"}));
  CHECK_FALSE(held.must_wait({kind::sync, 2}));
  offer("topics", {kind::query, 2});
  CHECK(held.must_wait({kind::track, 2, "hall"}));
}

TEST_CASE_METHOD(waiting_room,
                 "a leave waits behind any message of its topic, but a join does not") {
  offer("hi", {kind::dispatch, 0, "room"});
  CHECK(held.must_wait({kind::change, 1, "room"}));
  CHECK(held.must_wait({kind::change, 1}));
  CHECK(held.must_wait({kind::sync, 1}));
  CHECK_FALSE(held.must_wait({kind::change, 1, "hall"}));
  CHECK_FALSE(held.must_wait({kind::track, 1, "room"}));
}

TEST_CASE_METHOD(waiting_room, "nothing waits behind a blocked thread or an ask to a topic") {
  const bool blocks = GENERATE(true, false);
  REQUIRE(offer("first", {.what = blocks ? kind::dispatch : kind::topic_ask,
                          .topic = "room",
                          .blocks_sender = blocks}));
  CHECK_FALSE(held.must_wait({kind::change, 0, "room"}));
}

TEST_CASE_METHOD(waiting_room, "held calls are bounded in bytes, and wake their shard less often") {
  std::size_t count = 0;
  for (; !held.is_full({}); ++count)
    offer("", {.what = kind::query, .topic = "room", .bytes = 10'000});
  CHECK(count * 10'000 < held_calls::max_bytes);
  CHECK(held.wake_at(4500ms) > 4500ms);
  CHECK(held.wake_at(4500ms) < 5s);
  CHECK(held.abandon().size() == count);
  CHECK(held.empty());
}

} // namespace
} // namespace held_calls_test
