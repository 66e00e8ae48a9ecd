// Which worker gets a job, in which order, and what a service cannot do to the others.
#include "cluster/gossip/asks.hpp"
#include "cluster/runtime/caf_actors.hpp"
#include "sim/random.hpp"
#include "test/actors/virtual_nodes.hpp"
#include "test/system/virtual/notice_log.hpp"

#include <deque>

namespace virtual_job_routing {
namespace {

using namespace fixture;
using namespace rollcall;

using job_actor = compat::typed_actor<caf::result<std::uint64_t>(std::uint64_t)>;
using self_ptr = caf::event_based_actor*;

enum class mood : std::uint8_t { works, fails, hangs, crashes };

struct desk {
  std::string node;
  std::string key;
  mood is = mood::works;
  bool claims = false;
  std::string topic = "pool";
  std::size_t jobs = 0;
  millis busy_until{0};
  bool has_retired = false;
  caf::actor_id actor = 0; ///< A handle must not outlive its node.
};

struct job {
  millis length;
  millis sent;
  millis began{0};
  millis ended{0};
  const desk* at = nullptr;
  std::optional<caf::error> result{};
  millis result_at{0};

  bool has_succeeded() const { return result && !*result; }
  errc code() const { return code_of(result.value()); }
};

/// The nodes "a" to "d". A worker does one job at a time.
struct office {
  static constexpr caf::actor_id node_number = caf::actor_id{1} << 40; ///< In CAF's registry.

  explicit office(std::uint64_t seed = 1)
      : net{seed, 4, [](caf::actor_system& system, const cluster_options& options) {
              const auto node = system.spawn<node_impl>(options);
              system.registry().put(node_number, node);
              system.spawn<tracker_impl>(tracker_options{.name = "office"}, node);
            }} {
    net.advance(6s);
  }

  tracker on(const std::string& node) { return find_tracker(net.system(node), "office").value(); }
  caf::actor_id spawn(const std::string& node, std::function<caf::behavior(self_ptr)> make) {
    const auto actor = net.system(node).spawn([make](self_ptr self) { return make(self); });
    net.system(node).registry().put(actor.id(), actor);
    return actor.id();
  }
  caf::actor handle_of(const std::string& node, caf::actor_id actor) {
    return net.system(node).registry().get<caf::actor>(actor);
  }

  caf::behavior work(self_ptr self, desk& me) {
    const own_presence listing{self, on(me.node)};
    me.claims ? listing.claim(me.topic, me.key) : listing.set(me.topic, me.key);
    const auto open = std::make_shared<std::deque<caf::response_promise>>();
    return {[=, this, &me](std::uint64_t number) -> caf::result<std::uint64_t> {
              auto& got = jobs.at(number);
              got.at = &me;
              ++me.jobs;
              if (me.is == mood::crashes) {
                self->quit();
                start(me);
              }
              if (me.is == mood::fails || me.is == mood::crashes)
                return caf::make_error(caf::sec::runtime_error);
              open->push_back(self->make_response_promise());
              if (me.is == mood::hangs) return caf::delegated<std::uint64_t>{};
              got.began = std::max(net.now(), me.busy_until);
              got.ended = me.busy_until = got.began + got.length;
              compat::delayed_send(self, caf::actor{self}, got.ended - net.now(), caf::tick_atom_v);
              return caf::delegated<std::uint64_t>{};
            },
            [open](caf::tick_atom) {
              open->front().deliver(std::uint64_t{0});
              open->pop_front();
            },
            [self, listing, &me](caf::close_atom) {
              listing.retire([self, &me] {
                me.has_retired = true;
                self->quit();
              });
            },
            [](const replaced_msg& /*news*/) {}};
  }
  void start(desk& me) {
    me.actor = spawn(me.node, [this, &me](self_ptr self) { return work(self, me); });
  }
  desk& hire(desk wanted, millis wait = 50ms) {
    start(desks.emplace_back(std::move(wanted)));
    net.advance(wait);
    return desks.back();
  }
  void retire(const desk& one) {
    compat::anon_send(handle_of(one.node, one.actor), caf::close_atom_v);
  }

