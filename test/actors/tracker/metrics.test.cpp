#include "rollcall/metrics.hpp"

#include "test/support/fixture.hpp"

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <limits>
#include <sstream>

#if __has_include(<prometheus/collectable.h>)
#  include "rollcall/prometheus.hpp"
#  define HAS_PROMETHEUS
#endif

using namespace fixture;

namespace {

double value_of(const std::vector<rollcall::metric>& all, const std::string& name,
                const std::string& label = {}) {
  for (const auto& x : all) {
    if (x.name != name) continue;
    if (label.empty()) return x.value;
    for (const auto& [key, text] : x.labels)
      if (text == label) return x.value;
  }
  return -1;
}

} // namespace

TEST_CASE("metrics of a tracker count what happened to it", "[metrics]") {
  test_system system;
  auto t = system.started({.name = "hall", .pool_size = 2});
  auto who = system.get().spawn(
      [](caf::event_based_actor*) -> caf::behavior { return {[](caf::unit_t) {}}; });
  system.adopt(who);
  REQUIRE(t.track(who, "room:1", "ada"));
  REQUIRE(t.track(who, "room:2", "ada"));
  REQUIRE(t.untrack(who, "room:2", "ada"));
  const auto all = rollcall::metrics_of(t);
  CHECK(value_of(all, "rollcall_presences") == 1);
  CHECK(value_of(all, "rollcall_topics") == 1);
  CHECK(value_of(all, "rollcall_joins_total") == 2);
  CHECK(value_of(all, "rollcall_leaves_total") == 1);
  CHECK(value_of(all, "rollcall_replicas", "up") == 2); // a replica for each shard
  CHECK(value_of(all, "rollcall_replicas", "down") == 0);
  CHECK(value_of(all, "rollcall_limits_hit_total", "no_room") == 0);
  CHECK(value_of(all, "rollcall_limits_hit_total", "subscriber_credit") == 0);
  const auto busy = std::find_if(all.begin(), all.end(), [](const rollcall::metric& x) {
    return x.name == "rollcall_busy_seconds";
  });
  REQUIRE(busy != all.end());
  CHECK(busy->kind == rollcall::metric_kind::histogram);
  CHECK(busy->buckets.back().count >= 3);
  const auto lag = std::find_if(all.begin(), all.end(), [](const rollcall::metric& x) {
    return x.name == "rollcall_propagation_lag_seconds";
  });
  REQUIRE(lag != all.end());
  CHECK(lag->kind == rollcall::metric_kind::histogram);
  REQUIRE(lag->buckets.size() == 24);
  CHECK(lag->buckets[3].upper_bound == 0.008);
  CHECK(std::isinf(lag->buckets.back().upper_bound));
  CHECK(lag->buckets.back().count == 0); // its own changes have no lag
  for (const auto& x : all)
    CHECK(x.labels.front() == std::pair<std::string, std::string>{"tracker", "hall"});
}

TEST_CASE("metrics tell how many tracks were refused, and why", "[metrics]") {
  test_system system;
  rollcall::tracker_options options{.name = "hall"};
  options.limits.max_topic_bytes = 8;
  const auto t = system.started(options);
  CHECK(value_of(rollcall::metrics_of(t), "rollcall_tracks_refused_total", "limit_reached") == 0);
  CHECK_FALSE(t.track_lease("far too long", "ada", {}, 10s));
  CHECK_FALSE(t.track_lease("room:1", "ada", {}, 0ms));
  CHECK_FALSE(t.track_lease("room:1", "ada", {}, 0ms));
  const auto all = rollcall::metrics_of(t);
  CHECK(value_of(all, "rollcall_tracks_refused_total", "bad_topic") == 1);
  CHECK(value_of(all, "rollcall_tracks_refused_total", "bad_lease") == 2);
  CHECK(value_of(all, "rollcall_tracks_refused_total", "bad_key") == -1);
}

