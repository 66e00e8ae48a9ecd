// The handles of a `service`, and `own_presence::retire`.
#include "cluster/gossip/asks.hpp"
#include "cluster/runtime/caf_actors.hpp"
#include "test/actors/virtual_nodes.hpp"
#include "test/system/virtual/notice_log.hpp"

#include <deque>
#ifdef __GLIBC__
#  include <malloc.h>
#endif

namespace virtual_typed_services {
namespace {

using namespace fixture;
using namespace rollcall;

// A job is a number, and its reply is the worker's key.
using job_actor = compat::typed_actor<caf::result<std::string>(std::uint64_t)>;
using worker_actor = compat::extended<job_actor, caf::result<void>(caf::tick_atom),
                                      caf::result<void>(caf::close_atom)>;

enum class mood : std::uint8_t { fine, hung, failing };

/// What a worker does, and what has happened to it.
struct desk {
  std::string key;
  millis job_time = 30ms;
  mood is = mood::fine;
  std::size_t jobs = 0;
  std::size_t jobs_after_retiring = 0;
  bool has_retired = false;
  bool has_exited = false;
  std::deque<caf::typed_response_promise<std::string>> queue{};
  worker_actor handle{};
};

/// It does one job at a time, replies later, and updates its meta for each job.
worker_actor::behavior_type worker(worker_actor::pointer self, const tracker& lobby, desk* at) {
  const own_presence me{self, lobby};
  const auto announce = [=] {
    me.set(service<job_actor>{"pool"}.topic_for(self), at->key,
           {{"jobs", static_cast<std::int64_t>(at->queue.size())}});
  };
  const auto begin_job = [=] {
    if (at->is != mood::hung)
      compat::delayed_send(self, worker_actor{self}, at->job_time, caf::tick_atom_v);
  };
  announce();
  self->attach_functor([at] { at->has_exited = true; });
  return {[=](std::uint64_t /*job*/) -> caf::result<std::string> {
            ++at->jobs;
            if (at->has_retired) ++at->jobs_after_retiring;
            if (at->is == mood::failing) return caf::make_error(caf::sec::runtime_error);
            if (at->job_time == 0ms && at->is == mood::fine) return at->key;
            const auto promise = at->queue.emplace_back(self->make_response_promise<std::string>());
            if (at->queue.size() == 1) begin_job();
            if (at->queue.size() < 100) announce();
            return promise;
          },
          [=](caf::tick_atom) {
            at->queue.front().deliver(at->key);
            at->queue.pop_front();
            if (!at->queue.empty()) begin_job();
            announce();
          },
          [=](caf::close_atom) { me.retire([at] { at->has_retired = true; }); }};
}

struct fleet {
  explicit fleet(std::uint64_t seed = 1, millis start_time = 6s)
      : net{seed, 3, [](caf::actor_system& system, const cluster_options& options) {
              system.spawn<tracker_impl>(tracker_options{.name = "fleet", .pool_size = 2},
                                         system.spawn<node_impl>(options));
            }} {
    net.advance(start_time);
  }
  ~fleet() { // NOLINT(bugprone-exception-escape): only std::bad_alloc
    for (auto& one : desks) dismiss(one);
  }
  fleet(const fleet&) = delete;
  fleet& operator=(const fleet&) = delete;

  tracker on(const std::string& node) { return find_tracker(net.system(node), "fleet").value(); }
  desk& hire(const std::string& node, desk wanted) {
    auto& at = desks.emplace_back(std::move(wanted));
    at.handle = net.system(node).spawn(worker, on(node), &at);
    net.advance(50ms);
    return at;
  }
  static void dismiss(desk& one) {
    one.handle = nullptr;
    one.queue.clear();
  }

