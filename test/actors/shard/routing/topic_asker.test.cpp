// `ask_any` and `ask_all` on one node.
#include "cluster/gossip/asks.hpp"
#include "test/actors/service/puppet.hpp"

using namespace fixture;

namespace {

struct worker_pool {
  /// The worker replies with its key.
  caf::actor hire(const std::string& key) {
    auto actor = system.get().spawn([this, key] {
      return caf::behavior{[this, key](const std::string& what) -> caf::result<std::string> {
        asked.add(key);
        if (what == "fail") return make_error(errc::not_delivered);
        return key;
      }};
    });
    system.adopt(actor);
    REQUIRE(jobs.track(actor, "workers", key));
    return actor;
  }

  notes asked;
  test_system system;
  rollcall::tracker jobs = system.started({.pool_size = 2});
  caf::message job = caf::make_message("job");
};

} // namespace

TEST_CASE_METHOD(worker_pool, "ask_any: keys take turns, however many presences they have") {
  for (const auto* key : {"a", "b", "b", "b", "c"}) hire(key);
  REQUIRE(jobs.track_lease("workers", "lease", {}, 1h));
  for (int i = 0; i < 30; ++i) REQUIRE(jobs.ask_any<std::string>("workers", job));
  for (const auto* key : {"a", "b", "c"}) CHECK(asked.count(key) == 10);
}

TEST_CASE_METHOD(worker_pool, "ask_any: it tries another key only if nobody has got the request") {
  const std::vector workers{hire("a"), hire("b"), hire("c")};
  CHECK(code(jobs.ask_any<void>("workers", caf::make_message("fail"))) == errc::outcome_unknown);
  CHECK(asked.get().size() == 1);
  REQUIRE(jobs.drain(10min)); // Workers that exit stay listed.
  for (const auto& worker : workers) {
    for (int i = 0; i < 3; ++i) CHECK(jobs.ask_any<std::string>("workers", job));
    system.kill(worker);
    static_cast<void>(fixture::exit_reason_of(worker));
  }
  CHECK(code(jobs.ask_any<std::string>("workers", job)) == errc::not_delivered);
  CHECK(asked.get().size() == 10);
}

TEST_CASE_METHOD(worker_pool, "ask_any and ask_all tell an empty topic from an error") {
  CHECK(code(jobs.ask_any<void>("workers", job)) == errc::not_delivered);
  CHECK(jobs.ask_all<void>("workers", job).value().empty());
  CHECK(code(jobs.ask_any<void>("", job)) == errc::bad_topic);
  CHECK(code(jobs.ask_all<void>("workers", caf::make_message(std::string(2 << 20, 'x'))))
        == errc::too_large);
  REQUIRE(jobs.stop());
  CHECK(code(jobs.ask_any<void>("workers", job)) == errc::shutting_down);
}

