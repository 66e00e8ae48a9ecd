#include "gateway/load/stop_sequence.hpp"

#include "test/gateway/engine_rig.hpp"
#include "test/support/catch.hpp"

#include <set>

namespace rig {

/// Returns after how many tenths of a second a stop reaches the phase.
static int tenths_until(stop_sequence::phase wanted,
                        const std::function<stop_sequence::status(millis)>& status_at) {
  stop_sequence steps{instant{}, 10s};
  for (millis t{0}; t < 1min; ++t) {
    auto x = status_at(t);
    x.max_cluster_wait = 3s;
    if (steps.step(x, instant{} + t) == wanted) return static_cast<int>(t / 100ms);
  }
  return -1;
}

TEST_CASE("stop: each wait has its own limit") {
  using status = stop_sequence::status;
  const auto duration = [](auto x) { return tenths_until(stop_sequence::phase::done, x); };
  CHECK(duration([](millis) { return status{}; }) == 0);
  CHECK(duration([](millis) { return status{.has_clients = true}; }) == 5);
  CHECK(duration([](millis) { return status{.awaits_cluster = true}; }) == 30);
  CHECK(duration([](millis) { return status{.owes_responses = true}; }) == 30);
  CHECK(duration([](millis t) { return status{.awaits_application = t <= 8s}; }) == 80);
  CHECK(duration(
            [](millis t) { return status{.awaits_application = t <= 8s, .awaits_cluster = true}; })
        == 110);
  CHECK(duration([](millis t) { return status{.has_clients = true, .owes_responses = t <= 2s}; })
        == 25);
}

TEST_CASE("stop: a lease that arrives just before the exit is passed on first") {
  const auto end_if_confirmed_at = [](millis confirmed) {
    return tenths_until(stop_sequence::phase::done, [=](millis t) {
      const bool has_lease = t >= 2ms && t < confirmed; // The last phase begins after 1 ms.
      return stop_sequence::status{.awaits_cluster = has_lease, .hands_over_leases = has_lease};
    });
  };
  CHECK(end_if_confirmed_at(1s) == 10);
  CHECK(end_if_confirmed_at(1h) == 30);
}

TEST_CASE("stop: only the complete requests of a proxy prolong the reading") {
  const auto reading_time = [](millis last_request) {
    return tenths_until(stop_sequence::phase::answering, [=](millis t) {
      return stop_sequence::status{
          .proxy_requests = static_cast<std::uint64_t>(std::min(t, last_request) / 100ms),
          .has_clients = true,
          .is_reading = true,
          .awaits_application = true};
    });
  };
  CHECK(reading_time(0s) == 5);
  CHECK(reading_time(1s) == 15);
  CHECK(reading_time(1h) == 25);
}

TEST_CASE("stop: after a freeze, only the leases get one more attempt") {
  // Returns the real time at which the stop ends. Each freeze lasts 4 s.
  const auto end_after = [](const std::set<millis>& freezes, bool has_leases) {
    stop_sequence steps{instant{}, 10s, 1h};
    stop_sequence::status x{.awaits_cluster = true,
                            .max_cluster_wait = 3s,
                            .hands_over_leases = has_leases,
                            .frozen_time = 1h};
    millis t{0};
    for (; steps.step(x, instant{} + t) < stop_sequence::phase::writing; t += 10ms) {
      if (!freezes.contains(t)) continue;
      t += 4s - 10ms;
      x.frozen_time += 4s;
    }
    return t;
  };
  CHECK(end_after({}, true) == 3s);
  CHECK(end_after({1s}, true) == 7s);
  CHECK(end_after({100ms}, true) == 6100ms);
  CHECK(end_after({1s}, false) == 5s);
  CHECK(end_after({1s, 6s}, true) == 10s);
}

TEST_CASE("stop: the last request gets all of a short answer_timeout") {
  CHECK(stop_sequence(instant{}, 200ms).answer_deadline() == instant{} + 700ms);
  CHECK(stop_sequence(instant{}, 10s).answer_deadline() == instant{} + 10s);
}

TEST_CASE("stop: a late request fails at the common deadline") {
  std::vector<answer> asked;
  gateway_options o;
  o.joins = [&](const request&, const answer& to) { asked.push_back(to); };
  host a{'a', {}, o};
  a.logic->handlers.set_deadline(a.time + 10s);
  a.advance(2s);
  bool has_failed = false;
  a.logic->access.check_topics({}, {"room"}, {},
                               [&](const auto& x) { has_failed = x.failure.has_value(); });
  CHECK(a.logic->handlers.delays_stop());
  a.advance(8s);
  CHECK(has_failed);
  CHECK_FALSE(a.logic->handlers.delays_stop());
  asked.clear(); // The answers post to the host.
}

} // namespace rig
