// The wall clock of a virtual cluster, and `tracker::now`, through public headers only.
#include "rollcall/rollcall.hpp"
#include "rollcall/testing.hpp"
#include "test/support/catch.hpp"

#include <chrono>
#include <string_view>

namespace virtual_wall_clock {
namespace {

using namespace rollcall;
using namespace std::chrono_literals;

void start_hub(caf::actor_system& system, const cluster_options& options) {
  REQUIRE(start_tracker(system, {}, {.name = "hub"}, *start_cluster(system, options)));
}

struct hubs : testing::cluster {
  hubs() : cluster(1, 2, start_hub) { advance(5s); }
  tracker on(std::string_view node) { return *find_tracker(system(node), "hub"); }
  caf::actor session() {
    return system("a").spawn([](caf::event_based_actor* self) -> caf::behavior {
      return {[alive = caf::actor{self}](const replaced_msg&) {}};
    });
  }
  bool wins(caf::timestamp since) {
    const auto reply = on("a").async(claim_since_msg{session().address(), "t", "k", since}).get();
    REQUIRE(reply);
    return reply->ref != ref{};
  }
};

TEST_CASE("a claim with the real time has the same result on any date") {
  hubs net;
  const caf::timestamp today = std::chrono::sys_days{GENERATE(2026y, 2037y, 2099y) / 6 / 1};
  CHECK(net.wins(today));
  REQUIRE(net.on("a").claim(net.session(), "t", "k"));
  CHECK_FALSE(net.wins(today + 1s));
}

TEST_CASE("a login at the tracker's time replaces an earlier claim") {
  hubs net;
  const auto before = net.on("a").now();
  net.advance(1ms);
  REQUIRE(net.on("a").claim(net.session(), "t", "k"));
  net.advance(1ms);
  CHECK_FALSE(net.wins(before));
  CHECK(net.wins(net.on("a").now()));
}

TEST_CASE("a tracker's time is that of its own node") {
  hubs net;
  const auto a = net.on("a");
  const auto b = net.on("b");
  const auto start = a.now();
  CHECK((std::chrono::floor<std::chrono::minutes>(start) == std::chrono::sys_days{2100y / 1 / 1}));
  net.skew("a", 1h);
  net.advance(1s);
  CHECK(a.now() - start == 1h + 1s);
  CHECK(b.now() - start == 1s);
}

TEST_CASE("outside a virtual cluster, a tracker's time is the real one") {
  const auto outlived = hubs{}.on("a");
  config settings;
  caf::actor_system system{settings};
  const scoped_tracker real{*start_tracker(system, {}, {.name = "hub"})};
  for (const auto& hub : {*find_tracker(system, "hub"), outlived, tracker{}}) {
    const auto before = std::chrono::floor<std::chrono::microseconds>(caf::make_timestamp());
    const auto now = hub.now();
    CHECK((before <= now && now <= caf::make_timestamp()));
  }
}

} // namespace
} // namespace virtual_wall_clock