  /// Adds the worker's key, or the error, to `results`.
  void submit(const std::string& node, const job_actor& to, millis timeout = 5s) {
    net.system(node).spawn([=, this](caf::event_based_actor* self) {
      send_request(self, to, std::uint64_t{0}, timeout)
          .then([this](const std::string& key) { results.push_back(key); },
                [this](const caf::error& why) { results.push_back("error: " + render(why)); });
    });
  }
  std::string ask(const std::string& node, const job_actor& to, millis timeout = 5s) {
    results.clear();
    submit(node, to, timeout);
    REQUIRE(net.run_until([this] { return !results.empty(); }, timeout + 1s));
    return results.back();
  }
  auto failures() const {
    return std::ranges::count_if(results, [](const auto& x) { return x.starts_with("error"); });
  }
  /// Spawns an actor that adds each string that it gets to `results`.
  caf::actor client(const std::function<void(caf::event_based_actor*)>& start) {
    auto actor =
        net.system("a").spawn([this, start](caf::event_based_actor* self) -> caf::behavior {
          start(self);
          return {[this](const std::string& reply) { results.push_back(reply); }};
        });
    net.system("a").registry().put(actor.id(), actor);
    net.advance(1s);
    return actor;
  }
  /// Adds the exit reason of that handle to `results`.
  void watch(const job_actor& handle) {
    client([&](caf::event_based_actor* self) {
      const compat::down_handler down = [this](const auto& /*who*/, const caf::error& why) {
        results.push_back("down: " + render(why));
      };
      compat::set_down_handler(self, down);
      compat::monitor(self, handle, down);
    });
  }