  /// The job has reached the handle when this returns, so jobs are sent in their order.
  const job& submit(const job_actor& to, millis length = 20ms, const std::string& node = "a") {
    const std::uint64_t number = jobs.size();
    auto& sent = jobs.emplace_back(job{length, net.now()});
    const auto end = [this, &sent](const caf::error& why) {
      sent.result = why;
      sent.result_at = net.now();
    };
    bool has_left = false;
    net.system(node).spawn([&](self_ptr self) {
      send_request(self, to, number, caf::infinite).then([end](std::uint64_t) { end({}); }, end);
      has_left = true;
    });
    REQUIRE(net.run_until([&] { return has_left; }));
    return sent;
  }
  const job& finish(const job& one) {
    REQUIRE(net.run_until([&] { return one.result.has_value(); }));
    return one; // NOLINT(bugprone-return-const-ref-from-parameter): it is an element of `jobs`
  }
  auto failures() const { return std::ranges::count(jobs, false, &job::has_succeeded); }

  job_actor any() { return pool.any(on("a")); }
  job_actor sticky(const std::string& id) { return pool.sticky(on("a"), id); }
  job_actor by_key(const std::string& key) { return pool.by_key(on("a"), key); }

  const service<job_actor> pool{"pool", 10s};
  notice_log notices;
  std::deque<desk> desks;
  std::deque<job> jobs;
  testing::cluster net;
};

// -- any --------------------------------------------------------------------------------

TEST_CASE_METHOD(office, "any: a broken worker gets few jobs, even if they come one at a time") {
  hire({"b", "b", GENERATE(mood::fails, mood::hangs, mood::crashes)});
  hire({"c", "c"});
  hire({"d", "d"});
  for (int i = 0; i < 900; ++i) finish(submit(any(), 5ms));
  CHECK(failures() <= 15);
}

TEST_CASE_METHOD(office, "any: the neighbors of a hung worker keep their share") {
  for (const std::string node : {"b", "c"})
    for (int i = 0; i < 4; ++i) hire({node, node + std::to_string(i)});
  desks[0].is = mood::hangs;
  for (int i = 0; i < 200; ++i) submit(sticky(std::to_string(i)), 0ms);
  net.advance(1s);
  REQUIRE(desks[0].jobs > 10);
  std::vector<const job*> burst;
  while (burst.size() < 7) burst.push_back(&submit(any(), 1s));
  for (const auto* one : burst) CHECK(finish(*one).result_at - one->sent < 1100ms);
}

TEST_CASE_METHOD(office, "any: no job waits beside an idle worker") {
  for (const std::string node : {"b", "c"})
    for (int i = 0; i < 4; ++i) hire({node, node + std::to_string(i)});
  sim::random dice{1, "lengths"};
  for (int i = 0; i < 300; ++i) {
    REQUIRE(net.run_until([&] { return failures() < 8; })); // Open jobs have not succeeded yet.
    submit(any(), millis{10 + dice.below(1000)});
  }
  net.advance(2s);
  CHECK(std::ranges::count_if(jobs, [](const job& x) { return x.began - x.sent > 5ms; }) == 0);
}

TEST_CASE_METHOD(office, "service: equal keys on different nodes are different workers") {
  for (const auto* node : {"a", "b", "c"})
    for (const auto* key : {"w0", "w1"}) hire({node, key});
  for (int i = 0; i < 12; ++i) finish(submit(any()));
  for (const auto& one : desks) CHECK(one.jobs == 2);
  std::set<const desk*> with_ids;
  for (int i = 0; i < 40; ++i) {
    const auto* const owner = finish(submit(sticky(std::to_string(i)))).at;
    with_ids.insert(owner);
    for (const auto* node : {"b", "c"})
      CHECK(finish(submit(pool.sticky(on(node), std::to_string(i)), 0ms, node)).at == owner);
  }
  CHECK(with_ids.size() == 6);
  const auto all = on("a").ask_all<std::uint64_t>("pool", caf::make_message(std::uint64_t{0}));
  CHECK(all.value().size() == 2);
}

// -- the order --------------------------------------------------------------------------

TEST_CASE("sticky: in a deploy, no job of an ID fails, or begins before an earlier one has ended") {
  const std::string successor = GENERATE("new key", "other node", "same node", "claim");
  const auto seed = GENERATE(1U, 2U);
  CAPTURE(successor, seed);
  office all{seed};
  all.net.delay("a", "b", 15ms);
  all.net.delay("a", "c", 15ms);
  for (const auto* node : {"b", "c"}) all.hire({node, node, mood::works, successor == "claim"});
  if (seed == 2) all.net.jitter(50ms);
  constexpr std::size_t ids = 4;
  for (std::size_t i = 0; i < 240; ++i) {
    all.submit(all.sticky(std::to_string(i % ids)), 12ms);
    all.net.advance(10ms);
    if (i >= 160) continue;
    const auto& old = all.desks[i / 80];
    if (i % 80 == 20)
      all.hire({successor == "same node" || old.node == "c" ? old.node : "d",
                successor == "new key" ? old.key + "2" : old.key, mood::works, old.claims},
               0ms);
    if (i % 80 == 60) all.retire(old);
  }
  all.net.advance(10s);
  REQUIRE(all.failures() == 0);
  for (auto i = ids; i < all.jobs.size(); ++i) {
    CAPTURE(i);
    REQUIRE(all.jobs[i].began >= all.jobs[i - ids].ended);
    if (successor != "new key") REQUIRE(all.jobs[i].at->key == all.jobs[i - ids].at->key);
  }
}

TEST_CASE_METHOD(office, "sticky: the jobs of an ID do not wait for each other's replies") {
  hire({"b", "w"});
  net.delay("a", "b", 50ms);
  for (int i = 0; i < 100; ++i) submit(sticky("ada"), 1ms);
  net.advance(300ms);
  CHECK(failures() == 0);
}

TEST_CASE_METHOD(office, "sticky: an ID waits for a worker that hangs, but only up to a limit") {
  const auto& old = hire({"b", "old", mood::hangs});
  const auto& first = submit(sticky("ada"));
  net.advance(1s);
  retire(old);
  hire({"c", "new"});
  const auto& impatient = submit(service<job_actor>{"pool", 2s}.sticky(on("a"), "ada"));
  const auto& last = submit(sticky("ada"));
  CHECK(finish(submit(sticky("bob"))).has_succeeded());
  SECTION("until the limit of the open job") {
    CHECK(finish(impatient).code() == errc::not_delivered);
    CHECK(impatient.result_at - impatient.sent == 2s);
    CHECK(finish(last).has_succeeded());
    CHECK(first.code() == errc::outcome_unknown);
  }
  SECTION("until the tracker stops") {
    REQUIRE(on("a").stop());
    CHECK(finish(last).code() == errc::shutting_down);
  }
  CHECK(impatient.at == nullptr);
}

TEST_CASE("by_key: what an actor has refused goes to its successor, in order") {
  const bool claims = GENERATE(false, true);
  office all;
  all.net.delay("a", "b", 20ms);
  all.net.delay("a", "c", 20ms);
  all.hire({"b", "w", mood::works, claims}, 1s);
  for (int i = 0; i < 200; ++i) {
    all.submit(all.by_key("w"), 1ms);
    all.net.advance(5ms);
    if (i == 50) all.hire({"c", "w", mood::works, claims}, 0ms);
    if (i == 100 && !claims) all.retire(*all.jobs[80].at);
  }
  all.net.advance(1s);
  CHECK(all.failures() == 0);
  CHECK(all.jobs[claims ? 0 : 80].at != all.jobs.back().at);
  CHECK(std::ranges::is_sorted(all.jobs, {}, &job::began));
}

TEST_CASE_METHOD(office, "by_key: a new session does not wait for the replies of a hung one") {
  hire({"b", "device", mood::hangs, true});
  submit(by_key("device"));
  hire({"c", "device", mood::works, true});
  const auto& next = finish(submit(by_key("device")));
  CHECK(next.has_succeeded());
  CHECK(next.result_at - next.sent < 300ms);
}

// -- errors -----------------------------------------------------------------------------

TEST_CASE("service: a request waits 4.5 s for readiness, and a plain message waits longer") {
  office all;
  const auto& worker = all.hire({"b", "w"}, 1s);
  all.net.stop("a");
  all.net.pause("d");
  all.net.start("a");
  const service<job_actor> patient{"pool"};
  all.submit(patient.any(all.on("a")));
  all.submit(patient.sticky(all.on("a"), "ada"));
  all.jobs.push_back({0ms, 0ms});
  compat::anon_send(patient.any(all.on("a")), std::uint64_t{2});
  for (const auto i : {0U, 1U}) {
    CHECK(all.finish(all.jobs[i]).code() == errc::not_delivered);
    CHECK(all.jobs[i].result_at - all.jobs[i].sent == 4500ms);
  }
  all.net.resume("d");
  all.net.advance(30s);
  CHECK(worker.jobs == 1);
  CHECK(all.jobs[2].at == &worker);
}

TEST_CASE("service: what a graceful stop has not received fails with not_delivered") {
  const bool drains = GENERATE(false, true);
  office all;
  all.hire({"b", "w"});
  all.net.delay("a", "b", 20ms);
  if (drains) REQUIRE(all.on("b").drain(10s));
  for (int i = 0; i < 40; ++i) {
    all.submit(all.by_key("w"), 10ms);
    all.net.advance(5ms);
    if (i == 20) all.net.stop("b");
  }
  all.net.advance(1s);
  for (const auto& one : all.jobs)
    CHECK((one.code() == errc::not_delivered) == (one.at == nullptr));
  CHECK(std::ranges::count(all.jobs, errc::outcome_unknown, &job::code) != 0);
}

TEST_CASE_METHOD(office, "service: what a new tracker of that name has got is not not_delivered") {
  hire({"b", "w"});
  finish(submit(by_key("w")));
  net.delay("a", "b", 300ms);
  const auto& in_flight = submit(by_key("w"));
  const auto node = find_node(net.system("b").registry().get<node_actor>(node_number)).value();
  REQUIRE(on("b").stop());
  net.advance(10ms);
  REQUIRE(start_tracker(net.system("b"), {}, {.name = "office"}, node));
  const auto& successor = hire({"b", "w", mood::hangs}, 2s);
  net.crash("b");
  REQUIRE(in_flight.at == &successor);
  CHECK(finish(in_flight).code() == errc::outcome_unknown);
}

// -- harm to others ---------------------------------------------------------------------

TEST_CASE_METHOD(office, "service: a handle is freed after it has replied to another node") {
  hire({"b", "w"});
  std::vector<caf::actor_addr> handles;
  spawn("b", [&](self_ptr self) -> caf::behavior {
    own_presence{self, on("b")}.set("front", "f");
    return {[&, self](std::uint64_t number) {
      const auto to = pool.by_key(on("b"), number == 0 ? "w" : "nobody");
      handles.push_back(to.address());
      return compat::delegate(self, to, number);
    }};
  });
  net.advance(1s);
  const auto listed = on("a").list("front");
  const auto front = caf::actor_cast<job_actor>(on("a").resolve((*listed.begin()).who()).value());
  CHECK(finish(submit(front)).has_succeeded());
  CHECK(finish(submit(front)).code() == errc::not_delivered);
  for (const auto& one : handles) CHECK_FALSE(caf::actor_cast<caf::strong_actor_ptr>(one));
}

TEST_CASE_METHOD(office, "the sender of a job or a diff ignores exits, and logs other messages") {
  const bool follows = GENERATE(false, true);
  hire({"b", "w"});
  std::vector<errc> refusals;
  const auto use_sender = [&](self_ptr self) {
    const auto sender = caf::actor_cast<caf::actor>(self->current_sender());
    compat::send(self, sender, std::string{"half done"});
    compat::request(self, sender, 1s, stop_msg{})
        .then([] {}, [&](const caf::error& why) { refusals.push_back(code_of(why)); });
    self->spawn([sender](self_ptr helper) {
      helper->link_to(sender);
      helper->quit(caf::sec::runtime_error);
    });
    caf::anon_send_exit(sender, caf::exit_reason::kill);
  };
  spawn("b", [&](self_ptr self) -> caf::behavior {
    own_presence{self, on("b")}.set("careless", "w");
    if (follows) follow(self, on("b"), on_topic("careless"));
    return {[self, use_sender](std::uint64_t number) { return use_sender(self), number; },
            [self, use_sender](const diff_msg& /*diff*/) { use_sender(self); }};
  });
  submit(any(), 1s);
  net.advance(100ms);
  for (int i = 0; i < 4 && !follows; ++i)
    finish(submit(service<job_actor>{"careless"}.any(on("a"))));
  net.advance(2s);
  CHECK(failures() == 0);
  CHECK(notices.count("message_lost", "placeholder") != 0);
  CHECK(refusals.at(0) == errc::not_delivered);
}

TEST_CASE_METHOD(office, "service: a topic whose workers hang leaves room for others", "[large]") {
  for (int i = 0; i < 100; ++i) hire({"a", std::to_string(i), mood::hangs, false, "hung"}, 0ms);
  hire({"a", "w"});
  const auto hung = service<job_actor>{"hung"}.any(on("a"));
  CHECK(finish(submit(any())).has_succeeded());
  for (std::size_t i = 1; i <= cluster::asks::max_open / 2; ++i) {
    compat::anon_send(hung, std::uint64_t{0});
    if (i % 1024 == 0) net.advance(0ms);
  }
  // The text shows that no worker was tried.
  CHECK(text_of(*finish(submit(hung)).result).starts_with("the topic has room for"));
  for (const auto& to : {any(), by_key("w"), sticky("ada")})
    CHECK(finish(submit(to)).has_succeeded());
}

} // namespace
} // namespace virtual_job_routing
