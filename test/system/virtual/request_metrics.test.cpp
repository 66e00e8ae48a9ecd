// `service::nearest`, and what the metrics say about requests.
#include "test/actors/virtual_nodes.hpp"

namespace request_metrics {
namespace {

using namespace fixture;
using namespace rollcall;
using actor = caf::event_based_actor;
using worker_actor = compat::typed_actor<caf::result<std::string>(std::int32_t)>;
using strings = std::vector<std::string>;

/// Any other job succeeds.
constexpr std::int32_t fails = -1;
constexpr std::int32_t hangs = -2;

struct two_sites : two_nodes {
  two_sites() { REQUIRE(wait_until_ready(a)); }

  void add_worker(const std::string& node, const std::string& key) {
    const auto spawned = system(node).spawn([key](actor* self) -> caf::behavior {
      const auto promises = std::make_shared<std::vector<caf::response_promise>>();
      return {[=](std::int32_t job) -> caf::result<std::string> {
        if (job == fails) return caf::make_error(caf::sec::runtime_error);
        if (job != hangs) return key;
        promises->push_back(self->make_response_promise());
        return caf::delegated<std::string>{};
      }};
    });
    system(node).registry().put(spawned.id(), spawned);
    REQUIRE((node == "a" ? a : b).track(spawned, "workers", key));
    advance(1s);
  }
  /// Sends a job from "a", and adds its result to `done`.
  void submit(const worker_actor& to, std::int32_t job) {
    system("a").spawn([=, this](actor* self) {
      send_request(self, to, job, 60s)
          .then([this](const std::string& key) { done.push_back(key); },
                [this](const caf::error&) { done.emplace_back("error"); });
    });
    advance(100ms);
  }
  double metric_of_a(std::string_view name, std::string_view result = {}) const {
    const auto all = metrics_of(a);
    const auto found = std::ranges::find_if(all, [&](const metric& x) {
      return x.name == name && (result.empty() || x.labels.back().second == result);
    });
    REQUIRE(found != all.end());
    CHECK(found->labels.size() == (result.empty() ? 1 : 2));
    return found->value;
  }

  const service<worker_actor> workers{"workers", 10s};
  strings done;
};

TEST_CASE_METHOD(two_sites, "nearest prefers an idle worker of its node, and else chooses as any") {
  add_worker("b", "far");
  submit(workers.nearest(a), 0);
  CHECK(std::exchange(done, {}) == strings{"far"});
  add_worker("a", "near");
  for (int i = 0; i < 3; ++i) submit(workers.nearest(a), 0);
  CHECK(std::exchange(done, {}) == strings{"near", "near", "near"});
  SECTION("while it is busy") { submit(workers.nearest(a), hangs); }
  SECTION("after it has failed") { submit(workers.nearest(a), fails); }
  SECTION("while its node drains") { REQUIRE(a.drain(60s)); }
  done.clear();
  for (int i = 0; i < 2; ++i) submit(workers.nearest(a), 0);
  CHECK(done == strings{"far", "far"});
}

TEST_CASE_METHOD(two_sites, "a worker that has left does not count as avoided") {
  add_worker("b", "w1");
  submit(workers.any(a), fails);
  add_worker("b", "w2");
  CHECK(metric_of_a("rollcall_avoided_workers") == 1);
  const auto listed = b.get_by_key("workers", "w1");
  const auto worker = system("b").registry().get<caf::actor>((*listed.begin()).who().actor);
  REQUIRE(b.untrack(worker, "workers", "w1"));
  advance(1s);
  CHECK(metric_of_a("rollcall_avoided_workers") == 0);
}

TEST_CASE_METHOD(two_sites, "the metrics count requests by result, and those that are open") {
  const auto results = [this] {
    std::vector<double> all;
    for (const auto* result : {"ok", "failed", "not_delivered", "outcome_unknown"})
      all.push_back(metric_of_a("rollcall_requests_total", result));
    return all;
  };
  CHECK(results() == std::vector<double>{0, 0, 0, 0});
  submit(workers.any(a), 0);
  CHECK(results() == std::vector<double>{0, 0, 1, 0});

  add_worker("b", "w1");
  add_worker("b", "w2");
  const auto zero = caf::make_message(std::int32_t{0});
  submit(workers.sticky(a, "ada"), 0);
  CHECK(a.ask<std::string>("workers", "w1", zero));
  CHECK(a.async(ask_all_msg{"workers", zero}).get());
  CHECK(results() == std::vector<double>{4, 0, 1, 0});
  CHECK(metric_of_a("rollcall_avoided_workers") == 0);

  submit(workers.any(a), fails);
  CHECK(metric_of_a("rollcall_avoided_workers") == 1);
  for (int i = 0; i < 10; ++i) submit(workers.any(a), 0);
  CHECK(metric_of_a("rollcall_avoided_workers") == 0);

  submit(workers.by_key(a, "w1"), hangs);
  CHECK(metric_of_a("rollcall_open_requests") == 1);
  advance(11s);
  CHECK(metric_of_a("rollcall_open_requests") == 0);
  CHECK(results() == std::vector<double>{14, 1, 1, 1});
}

} // namespace
} // namespace request_metrics