  const service<job_actor> workers{"pool"};
  notice_log notices;
  std::vector<std::string> results;
  std::deque<desk> desks;
  testing::cluster net;
};

bool has(const std::string& text, std::string_view part) {
  UNSCOPED_INFO(text);
  return text.contains(part);
}

// -- handles ----------------------------------------------------------------------------

TEST_CASE_METHOD(fleet, "service: a request gets the reply or the error of one worker") {
  const auto any = workers.any(on("a"));
  CHECK(has(ask("a", any), "not_delivered"));
  hire("b", {"w1"});
  auto& second = hire("c", {"w2"});
  CHECK(std::set{ask("a", any), ask("a", any)} == std::set<std::string>{"w1", "w2"});
  CHECK(ask("a", workers.by_key(on("a"), "w2")) == "w2");
  CHECK(has(ask("a", workers.by_key(on("a"), "")), "bad_key"));
  second.is = mood::failing;
  CHECK(has(ask("a", workers.by_key(on("a"), "w2")), "runtime_error"));
}

TEST_CASE_METHOD(fleet, "service: a long job needs only the caller's timeout, up to the limit") {
  hire("b", {"slow", 100s});
  CHECK(ask("a", workers.any(on("a")), 200s) == "slow");
  CHECK(has(ask("a", service<job_actor>{"pool", 10s}.any(on("a")), 200s), "raise the limit"));
}

TEST_CASE("service: each kind of handle waits for readiness") {
  fleet all{1, 0ms};
  all.desks.push_back({"w"});
  all.desks[0].handle = all.net.system("b").spawn(worker, all.on("b"), &all.desks[0]);
  const auto lobby = all.on("a");
  for (const auto& to :
       {all.workers.any(lobby), all.workers.by_key(lobby, "w"), all.workers.sticky(lobby, "ada")})
    all.submit("a", to, 20s);
  all.net.advance(20s);
  CHECK(all.results == std::vector<std::string>(3, "w"));
}

TEST_CASE_METHOD(fleet, "service: a handle follows its key to another node") {
  const auto device = workers.by_key(on("a"), "w");
  auto& first = hire("b", {"w"});
  CHECK(ask("a", device) == "w");
  compat::anon_send(first.handle, caf::close_atom_v);
  const auto& second = hire("c", {"w"});
  CHECK(ask("a", device) == "w");
  CHECK(first.jobs == 1);
  CHECK(second.jobs == 1);
}

TEST_CASE_METHOD(fleet, "service: a plain message reaches one worker, and its loss is logged") {
  const auto any = workers.any(on("a"));
  const auto sender = client([&](auto* self) { compat::send(self, any, std::uint64_t{0}); });
  CHECK(notices.count("message_lost", "service pool") == 1);
  compat::anon_send(sender, std::string{"alive"});
  const auto& one = hire("b", {"w"});
  client([&](auto* self) { compat::send(self, any, std::uint64_t{0}); });
  compat::anon_send(any, std::uint64_t{0});
  net.advance(1s);
  CHECK(one.jobs == 2);
  CHECK(results == std::vector<std::string>{"alive", "w"});
}

TEST_CASE_METHOD(fleet, "service: an actor can delegate to a handle") {
  hire("b", {"w"});
  const auto any = workers.any(on("a"));
  const auto front = net.system("a").spawn([any](job_actor::pointer self) {
    return job_actor::behavior_type{
        [self, any](std::uint64_t job) { return compat::delegate(self, any, job); }};
  });
  CHECK(ask("a", front) == "w");
}

TEST_CASE_METHOD(fleet, "service: an exit message or a link ends the handle, and no worker") {
  const auto& one = hire("a", {"w"});
  const auto any = workers.any(on("a"));
  watch(any);
  if (GENERATE(false, true))
    caf::anon_send_exit(any, caf::exit_reason::user_shutdown);
  else
    client([&](caf::event_based_actor* self) {
      self->link_to(any);
      self->quit(caf::exit_reason::user_shutdown);
    });
  net.advance(1s);
  CHECK(has(results.at(0), "down"));
  CHECK(has(ask("a", any), "make a new one"));
  CHECK_FALSE(one.has_exited);
  CHECK(ask("a", workers.any(on("a"))) == "w");
}

TEST_CASE_METHOD(fleet, "service: a handle ends with its tracker") {
  const auto lobby = on("a");
  const tracker_actor plain = lobby.as_actor();
  const auto any = workers.any(lobby);
  watch(any);
  REQUIRE(lobby.stop());
  net.advance(1s);
  CHECK(has(results.at(0), "shutting_down"));
  CHECK(has(ask("a", any), "shutting_down"));
  CHECK(has(ask("a", workers.any(lobby)), "shutting_down"));
  CHECK(has(ask("a", workers.any(plain)), "shutting_down"));
  watch(workers.any(plain));
  CHECK(has(results.at(1), "down: shutting_down"));
  compat::anon_send(workers.any(plain), std::uint64_t{0});
  CHECK_FALSE(workers.any(tracker{}));
  net.advance(0ms);
  CHECK(notices.count("handle of a service is null") == 1);
  CHECK(notices.count("message_lost", "has stopped") == 1);
}

TEST_CASE_METHOD(fleet, "send_request: a tracker that has no actor rejects the request") {
  const auto stopped = on("a");
  REQUIRE(stopped.stop());
  net.advance(1s);
  for (const auto& to : {stopped, tracker{}})
    client([&](auto* self) {
      send_request(self, to, count_msg{"pool"})
          .then([](const count_reply& /*reply*/) {},
                [this](const caf::error& why) { results.push_back(to_string(code_of(why))); });
    });
  CHECK(results == std::vector<std::string>{"shutting_down", "no_such_tracker"});
}

// -- load -------------------------------------------------------------------------------

TEST_CASE("service: any avoids workers and nodes that are slow, hang or fail") {
  const std::string fault =
      GENERATE("hung node", "hung worker", "slow worker", "slow node", "failing worker");
  CAPTURE(fault);
  fleet all;
  for (const std::string node : {"c", "b", "a"})
    for (const auto* number : {"1", "2"}) all.hire(node, {node + number});
  if (fault == "hung node") all.net.pause("c");
  if (fault == "hung worker") all.desks[0].is = mood::hung;
  if (fault == "failing worker") all.desks[0].is = mood::failing;
  if (fault.starts_with("slow")) all.desks[0].job_time = 300ms;
  if (fault == "slow node") all.desks[1].job_time = 300ms;
  const auto any = all.workers.any(all.on("a"));
  for (int i = 0; i < 1000; ++i) {
    all.submit("a", any);
    all.net.advance(10ms);
  }
  all.net.advance(7s);
  CHECK(all.results.size() == 1000);
  CHECK(all.failures() <= (fault == "failing worker" ? 20 : 5)); // In turns, over 100 fail.
}

TEST_CASE_METHOD(fleet, "service: a hung node does not get a job for each of its workers") {
  for (const std::string node : {"a", "b", "c"})
    for (int i = 0; i < 30; ++i) hire(node, {node + std::to_string(i)});
  net.pause("c");
  for (int i = 0; i < 200; ++i) {
    submit("a", workers.any(on("a")));
    net.advance(10ms);
  }
  net.advance(7s);
  CHECK(failures() < 10);
}

TEST_CASE_METHOD(fleet, "service: a worker that has recovered gets its share again") {
  auto& first = hire("b", {"w1", 30ms, mood::failing});
  hire("b", {"w2"});
  hire("c", {"w3"});
  const auto jobs_of_first = [&] {
    first.jobs = 0;
    for (int i = 0; i < 600; ++i) {
      submit("a", workers.any(on("a")));
      net.advance(20ms);
    }
    return first.jobs;
  };
  CHECK(jobs_of_first() < 40);
  first.is = mood::fine;
  CHECK(jobs_of_first() > 150);
}

TEST_CASE_METHOD(fleet, "service: the errors of a burst do not overload the others later") {
  hire("b", {"w1", 15ms});
  auto& second = hire("c", {"w2", 15ms, mood::failing});
  const auto any = workers.any(on("a"));
  for (int i = 0; i < 2000; ++i) submit("a", any, 1min);
  REQUIRE(net.run_until([&] { return second.jobs > 500; }));
  second.is = mood::fine;
  net.advance(GENERATE(13s, 30s)); // The first worker still has jobs, or has none.
  for (int i = 0; i < 1500; ++i) {
    if (i == 500) results.clear();
    submit("a", any, 3s);
    net.advance(10ms);
  }
  CHECK(results.size() > 900);
  CHECK(failures() == 0);
}

TEST_CASE_METHOD(fleet, "service: sticky keeps an ID at its worker when their link is full") {
  using upload_actor = compat::typed_actor<caf::result<void>(std::string)>;
  std::map<std::string, int> uploads;
  std::vector<upload_actor> all;
  for (const std::string node : {"a", "b", "c"})
    all.push_back(net.system(node).spawn([&, node](upload_actor::pointer self) {
      own_presence{self, on(node)}.set("pool", node);
      return upload_actor::behavior_type{[&, node](const std::string&) { ++uploads[node]; }};
    }));
  net.advance(1s);
  const auto to = service<upload_actor>{"pool"}.sticky(on("a"), "user-1");
  for (int i = 0; i < 100; ++i) compat::anon_send(to, std::string(500'000, 'x'));
  net.advance(5s);
  CHECK(uploads["b"] > 0);
  CHECK(uploads["b"] < 100); // The others were refused, and logged.
  CHECK(uploads.size() == 1);
  CHECK(notices.count("message_lost", "max_dispatch_backlog") != 0);
}

#ifdef __GLIBC__
TEST_CASE_METHOD(fleet, "service: the caller's node keeps only so much of the unanswered jobs") {
  using upload_actor = compat::typed_actor<caf::result<void>(std::string)>;
  std::deque<caf::response_promise> unanswered;
  const auto hung = net.system("a").spawn([&](caf::event_based_actor* self) {
    own_presence{self, on("a")}.set("pool", "hung");
    return caf::behavior{[&, self](const std::string&) {
      return unanswered.emplace_back(self->make_response_promise());
    }};
  });
  net.advance(1s);
  const auto to = caf::actor_cast<caf::actor>(service<upload_actor>{"pool"}.any(on("a")));
  const auto heap_after_uploads = [&] {
    for (int i = 0; i < 140; ++i) {
      compat::anon_send(to, std::string(1'000'000, 'x'));
      net.advance(0ms);
    }
    return ::mallinfo2().uordblks + ::mallinfo2().hblkhd;
  };
  const auto at_limit = heap_after_uploads();
  CHECK(heap_after_uploads() < at_limit + 10'000'000);
  CHECK(unanswered.size() == 280);
  unanswered.clear();
}
#endif

TEST_CASE_METHOD(fleet, "service: a hung actor leaves room for the others, and keeps its IDs") {
  const auto& hung = hire("a", {"b", 0ms, mood::hung});
  hire("a", {"a", 0ms});
  const auto to_hung = workers.by_key(on("a"), "b");
  for (std::size_t i = 1; i <= cluster::asks::max_open / 4; ++i) {
    compat::anon_send(to_hung, std::uint64_t{0});
    if (i % 1024 == 0) net.advance(0ms);
  }
  CHECK(has(ask("a", to_hung), "not_delivered"));
  CHECK(has(ask("a", workers.sticky(on("a"), "user-1")), "not_delivered"));
  CHECK(hung.jobs == cluster::asks::max_open / 4);
  CHECK(ask("a", workers.by_key(on("a"), "a")) == "a");
  for (int i = 0; i < 4; ++i) CHECK(ask("a", workers.any(on("a"))) == "a");
}

// -- sticky -----------------------------------------------------------------------------

TEST_CASE("service: all nodes give an ID the same worker, and only needed IDs move") {
  fleet all{GENERATE(1U, 2U)};
  const auto owners = [&](const std::string& node) {
    all.net.advance(1s);
    std::string keys;
    for (int i = 0; i < 40; ++i)
      keys += all.ask(node, all.workers.sticky(all.on(node), "user-" + std::to_string(i)));
    return keys;
  };
  const auto moved_only = [](const std::string& before, const std::string& after, char key) {
    for (std::size_t i = 0; i < before.size(); ++i)
      if (before[i] != after[i] && before[i] != key && after[i] != key) return false;
    return true;
  };
  for (const auto* names : {"aa", "bb", "cc", "ad"}) all.hire({names[0]}, {{names[1]}, 0ms});
  const auto of_four = owners("a");
  all.hire("b", {"e", 0ms});
  const std::string of_five = "abeebcadcdedddaedccbaceaaaaedacaebdabbae"; // in every release
  for (const auto* node : {"a", "b", "c"}) CHECK(owners(node) == of_five);
  CHECK(moved_only(of_four, of_five, 'e'));
  compat::anon_send(all.desks[0].handle, caf::close_atom_v);
  const auto without_a = owners("c");
  CHECK(!without_a.contains('a'));
  CHECK(moved_only(of_five, without_a, 'a'));
}

// -- retiring ---------------------------------------------------------------------------

TEST_CASE("retire: a node that stops at the callback loses no job") {
  const auto seed = GENERATE(range(1U, 13U));
  CAPTURE(seed);
  fleet all{seed};
  all.hire("a", {"stays", 5ms});
  auto& leaver = all.hire("b", {"leaves", seed % 4 < 2 ? 25ms : 0ms});
  if (seed > 6) all.net.delay("a", "b", 30ms);
  all.net.jitter(seed % 2 != 0 ? 100ms : 0ms);
  for (int i = 0; i < 150; ++i) {
    for (const auto* node : {"a", "c"})
      all.submit(node,
                 i % 2 != 0 ? all.workers.any(all.on(node))
                            : all.workers.sticky(all.on(node), std::to_string(i)),
                 20s);
    if (i == 30) compat::anon_send(leaver.handle, caf::close_atom_v);
    if (!all.net.run_until([&] { return leaver.handle && leaver.has_retired; }, 10ms)) continue;
    CHECK(leaver.queue.empty());
    fleet::dismiss(leaver);
    all.net.stop("b");
  }
  all.net.advance(30s);
  CHECK(leaver.has_retired);
  CHECK(leaver.jobs != 0);
  CHECK(leaver.jobs_after_retiring == 0);
  CHECK(all.results.size() == 300);
  CHECK(all.failures() == 0);
}

TEST_CASE("retire: it survives the restart of a shard at any step") {
  const millis delay{GENERATE(0, 20, 250, 330, 420)};
  const auto shard = GENERATE(0U, 1U);
  CAPTURE(delay.count(), shard);
  fleet all;
  auto& leaver = all.hire("b", {"w", 300ms});
  all.net.delay("a", "b", 100ms);
  all.submit("b", all.workers.any(all.on("b")));
  all.net.advance(1ms);
  compat::anon_send(leaver.handle, caf::close_atom_v);
  if (delay != 0ms) all.net.advance(delay);
  caf::anon_send_exit(all.on("b").shard(shard), caf::exit_reason::kill);
  const auto killed_at = all.net.now();
  REQUIRE(all.net.run_until([&] { return leaver.has_retired; }, 5s));
  CHECK(all.on("a").count("pool") == 0);
  CHECK(all.net.now() - killed_at >= 200ms); // It has synced again.
  all.net.advance(5s);
  CHECK(all.on("b").count("pool") == 0);
}

TEST_CASE_METHOD(fleet, "retire: it ends during a drain, and beside a hung peer or worker") {
  auto& leaver = hire("b", {"w"});
  const auto& other = hire("b", {"other", 30ms, mood::hung});
  submit("a", workers.by_key(on("a"), "other"));
  net.advance(100ms);
  REQUIRE(other.jobs == 1); // Its open job does not delay the leaver.
  SECTION("drain") { REQUIRE(on("b").drain(30s)); }
  SECTION("hung peer") { net.pause("c"); }
  compat::anon_send(leaver.handle, caf::close_atom_v);
  CHECK(net.run_until([&] { return leaver.has_retired; }, 4s));
  CHECK(on("a").get_by_key("pool", "w").empty());
}

} // namespace
} // namespace virtual_typed_services
