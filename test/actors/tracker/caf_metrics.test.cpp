#include "rollcall/caf_metrics.hpp"

#include "test/support/fixture.hpp"

using namespace fixture;

#if ROLLCALL_CAF_0

TEST_CASE("CAF 0.17 has no metrics registry", "[metrics]") { CHECK(!rollcall::caf_has_metrics()); }

#else

#  include <caf/telemetry/collector/prometheus.hpp>

namespace {

/// All metrics of CAF's registry, as its exporter shows them.
std::string metrics_text(caf::actor_system& system) {
  caf::telemetry::collector::prometheus collector;
  return std::string{collector.collect_from(system.metrics())};
}

} // namespace

TEST_CASE("CAF's registry has the metrics of a tracker, by the same names", "[metrics]") {
  REQUIRE(rollcall::caf_has_metrics());
  test_system system;
  auto t = system.started({.name = "hall"});
  auto who = system.get().spawn(
      [](caf::event_based_actor*) -> caf::behavior { return {[](caf::unit_t) {}}; });
  system.adopt(who);
  REQUIRE(t.track(who, "room", "ada"));
  const rollcall::caf_metrics exported{system.get(), t, {}, 5ms};
  const auto text = [&] { return metrics_text(system.get()); };
  const auto has = [&](const std::string& line) { return text().find(line) != std::string::npos; };
  INFO(text());
  CHECK(has("rollcall_joins_total{tracker=\"hall\"} 1 "));
  CHECK(has("rollcall_propagation_lag_seconds_count{tracker=\"hall\"} 0 "));
  for (const auto& x : rollcall::metrics_of(t)) CHECK(has(x.name));
  REQUIRE(t.track(who, "room", "bob"));
  CHECK(eventually([&] { return has("rollcall_joins_total{tracker=\"hall\"} 2 "); }));
}

TEST_CASE("CAF's registry drops a dead tracker's gauges, and counts its successor once", "[metrics]") {
  test_system system;
  const auto has = [&](const std::string& line) {
    return metrics_text(system.get()).find(line) != std::string::npos;
  };
  auto first = system.started({.name = "hall"});
  for (const char* key : {"ada", "bob"}) REQUIRE(first.track_lease("room", key, {}, 1h));
  const rollcall::caf_metrics of_first{system.get(), first, {}, 5ms};
  CHECK(has("rollcall_presences{tracker=\"hall\"} 2"));
  REQUIRE(first.stop());
  CHECK(eventually([&] { return has("rollcall_presences{tracker=\"hall\"} 0"); }));

  auto second = system.started({.name = "hall"});
  REQUIRE(second.track_lease("room", "eve", {}, 1h));
  const rollcall::caf_metrics of_second{system.get(), second}, again{system.get(), second};
  CHECK(has("rollcall_joins_total{tracker=\"hall\"} 3 "));
  CHECK(has("rollcall_presences{tracker=\"hall\"} 1"));
}
#endif
