// Ordinary actors run in the threads of CAF's scheduler and may call every blocking function,
// however many of them do so at the same time.
#include "cluster/runtime/caf_system.hpp"
#include "test/support/fixture.hpp"

#include <atomic>
#include <fstream>

using namespace fixture;

namespace {

constexpr int callers = 300;

/// An actor system with two threads, so that two callers occupy all of them.
struct small_config : rollcall::config {
  small_config() {
    rollcall::compat::set_config(*this, rollcall::compat::config_key("scheduler.max-threads"),
                                 std::size_t{2});
  }
};

/// Runs `call(self, number)` inside that many ordinary actors at once. Returns the first error;
/// after it, no further call begins.
template <class F>
std::string from_actors(caf::actor_system& system, int count, F call) {
  std::atomic<int> left{count};
  std::atomic<bool> failed{false};
  notes errors;
  std::vector<caf::actor> all;
  all.reserve(static_cast<std::size_t>(count));
  for (int i = 0; i < count; ++i)
    all.push_back(system.spawn([&, i](caf::event_based_actor* self) -> caf::behavior {
      return {[&, self, i](std::int32_t) {
        if (!failed) {
          const auto why = call(self, i);
          if (!why.empty()) {
            failed = true;
            errors.add(why);
          }
        }
        --left;
      }};
    }));
  for (const auto& x : all) rollcall::compat::anon_send(x, std::int32_t{1});
  const bool ended = eventually([&] { return left == 0; });
  for (const auto& x : all) caf::anon_send_exit(x, caf::exit_reason::kill);
  if (!ended) return "not all calls returned";
  const auto found = errors.get();
  return found.empty() ? std::string{} : found.front();
}

template <class T>
void check(std::string& why, const char* what, const rollcall::expected<T>& x) {
  if (!x && why.empty()) why = std::string{what} + ": " + rollcall::render(x.error());
}

} // namespace

TEST_CASE("hundreds of actors call the blocking functions at once, and each call succeeds") {
  small_config cfg;
  caf::actor_system system{cfg};
  auto t = rollcall::start_tracker(system, {}, {.name = "lobby", .pool_size = 4});
  REQUIRE(t);
  std::atomic<int> heard{0};
  // Does not call rollcall, and gets its turns all the same.
  auto other = system.spawn(
      [&](caf::event_based_actor*) -> caf::behavior { return {[&](std::int32_t) { ++heard; }}; });
  const auto why = from_actors(system, callers, [&](caf::event_based_actor* self, int i) {
    std::string result;
    const auto key = std::to_string(i);
    const auto topic = "room:" + std::to_string(i % 7);
    rollcall::compat::anon_send(other, std::int32_t{1});
    check(result, "track", t->track(self, topic, key, {{"n", i}}));
    check(result, "track_many", t->track_many(self, topic, {key + "a", key + "b"}));
    check(result, "update", t->update(self, topic, key, {{"n", i + 1}}));
    check(result, "update with a function",
          t->update(self, topic, key, [](rollcall::meta_view) { return meta{{"n", 0}}; }));
    check(result, "untrack", t->untrack(self, topic, key + "a"));
    auto lease = t->track_lease(topic, key + "l", {}, 60s);
    check(result, "track_lease", lease);
    if (lease) {
      check(result, "renew", t->renew(lease->lease));
      check(result, "find", t->find(lease->lease));
      check(result, "untrack a lease", t->untrack(lease->lease));
    }
    check(result, "resolve", t->resolve(t->get_by_key(topic, key).to_vector().at(0).who));
    check(result, "why", t->why(topic, key));
    check(result, "stats", t->stats());
    check(result, "replicas", t->replicas());
    check(result, "dispatch", t->dispatch_local("nobody", caf::make_message(std::int32_t{1})));
    auto subscribed = t->subscribe(rollcall::on_topic("empty"), {});
    check(result, "subscribe", subscribed);
    if (subscribed) subscribed->cancel();
    check(result, "untrack all", t->untrack(self));
    return result;
  });
  CHECK(why == "");
  CHECK(eventually([&] { return heard == callers; }));
  CHECK(t->topics().empty());
  CHECK(t->stop());
  caf::anon_send_exit(other, caf::exit_reason::kill);
}

TEST_CASE("actors start and stop trackers at once, and their threads are shared") {
  small_config cfg;
  caf::actor_system system{cfg};
  auto first = rollcall::start_tracker(system, {}, {.name = "first", .pool_size = 64});
  REQUIRE(first);
  const auto before = threads_of_process();
  std::atomic<std::size_t> most{0};
  const auto why = from_actors(system, 20, [&](caf::event_based_actor* self, int i) {
    std::string result;
    auto t = rollcall::start_tracker(system, {}, {.name = std::to_string(i), .pool_size = 16});
    check(result, "start", t);
    if (!t) return result;
    check(result, "track", t->track(self, "room", "ada"));
    most = std::max(most.load(), threads_of_process());
    check(result, "stop", t->stop());
    return result;
  });
  CHECK(why == "");
  CHECK(most <= before);
  CHECK(first->stop());
}

TEST_CASE("hundreds of actors ask the node at once, and each call succeeds") {
  small_config cfg;
  caf::actor_system system{cfg};
  auto node = rollcall::start_cluster(system, {.node_name = "a"});
  REQUIRE(node);
  auto t = rollcall::start_tracker(system, {}, {.name = "lobby"}, *node);
  REQUIRE(t);
  const auto why = from_actors(system, callers, [&](caf::event_based_actor* self, int i) {
    std::string result;
    check(result, "peers", node->peers());
    check(result, "stats", node->stats());
    check(result, "track", t->track(self, "room", std::to_string(i)));
    check(result, "dispatch", t->dispatch("nobody", caf::make_message(std::int32_t{1})));
    return result;
  });
  CHECK(why == "");
  CHECK(t->stop());
  CHECK(node->stop());
}
