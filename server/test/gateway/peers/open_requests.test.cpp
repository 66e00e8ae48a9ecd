#include "gateway/peers/open_requests.hpp"

#include "test/gateway/engine_rig.hpp"
#include "test/support/catch.hpp"

namespace rig {

TEST_CASE("open_requests: rounds go on while a request is open") {
  host a;
  int rounds = 0;
  open_requests<int, std::string> all{*a.logic, 100ms, [&] { ++rounds; }};
  CHECK_FALSE(all.has_round());
  all.open(1, "first");
  a.advance(60ms);
  SECTION("a further request does not postpone a round") {
    all.open(2, "second");
    all.schedule_round(1h);
    a.advance(40ms);
    a.advance(100ms);
    CHECK(rounds == 2);
  }
  SECTION("the rounds end after the last response") {
    CHECK(all.take(1).mapped() == "first");
    CHECK(all.take(1).empty());
    a.advance(40ms);
    CHECK_FALSE(all.has_round());
  }
  SECTION("a round can come early") {
    all.schedule_round(1ms);
    a.advance(1ms);
    CHECK(rounds == 1);
  }
  SECTION("a restart begins a whole interval") {
    all.restart_rounds();
    a.advance(99ms);
    CHECK(rounds == 0);
    a.advance(1ms);
    CHECK(rounds == 1);
  }
}

TEST_CASE("open_requests: a request is closed before it is concluded, and may be opened again") {
  host a;
  open_requests<int, std::string> all{*a.logic, 100ms, [] {}};
  for (const int key : {1, 2, 3}) all.open(key, "sent");
  all.take_if([](int key, const std::string&) { return key != 2; },
              [&](int key, const std::string& x) {
                CHECK(all.find(key) == nullptr);
                if (key == 1) all.open(key, x + " again");
              });
  CHECK(all.all() == std::map<int, std::string>{{1, "sent again"}, {2, "sent"}});
  CHECK(all.find_after(1) == all.find(2));
  CHECK(all.find_after(2) == nullptr);
}

} // namespace rig