TEST_CASE("every counter of a tracker is a metric, or a label of one", "[metrics]") {
  test_system system;
  const auto all = rollcall::metrics_of(system.started({.name = "hall"}));
  for (const auto& c : rollcall::counters()) {
    if (c.how == rollcall::counter::sum::greatest)
      continue; // these metrics have other names, with seconds
    INFO(c.name);
    const std::string name = c.member == &rollcall::tracker_stats::lag_sum_ms    ? "propagation_lag"
                             : c.member == &rollcall::tracker_stats::busy_sum_us ? "busy_seconds"
                             : c.member == &rollcall::tracker_stats::lags_negative ? "negative_lags"
                                                                                   : c.name;
    CHECK(std::any_of(all.begin(), all.end(), [&](const rollcall::metric& x) {
      return x.name.find(name) != std::string::npos
             || value_of({x}, "rollcall_limits_hit_total", c.name) >= 0;
    }));
  }
}

TEST_CASE("stopped trackers, and empty handles, have no metrics", "[metrics]") {
  test_system system;
  auto t = system.started({.name = "hall"});
  REQUIRE(t.stop());
  CHECK(rollcall::metrics_of(t).empty());
  CHECK(rollcall::metrics_of(rollcall::tracker{}).empty());
  CHECK(rollcall::metrics_of(rollcall::cluster_node{}).empty());
}

TEST_CASE("the text of metrics has one head for each name, and escapes labels", "[metrics]") {
  using rollcall::metric_kind;
  const std::vector<rollcall::metric> all{
      {"a_total", "of a\\\n", metric_kind::counter, {{"x", "say \"hi\"\n\\"}}, 3},
      {"b", "of b", metric_kind::gauge, {}, 0.5},
      {"a_total", "of a\\\n", metric_kind::counter, {{"x", "2"}, {"y", "3"}}, 4}};
  CHECK(rollcall::to_text(all)
        == "# HELP a_total of a\\\\\\n\n"
           "# TYPE a_total counter\n"
           "a_total{x=\"say \\\"hi\\\"\\n\\\\\"} 3\n"
           "a_total{x=\"2\",y=\"3\"} 4\n"
           "# HELP b of b\n"
           "# TYPE b gauge\n"
           "b 0.5\n");
}

TEST_CASE("the text of a histogram has its buckets, its sum and its count", "[metrics]") {
  const auto infinity = std::numeric_limits<double>::infinity();
  const std::vector<rollcall::metric> all{{"lag_seconds",
                                           "of lag",
                                           rollcall::metric_kind::histogram,
                                           {{"x", "1"}},
                                           0.75,
                                           {{0.5, 2}, {infinity, 3}}}};
  CHECK(rollcall::to_text(all)
        == "# HELP lag_seconds of lag\n"
           "# TYPE lag_seconds histogram\n"
           "lag_seconds_bucket{x=\"1\",le=\"0.5\"} 2\n"
           "lag_seconds_bucket{x=\"1\",le=\"+Inf\"} 3\n"
           "lag_seconds_sum{x=\"1\"} 0.75\n"
           "lag_seconds_count{x=\"1\"} 3\n");
}

#ifdef HAS_PROMETHEUS
TEST_CASE("prometheus-cpp gets the same metrics, in families", "[metrics]") {
  test_system system;
  auto t = system.started({.name = "hall"});
  const rollcall::prometheus_metrics adapter{t};
  const auto families = adapter.Collect();
  std::size_t count = 0;
  std::set<std::string> names;
  for (const auto& family : families) {
    CHECK(names.insert(family.name).second);
    count += family.metric.size();
    const bool counter = family.type == prometheus::MetricType::Counter;
    CHECK(counter == (family.name.rfind("_total") == family.name.size() - 6));
    for (const auto& x : family.metric) CHECK(x.label.front().value == "hall");
    if (family.name == "rollcall_propagation_lag_seconds") {
      CHECK(family.type == prometheus::MetricType::Histogram);
      CHECK(family.metric.front().histogram.bucket.size() == 24);
    }
  }
  CHECK(count == rollcall::metrics_of(t).size());
}
#endif