TEST_CASE_METHOD(worker_pool,
                 "ask_all: each key has a reply or an error, also in another process") {
  for (const auto* key : {"a", "b", "b"}) hire(key);
  REQUIRE(jobs.track_lease("workers", "lease", {}, 1h));
  const auto copy_of = [this]<class Message>(const Message& original) {
    const auto bytes = rollcall::compat::message_bytes(system.get(), caf::make_message(original));
    const auto copy = rollcall::compat::message_of_bytes(system.get(), bytes.value()).value();
    return copy.template get_as<Message>(0);
  };
  const auto reply = jobs.async(copy_of(rollcall::ask_all_msg{"workers", job, 60'000})).get();
  const auto all = copy_of(reply.value()).get<std::string>();
  CHECK(all.size() == 3);
  CHECK(all.at("a").value() == "a");
  CHECK(all.at("b").value() == "b");
  CHECK(code(all.at("lease")) == errc::not_delivered);
  CHECK(asked.get().size() == 2);
  CHECK(copy_of(rollcall::ask_any_msg{"workers", job, 7}).timeout_ms == 7);
}

TEST_CASE_METHOD(worker_pool,
                 "ask_all: a topic over the limit is rejected before anybody is asked") {
  std::vector<std::string> more(rollcall::cluster::asks::max_open / 2);
  for (std::size_t i = 0; i < more.size(); ++i) more[i] = std::to_string(i);
  REQUIRE(jobs.track_many(hire("a"), "workers", more));
  CHECK(code(jobs.ask_all<std::string>("workers", job)) == errc::not_delivered);
  CHECK(jobs.ask_any<std::string>("workers", job));
  CHECK(asked.get().size() == 1);
}

TEST_CASE("ask_all: other messages get a turn between its batches") {
  notes heard;
  test_system system;
  const auto jobs = system.started({.limits = {.batch = 4}});
  const auto worker = system.get().spawn(
      [&heard] { return caf::behavior{[&heard](const std::string& what) { heard.add(what); }}; });
  system.adopt(worker);
  for (int i = 0; i < 20; ++i) REQUIRE(jobs.track(worker, "workers", std::to_string(i)));
  REQUIRE(jobs.ask_any<void>("workers", caf::make_message("ready")));
  auto busy = stall(jobs.shard(0));
  auto all = jobs.async(rollcall::ask_all_msg{"workers", caf::make_message("job"), 60'000});
  static_cast<void>(jobs.async(rollcall::dispatch_msg{"workers", caf::make_message("other")}));
  busy = nullptr;
  CHECK(all.get().value().replies.size() == 20);
  CHECK(heard.get().at(5) == "other");
}

TEST_CASE("an overloaded shard rejects the asks of a flooded topic, and serves its neighbor") {
  std::atomic<bool> is_slow{true};
  std::atomic<std::size_t> flooded_failed{0}, healthy_failed{0}, healthy_ended{0};
  test_system system;
  const auto jobs = system.started({}, scripted_handler({.diff = [&](const auto&, const auto&) {
                                     if (is_slow) std::this_thread::sleep_for(50ms);
                                   }}));
  const auto worker = system.get().spawn([] { return caf::behavior{[](std::int32_t) {}}; });
  system.adopt(worker);
  for (const auto* topic : {"flooded", "healthy"}) REQUIRE(jobs.track(worker, topic, "w"));
  const auto ask = [&](const char* topic, auto done) {
    REQUIRE(jobs.async(rollcall::ask_msg{topic, "w", caf::make_message(std::int32_t{0}), 60'000},
                       done));
  };
  std::size_t sent = 0;
  CHECK(eventually([&] {
    for (int i = 0; i < 10; ++i)
      ask("flooded", [&](const auto& reply) { flooded_failed += reply ? 0 : 1; });
    ++sent;
    ask("healthy", [&](const auto& reply) {
      healthy_failed += reply ? 0 : 1;
      ++healthy_ended;
    });
    // The handler stands for the CPU time of a flood.
    static_cast<void>(jobs.async(rollcall::update_msg{worker.address(), "flooded", "w", {}},
                                 [](const auto& /*reply*/) {}));
    return flooded_failed > 200;
  }));
  is_slow = false;
  CHECK(eventually([&] { return healthy_ended == sent; }));
  CHECK(healthy_failed == 0);
}

TEST_CASE("service: an overloaded shard serves the jobs that were sent without a request") {
  using job_actor = rollcall::compat::typed_actor<caf::result<void>(std::string)>;
  std::atomic<bool> is_slow{true};
  std::atomic<std::size_t> rejected{0};
  notes done;
  test_system system;
  const auto jobs = system.started({}, scripted_handler({.diff = [&](const auto&, const auto&) {
                                     if (is_slow) std::this_thread::sleep_for(50ms);
                                   }}));
  const auto worker = system.get().spawn(
      [&done] { return caf::behavior{[&done](const std::string& job) { done.add(job); }}; });
  system.adopt(worker);
  REQUIRE(jobs.track(worker, "workers", "w"));
  const auto any = rollcall::service<job_actor>{"workers"}.any(jobs);
  std::size_t sent = 0;
  CHECK(eventually([&] {
    ++sent;
    rollcall::compat::anon_send(any, std::string{"job"});
    static_cast<void>(jobs.async(rollcall::update_msg{worker.address(), "workers", "w", {}},
                                 [&](const auto& reply) {
                                   if (code(reply) == errc::limit_reached) ++rejected;
                                 }));
    return rejected > 20;
  }));
  is_slow = false;
  CHECK(eventually([&] { return done.count("job") == sent; }));
}
