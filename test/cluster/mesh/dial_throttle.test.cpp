// Which dials wait while handshakes are slow.
#include "cluster/mesh/dial_throttle.hpp"

#include "test/support/catch.hpp"

namespace rollcall::cluster::mesh {
namespace {

struct throttled_dials {
  void succeed(int count, millis duration) {
    for (int i = 0; i < count; ++i) throttle.on_success(duration, now);
  }
  /// Returns how many of 32 peers like `target` are dialed at once.
  int allowed() const {
    dial_throttle::load running;
    int count = 0;
    for (; count < 32 && throttle.allows_dial(target, running, now); ++count)
      running.add(target, now);
    return count;
  }

  failure_times times;
  dial_throttle throttle{times};
  peer target{backoff_bounds{}};
  instant now{100'000};
};

} // namespace

TEST_CASE_METHOD(throttled_dials, "several slow handshakes limit dials and relays for a while") {
  succeed(1, times.hello);
  CHECK(allowed() == 32);
  CHECK(throttle.allows_relay(target, now));
  succeed(10, times.hello);
  CHECK(allowed() == 2);
  CHECK_FALSE(throttle.allows_relay(target, now));
  succeed(3, millis{10});
  CHECK(allowed() == 5);
  now += times.link_setup;
  CHECK(allowed() == 32);
  CHECK(throttle.allows_relay(target, now));
}

TEST_CASE_METHOD(throttled_dials, "timeouts limit only the retries after a timeout") {
  for (int i = 0; i < 30; ++i) throttle.on_first_timeout(now);
  CHECK(allowed() == 32);
  target.has_timed_out = true;
  CHECK(allowed() == 2);
  CHECK(throttle.allows_relay(target, now));
}

TEST_CASE_METHOD(throttled_dials, "a congested node repairs a lost link, but keeps a relayed one") {
  succeed(10, times.hello);
  target.was_up = true;
  target.down_since = now;
  CHECK(allowed() == 32);
  CHECK(throttle.allows_relay(target, now));
  target.link = 1;
  CHECK(allowed() == 0);
}

} // namespace rollcall::cluster::mesh
