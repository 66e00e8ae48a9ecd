// A service whose jobs or replies fill a link makes no request to another service fail.
#include "test/actors/virtual_nodes.hpp"
#include "test/system/virtual/notice_log.hpp"

namespace flooded_link {
namespace {

using namespace fixture;
using namespace rollcall;
using actor = caf::event_based_actor;
using text_actor = compat::typed_actor<caf::result<std::string>(std::string)>;

struct tally {
  std::size_t succeeded = 0;
  std::size_t failed = 0;
};

/// Each service has a worker on both nodes. The reply is as long as the job, or as `reply_bytes`.
struct two_services : two_nodes {
  two_services() {
    REQUIRE(wait_until_ready(a));
    REQUIRE(wait_until_ready(b));
    for (const std::string node : {"a", "b"})
      for (const auto* pool : {&flooded, &healthy}) {
        const auto worker = system(node).spawn([this, pool](actor*) {
          return caf::behavior{[this, pool](const std::string& job) {
            return pool == &flooded ? std::string(reply_bytes, 'r') : job;
          }};
        });
        system(node).registry().put(worker.id(), worker);
        REQUIRE((node == "a" ? a : b).track(worker, pool->topic(), node));
      }
    advance(1s);
    delay("a", "b", 200ms);
  }

  void submit(const std::string& from, const service<text_actor>& pool, std::size_t bytes,
              tally& results) {
    const auto to = pool.by_key(from == "a" ? a : b, from == "a" ? "b" : "a");
    system(from).spawn([&results, to, bytes](actor* self) {
      send_request(self, to, std::string(bytes, 'j'), 60s)
          .then([&results](const std::string&) { ++results.succeeded; },
                [&results](const caf::error&) { ++results.failed; });
    });
  }

  notice_log log;
  const service<text_actor> flooded{"flooded", 30s};
  const service<text_actor> healthy{"healthy", 30s};
  std::size_t reply_bytes = 0;
};

TEST_CASE_METHOD(two_services, "a service that fills a link leaves room for the others") {
  const std::size_t large = GENERATE(16'000U, 65'000U);
  const std::size_t small = GENERATE(2'000U, 20'000U);
  const bool has_large_replies = GENERATE(false, true);
  CAPTURE(large, small, has_large_replies);
  reply_bytes = has_large_replies ? large : 0;
  tally of_flooded;
  tally of_healthy;
  // The flood needs several times `max_dispatch_backlog` in a round trip, and more than the queue
  // of the replies holds.
  for (int round = 0; round < 30; ++round) {
    for (std::size_t i = 0; i < 3'900'000 / large; ++i)
      submit("a", flooded, has_large_replies ? 0 : large, of_flooded);
    advance(5ms);
    for (const std::string from : {"a", "b"}) submit(from, healthy, small, of_healthy);
    advance(5ms);
  }
  advance(40s);
  CHECK(of_flooded.failed > 0);
  CHECK(of_healthy.failed == 0);
  CHECK(of_healthy.succeeded == 60);
}

} // namespace
} // namespace flooded_link
