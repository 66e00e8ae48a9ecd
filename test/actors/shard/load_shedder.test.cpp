// A shard that gets more calls than it can serve, on virtual time and as an actor.
#include "actors/shard/load_shedder.hpp"

#include "test/support/fixture.hpp"

#include <atomic>
#include <deque>

using namespace fixture;

namespace {

using rollcall::actors::work_kind;

/// A mailbox whose changes take 5 ms each, so that it serves 200 of them per second.
struct loaded_mailbox {
  void send(int calls, work_kind kind = work_kind::track) {
    for (; calls > 0; --calls) {
      shedder.count_arrival(kind);
      messages.push_back(kind);
    }
  }
  void run(rollcall::millis duration, int calls_per_second) {
    for (const auto end = now + duration; now < end; ++now) {
      due += calls_per_second;
      send(std::exchange(due, due % 1000) / 1000);
      send(queries_per_ms, work_kind::query);
      while (!messages.empty() && now >= busy_until) handle_next();
    }
  }
  void handle_next() {
    const auto kind = messages.front();
    messages.pop_front();
    const auto verdict = shedder.count_departure(kind, now);
    has_logged = has_logged || verdict.log_overload;
    if (verdict.send_probe) send(1, work_kind::bookkeeping);
    if (kind == work_kind::bookkeeping) return shedder.probe_returned();
    const bool is_query = kind == work_kind::query;
    const bool is_rejected = !is_query && takes_replies && shedder.shed();
    if (!is_query) ++(is_rejected ? rejected : served);
    if (is_rejected && has_costly_retries) {
      if (before_retry) send(1, *before_retry);
      send(1);
    } else if (!has_costly_retries && (is_rejected || is_query || kind == work_kind::dispatch)) {
      return shedder.count_time(kind, 2us);
    }
    shedder.count_time(kind, 5ms);
    busy_until = now + 5ms;
    if (kind == work_kind::track && after_track) send(1, *after_track);
  }

  rollcall::actors::load_shedder shedder;
  std::deque<work_kind> messages;
  std::optional<work_kind> after_track; ///< The next call of each caller.
  std::optional<work_kind> before_retry;
  bool has_costly_retries = false; ///< Every call takes 5 ms, and rejected callers retry at once.
  bool takes_replies = true;
  bool has_logged = false;
  int queries_per_ms = 0;
  rollcall::millis now{1};
  rollcall::millis busy_until{0};
  int due = 0; ///< In thousandths of a call.
  int served = 0;
  int rejected = 0;
};

} // namespace

TEST_CASE("a shard rejects nothing of a burst or after a pause, while its other load goes on") {
  loaded_mailbox shard;
  SECTION("a burst at once") { shard.send(5000); }
  SECTION("a burst of almost two seconds") { shard.run(1900ms, 2500); }
  SECTION("a pause") { shard.busy_until = 30s; }
  shard.run(150s, 150);
  CHECK(shard.rejected == 0);
  CHECK(shard.messages.size() < 2);
}

TEST_CASE("an overload is logged even if no caller takes a reply") {
  loaded_mailbox shard;
  shard.takes_replies = false;
  shard.run(10s, 600);
  CHECK(shard.has_logged);
}

TEST_CASE("a shard serves a single burst, whatever trickles in behind it") {
  loaded_mailbox shard;
  shard.after_track = GENERATE(work_kind::query, work_kind::dispatch, work_kind::change);
  shard.queries_per_ms = GENERATE(0, 2);
  shard.send(GENERATE(700, 3000));
  shard.run(60s, GENERATE(1, 40));
  CHECK(shard.rejected == 0);
  CHECK(shard.messages.size() < 30);
}

TEST_CASE("an overloaded shard serves all that it can, and recovers soon after the load ends") {
  loaded_mailbox shard;
  if (GENERATE(false, true)) { // The load begins with a burst.
    shard.send(450);
    shard.run(500ms, 0);
  }
  shard.run(30s, GENERATE(230, 450, 5000));
  CHECK(shard.rejected > 0);
  CHECK(shard.served > 5990);
  shard.run(1200ms, 0);
  CHECK(shard.messages.empty());
  shard.rejected = 0;
  shard.send(1000);
  shard.run(10s, 0);
  CHECK(shard.rejected == 0);
}

