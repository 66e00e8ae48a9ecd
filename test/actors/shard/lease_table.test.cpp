#include "actors/shard/lease_table.hpp"

#include "test/support/catch.hpp"

#include <map>
#include <random>

using rollcall::actors::lease_table;
using namespace std::chrono_literals;
using instant = lease_table::instant;
using numbers = std::vector<std::uint64_t>;

namespace {

constexpr std::size_t no_limit = 1'000'000;
constexpr instant grace = 8s;

} // namespace

TEST_CASE("a lease that is not renewed ends after its ttl, and not before") {
  lease_table t{grace};
  const auto a = t.add(1, 10s, instant{0});
  CHECK(rollcall::is_lease(a));
  CHECK(t.wake_at() == instant{10s});
  CHECK(t.take_due(instant{9'999}, no_limit).empty());
  CHECK(t.take_due(instant{10'000}, no_limit) == numbers{a});
  CHECK(t.size() == 0);
  CHECK_FALSE(t.wake_at());
}

TEST_CASE("a renewed lease lasts for its ttl from the renewal on") {
  lease_table t{grace};
  const auto a = t.add(1, 10s, instant{0});
  CHECK(t.renew(a, 1, {}, instant{8s}));
  CHECK(t.take_due(instant{10s}, no_limit).empty());
  CHECK(t.wake_at() == instant{18s});
  CHECK(t.take_due(instant{17'999}, no_limit).empty());
  CHECK(t.take_due(instant{18s}, no_limit) == numbers{a});
  CHECK_FALSE(t.renew(a, 1, {}, instant{18s}));
}

TEST_CASE("a renewal may change the ttl, to a longer and to a shorter one") {
  lease_table t{grace};
  const auto a = t.add(1, 10s, instant{0}), b = t.add(2, 10s, instant{0});
  CHECK(t.renew(a, 1, 60s, instant{1s}));
  CHECK(t.renew(b, 2, 2s, instant{1s}));
  CHECK(t.wake_at() == instant{3s});
  CHECK(t.take_due(instant{3s}, no_limit) == numbers{b});
  CHECK(t.take_due(instant{10s}, no_limit).empty());
  CHECK(t.take_due(instant{60s}, no_limit).empty());
  CHECK(t.take_due(instant{61s}, no_limit) == numbers{a});
}

TEST_CASE("without its token a lease is not renewed") {
  lease_table t{grace};
  const auto a = t.add(1, 10s, instant{0});
  CHECK_FALSE(t.renew(a, 2, {}, instant{1s}));
  CHECK_FALSE(t.holds(a, 2));
  CHECK(t.holds(a, 1));
  CHECK(t.take_due(instant{10s}, no_limit) == numbers{a});
}

TEST_CASE("numbers of leases are never reused") {
  lease_table t{grace};
  const auto a = t.add(1, 10s, instant{0});
  t.remove(a);
  t.remove(a); // idempotent
  CHECK(t.add(1, 10s, instant{0}) > a);
}

TEST_CASE("leases that end together are taken in pieces, in the order of their ends") {
  lease_table t{grace};
  const auto c = t.add(1, 3s, instant{0}), a = t.add(1, 2600ms, instant{0}),
             b = t.add(1, 2800ms, instant{0});
  CHECK(t.take_due(instant{3s}, 2) == numbers{a, b});
  CHECK(*t.wake_at() <= instant{3s});
  CHECK(t.take_due(instant{3s}, 2) == numbers{c});
}

TEST_CASE("deadlines that are close together share one wake-up") {
  lease_table t{grace};
  for (int i = 1; i <= 100; ++i) t.add(1, 10s + std::chrono::milliseconds{i}, instant{0});
  CHECK(t.wake_at() == instant{10'100});
  CHECK(t.take_due(instant{10'100}, no_limit).size() == 100);
}

TEST_CASE("the time while the process was suspended does not count for leases") {
  lease_table t{grace};
  const auto a = t.add(1, 10s, instant{0}), b = t.add(2, 30s, instant{0});
  // The process was suspended from 5 s to 65 s, so the wake-up for 10 s comes at 65 s.
  CHECK(t.take_due(instant{65s}, no_limit).empty()); // 1 s more, for queued renewals
  CHECK(t.take_due(instant{66s}, no_limit) == numbers{a});
  CHECK(t.wake_at() == instant{72'900}); // It has expired in real time.
  CHECK(t.renew(b, 2, {}, instant{70s}));
  CHECK(t.take_due(instant{73s}, no_limit).empty());
  CHECK(t.take_due(instant{99s}, no_limit).empty());
  CHECK(t.take_due(instant{100s}, no_limit) == numbers{b});
}

TEST_CASE("a freeze shortens only the leases that have expired in real time") {
  lease_table t{grace};
  const auto soon = t.add(1, 3s, instant{0}), expired = t.add(1, 600s, instant{0}),
             renewed = t.add(1, 600s, instant{0}), longer = t.add(1, 2h, instant{0});
  CHECK(t.renew(renewed, 1, {}, {1s, 1h})); // before the table has noticed the freeze
  t.notice_freezes({1s, 1h});
  CHECK(t.take_due({3s, 1h}, no_limit) == numbers{soon});
  CHECK(t.wake_at() == instant{8900});
  CHECK(t.take_due({8900ms, 1h}, no_limit) == numbers{expired});
  CHECK(t.take_due({600s, 1h}, no_limit).empty());
  CHECK(t.take_due({601s, 1h}, no_limit) == numbers{renewed});
  CHECK(t.take_due({2h - 1ms, 1h}, no_limit).empty());
  CHECK(t.take_due({2h, 1h}, no_limit) == numbers{longer});
}

TEST_CASE("a renewal that waited while the process was suspended is in time") {
  lease_table t{grace};
  const auto a = t.add(1, 10s, instant{0});
  CHECK(t.renew(a, 1, {}, instant{65s})); // in the mailbox before the timer's message
  CHECK(t.take_due(instant{65s}, no_limit).empty());
  CHECK(t.size() == 1);
}

TEST_CASE("the time while there was no lease does not count as suspension") {
  lease_table t{grace};
  const auto a = t.add(1, 10s, instant{0}), b = t.add(2, 20s, instant{0});
  t.remove(a);
  t.remove(b);
  CHECK(t.take_due(instant{10s}, no_limit).empty());
  CHECK_FALSE(t.wake_at()); // so the next call comes with the next lease
  const auto c = t.add(3, 10s, instant{1h});
  CHECK(t.wake_at() == instant{1h} + 10s);
  CHECK(t.take_due(instant{1h}, no_limit).empty());
  CHECK(t.take_due(instant{1h} + 10s, no_limit) == numbers{c});
}

TEST_CASE("removed and shortened leases do not make the queue of deadlines grow") {
  lease_table t{grace};
  for (int i = 0; i < 10'000; ++i) {
    const auto a = t.add(1, 24h, instant{0});
    t.renew(a, 1, 23h, instant{0});
    t.renew(a, 1, 22h, instant{0});
    t.remove(a);
  }
  const auto a = t.add(1, 24h, instant{0});
  for (int i = 0; i < 10'000; ++i) t.renew(a, 1, 24h - std::chrono::seconds{i}, instant{0});
  CHECK(t.queued() < 100);
  CHECK(t.take_due(instant{24h} - 9999s, no_limit) == numbers{a});
}

TEST_CASE("leases end at the same time as in a simple model") {
  std::mt19937 random{7};
  for (int run = 0; run < 20; ++run) {
    lease_table t{grace};
    std::map<std::uint64_t, std::pair<std::chrono::milliseconds, instant>> model; // ttl, deadline
    instant now{0};
    const auto draw = [&](int most) {
      return std::chrono::milliseconds{std::uniform_int_distribution<int>{0, most}(random)};
    };
    for (int i = 0; i < 2000; ++i) {
      now += draw(100);
      const auto what = draw(9).count();
      if (what < 3) {
        const auto ttl = 100ms + draw(5000);
        model[t.add(9, ttl, now)] = {ttl, now + ttl};
      } else if (what < 7 && !model.empty()) {
        auto at = std::next(model.begin(), draw(static_cast<int>(model.size()) - 1).count());
        if (what == 3) at->second.first = 100ms + draw(5000);
        REQUIRE(t.renew(at->first, 9, at->second.first, now));
        at->second.second = now + at->second.first;
      } else if (what == 7 && !model.empty()) {
        t.remove(model.begin()->first);
        model.erase(model.begin());
      }
      numbers expected;
      for (auto at = model.begin(); at != model.end();)
        if (at->second.second <= now) {
          expected.push_back(at->first);
          at = model.erase(at);
        } else {
          ++at;
        }
      auto gone = t.take_due(now, no_limit);
      std::sort(gone.begin(), gone.end());
      REQUIRE(gone == expected);
      REQUIRE(t.size() == model.size());
    }
  }
}
