// The timers and tasks of a shard send no more messages than necessary, and ignore old ones.
#include "actors/messages/shard_timers.hpp"

#include "test/support/catch.hpp"

#include <vector>

namespace {

using rollcall::actors::task;
using rollcall::actors::timer;
using rollcall::cluster::instant;

struct recorded_timers {
  const rollcall::actors::timer_fired& fired(std::size_t i) const {
    return std::get<rollcall::actors::timer_fired>(messages.at(i).what);
  }

  std::vector<std::optional<instant>> times;
  std::vector<rollcall::actors::timer_msg> messages;
  rollcall::actors::shard_timers timers{
      [this](std::optional<instant> at, rollcall::actors::timer_msg message) {
        times.push_back(at);
        messages.push_back(std::move(message));
      }};
};

} // namespace

TEST_CASE("timers: only the message of the latest deadline is accepted, and only once") {
  recorded_timers x;
  x.timers.set(timer::flush, instant{10});
  x.timers.set(timer::flush, instant{10});
  x.timers.set(timer::flush, instant{20});
  REQUIRE(x.times == std::vector<std::optional<instant>>{instant{10}, instant{20}});
  CHECK_FALSE(x.timers.accept(x.fired(0)));
  CHECK(x.timers.accept(x.fired(1)));
  CHECK_FALSE(x.timers.accept(x.fired(1)));
  x.timers.set(timer::flush, instant{20}); // It has fired, so the same deadline is a new one.
  CHECK(x.timers.accept(x.fired(2)));
}

TEST_CASE("timers: cancelling one timer leaves the others") {
  recorded_timers x;
  for (const auto which : {timer::heartbeat, timer::flush, timer::init_timeout})
    x.timers.set(which, instant{10});
  x.timers.set(timer::flush, std::nullopt);
  x.timers.cancel(timer::init_timeout);
  CHECK(x.timers.accept(x.fired(0)));
  CHECK_FALSE(x.timers.accept(x.fired(1)));
  CHECK_FALSE(x.timers.accept(x.fired(2)));
}

TEST_CASE("timers: set_no_later_than only ever advances a deadline") {
  recorded_timers x;
  for (const auto at : {30, 40, 30, 20}) x.timers.set_no_later_than(timer::leases, instant{at});
  CHECK(x.times == std::vector<std::optional<instant>>{instant{30}, instant{20}});
}

TEST_CASE("timers: a distant deadline has one message, however often it is interrupted") {
  recorded_timers x;
  for (int at = 1; at <= 10; ++at) {
    x.timers.set_no_later_than(timer::leases, instant{1000});
    x.timers.set_no_later_than(timer::leases, instant{at});
    CHECK(x.timers.accept(x.fired(x.messages.size() - 1)));
  }
  x.timers.set(timer::leases, instant{1000});
  CHECK(x.messages.size() == 11);
  CHECK(x.timers.accept(x.fired(0)));
}

TEST_CASE("timers: a task is in the mailbox at most once") {
  recorded_timers x;
  x.timers.post(task::copy);
  x.timers.post(task::copy);
  x.timers.post(task::proceed);
  REQUIRE(x.times == std::vector<std::optional<instant>>(2));
  CHECK(std::get<task>(x.messages[1].what) == task::proceed);
  x.timers.accept(task::copy);
  x.timers.post(task::copy);
  x.timers.post(task::proceed);
  CHECK(x.messages.size() == 3);
}

TEST_CASE("timers: every value of the two enums is safe to use") {
  recorded_timers x;
  x.timers.set(static_cast<timer>(255), instant{1});
  x.timers.post(static_cast<task>(255));
  CHECK(x.timers.accept(x.fired(0)));
  CHECK(x.messages.size() == 2);
}
