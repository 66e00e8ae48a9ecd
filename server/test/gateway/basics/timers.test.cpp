#include "gateway/basics/timers.hpp"

#include "test/support/catch.hpp"

#include <memory>
#include <string>
#include <vector>

using namespace rollcall::gateway;
using namespace std::chrono_literals;

TEST_CASE("timers: actions run in order, unless their timer is set again or destroyed",
          "[gateway]") {
  const instant start{};
  std::vector<instant> wakes;
  timer_queue queue{[&](instant x) { wakes.push_back(x); }};
  std::string ran;
  timer a{queue}, b{queue};
  auto c = std::make_unique<timer>(queue);
  a.set(start + 3s, [&] { ran += "x"; });
  a.set(start + 2s, [&] { ran += "a"; });
  c->set(start + 2s, [&] { ran += "c"; });
  b.set(start + 1s, [&] {
    ran += "b";
    c.reset();
  });
  CHECK(wakes == std::vector{start + 3s, start + 2s, start + 1s});
  queue.run(start + 999ms);
  CHECK(ran.empty());
  queue.run(start + 1h);
  CHECK(ran == "ba");
  CHECK_FALSE(a.pending());
  CHECK_FALSE(queue.next_due());
}

TEST_CASE("timers: a pending action that owns its timer is freed with the queue", "[gateway]") {
  std::weak_ptr<timer> watched;
  {
    timer_queue queue{[](instant) {}};
    const auto x = std::make_shared<timer>(queue);
    x->set(instant{}, [x] {});
    watched = x;
  }
  CHECK(watched.expired());
}