TEST_CASE("a shard recovers as soon from a steady overload that ends just as it is detected") {
  const auto calls_per_second = GENERATE(350, 600, 5000);
  int detected = 0;
  for (auto duration = 2000ms; duration < 8s; duration += 100ms) {
    CAPTURE(calls_per_second, duration.count());
    loaded_mailbox shard;
    shard.run(duration, calls_per_second);
    shard.run(1200ms, 0);
    if (!shard.has_logged) continue;
    ++detected;
    CHECK(shard.messages.empty());
  }
  CHECK(detected >= 20);
}

TEST_CASE("a shard bounds the wait if an overload comes in waves, and serves waves that fit") {
  const auto period = GENERATE(700ms, 2000ms, 3000ms, 4500ms, 10'000ms);
  const auto calls_per_second = GENERATE(190, 230, 320);
  CAPTURE(period.count(), calls_per_second);
  loaded_mailbox shard;
  for (int wave = 0; wave < 60; ++wave) {
    shard.send(static_cast<int>(period * calls_per_second / 1s));
    shard.run(period, 0);
    REQUIRE(shard.shedder.wait() < 2 * period + 2s);
  }
  CHECK((shard.rejected > 0) == (calls_per_second > 200));
}

TEST_CASE("lasting waves wait no longer than in release 0.13.0, which was strict with bursts") {
  const auto [calls, period, longest_wait] =
      GENERATE(table<int, rollcall::millis, rollcall::millis>({{2370, 3950ms, 8000ms},
                                                               {1830, 3050ms, 7100ms},
                                                               {976, 3050ms, 4900ms},
                                                               {304, 950ms, 2200ms}}));
  CAPTURE(calls);
  loaded_mailbox shard;
  rollcall::millis waited{0};
  for (auto time = 0ms; time < 120s; time += 50ms) {
    shard.run(50ms, time % period < 100ms ? 10 * calls : 0);
    waited = std::max(waited, shard.shedder.wait());
  }
  CHECK(waited.count() <= longest_wait.count());
}

TEST_CASE("a shard rejects at most a fifth of four close bursts") {
  loaded_mailbox shard;
  const auto calls = GENERATE(450, 500);
  const auto others = GENERATE(0, 3);
  for (int burst = 0; burst < 4; ++burst) {
    shard.run(100ms, 10 * calls);
    for (int step = 0; step < 27; ++step) {
      shard.run(50ms, 0);
      if (burst == 3) shard.send(others);
    }
  }
  shard.run(4s, 0);
  CHECK(shard.messages.size() < 100);
  CHECK(shard.rejected <= (4 * calls + 27 * others) / 5);
}

TEST_CASE("a shard serves a burst, although small waves follow it") {
  loaded_mailbox shard;
  shard.send(3000);
  for (int wave = 0; wave < 60; ++wave) {
    shard.run(3s, 0);
    shard.send(500);
  }
  CHECK(shard.rejected == 0);
}

TEST_CASE("an overloaded shard recovers although all callers retry at once") {
  loaded_mailbox shard;
  shard.has_costly_retries = true;
  const bool also_queries = GENERATE(false, true);
  if (also_queries) shard.before_retry = work_kind::query;
  shard.run(10s, 500);
  shard.run(also_queries ? 400s : 200s, 0);
  CHECK(shard.rejected > 0);
  CHECK(shard.served == 5000);
}

TEST_CASE("an overloaded tracker logs it and rejects requests, but drops no other message") {
  notice_kinds logged;
  std::atomic<bool> is_slow{true};
  std::atomic<bool> rejected{false};
  test_system system;
  const auto lobby = system.started({}, scripted_handler({.diff = [&](const auto&, const auto&) {
                                      if (is_slow) std::this_thread::sleep_for(50ms);
                                    }}));
  const auto ada = system.idle();
  REQUIRE(lobby.track(ada, "room", "ada"));
  std::size_t sent = 0;
  CHECK(eventually([&] {
    rollcall::compat::anon_send(lobby.as_actor(),
                                rollcall::track_msg{ada.address(), "hall", std::to_string(++sent)});
    static_cast<void>(
        lobby.async(rollcall::update_msg{ada.address(), "room", "ada", {}}, [&](const auto& reply) {
          if (code(reply) == errc::limit_reached) rejected = true;
        }));
    return rejected && logged.count("overloaded") == 1 && logged.count("behind") == 1;
  }));
  is_slow = false;
  CHECK(eventually([&] { return lobby.count("hall") == sent; }));
  CHECK(lobby.track(ada, "room", "again"));
}
