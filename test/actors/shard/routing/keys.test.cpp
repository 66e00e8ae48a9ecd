// Claims, requests to a key, and dispatches to a part of a topic. test/system/keys has whole
// processes.
#include "test/actors/virtual_nodes.hpp"

#include <caf/io/middleman.hpp>
#include <caf/io/network/multiplexer.hpp>

using namespace fixture;

namespace {

/// Notes each text that it gets, and replies as the text says.
caf::behavior device_session(caf::event_based_actor* self, const std::string& name,
                             const std::shared_ptr<notes>& log) {
  const auto unanswered = std::make_shared<std::vector<caf::response_promise>>();
  return {[=](const std::string& text) -> caf::result<std::string> {
            log->add(name + " " + text);
            if (text == "fail") return caf::make_error(caf::sec::invalid_argument);
            if (text == "pass on") return rollcall::make_error(errc::not_delivered);
            if (text == "large") return std::string(2'000'000, 'x');
            if (text == "reply to all")
              for (auto& one : std::exchange(*unanswered, {})) one.deliver(std::string(500, 'x'));
            if (text != "hang") return name;
            unanswered->push_back(self->make_response_promise());
            return caf::delegated<std::string>{};
          },
          [](caf::ok_atom) {},
          [=](const rollcall::replaced_msg& x) {
            log->add(name + " lost " + x.topic + "/" + x.key + " to " + to_string(x.winner));
          }};
}

caf::message text_message(std::string text) { return caf::make_message(std::move(text)); }

/// What a test does with a node, on real or on virtual time.
struct hub_handle {
  virtual ~hub_handle() = default;
  virtual caf::actor spawn(const std::string& name) = 0;
  virtual bool wait_until(const std::function<bool()>& condition) const = 0;

  caf::actor add(const std::string& name, const std::string& key, bool is_claim = true) {
    auto session = spawn(name);
    REQUIRE((is_claim ? hub.claim(session, "t", key) : hub.track(session, "t", key)));
    REQUIRE(hub.sync(patience));
    return session;
  }
  std::string ask(const std::string& key, const std::string& text = "hello") const {
    const auto reply = hub.ask<std::string>("t", key, text_message(text));
    return reply ? *reply : to_string(code(reply));
  }
  bool hears(const std::string& line) const {
    return wait_until([&] { return log->count(line) == 1; });
  }
  void restart_shard() const {
    const auto old = hub.shard(0);
    caf::anon_send_exit(old, caf::exit_reason::kill);
    REQUIRE(wait_until([&] { return hub.shard(0) && hub.shard(0) != old; }));
  }

  std::shared_ptr<notes> log = std::make_shared<notes>();
  rollcall::cluster_node node;
  rollcall::tracker hub;
};

struct hub_node final : hub_handle {
  explicit hub_node(const std::string& name, const hub_node* seed = nullptr,
                    const rollcall::limits& limits = {}) {
    rollcall::cluster_options settings{.node_name = name};
    settings.timeouts.silence = patience;
    if (seed != nullptr) settings.seeds = {seed->node.listen()};
    if (seed != nullptr) log = seed->log;
    node = *rollcall::start_cluster(system.get(), settings);
    hub = system.started({.name = "hub", .limits = limits}, blocks_on_info(resume), node);
    REQUIRE(rollcall::wait_until_ready(hub, node, patience));
  }
  ~hub_node() override { static_cast<void>(node.stop()); }

  caf::actor spawn(const std::string& name) override {
    auto session = system.get().spawn(device_session, name, log);
    system.adopt(session);
    return session;
  }
  bool wait_until(const std::function<bool()>& condition) const override {
    return eventually(condition);
  }

  test_system system;
  std::promise<void> resume;
};

struct virtual_hub final : hub_handle {
  virtual_hub(virtual_nodes& its_net, const std::string& name) : net(its_net) {
    auto settings = *rollcall::read_cluster_options(net.system(name).config());
    settings.limits.max_remote_actors = 16;
    node = *rollcall::start_cluster(net.system(name), settings);
    hub = *rollcall::start_tracker(net.system(name), {}, {.name = "hub"}, node);
    net.advance(2s);
  }
  caf::actor spawn(const std::string& name) override {
    return sessions.emplace_back(net.system(node.name()).spawn(device_session, name, log));
  }
  bool wait_until(const std::function<bool()>& condition) const override {
    return net.run_until(condition);
  }

  virtual_nodes& net;
  std::vector<caf::actor> sessions;
};

struct virtual_hubs : virtual_nodes {
  virtual_hubs() { b.log = a.log; }
  void kill(const caf::actor& session) {
    caf::anon_send_exit(session, caf::exit_reason::kill);
    advance(100ms);
  }

  virtual_hub a{*this, "a"};
  virtual_hub b{*this, "b"};
};

struct two_hubs {
  hub_node a{"a"};
  hub_node b{"b", &a};
};

/// Returns once the session "s" has received all of them.
auto hanging_asks(hub_node& caller, unsigned count) {
  std::vector<std::future<rollcall::expected<rollcall::ask_reply>>> replies;
  std::generate_n(std::back_inserter(replies), count, [&] {
    return caller.hub.async(rollcall::ask_msg{"t", "k", text_message("hang"), 3'600'000});
  });
  REQUIRE(eventually([&] { return caller.log->count("s hang") == count; }));
  return replies;
}

} // namespace

TEST_CASE("claims and asks work with many shards and without a node", "[keys]") {
  const auto log = std::make_shared<notes>();
  test_system system;
  const auto hub = system.started({.name = "hub", .pool_size = 64});
  for (const std::string name : {"old", "new"}) {
    const auto session = system.get().spawn(device_session, name, log);
    system.adopt(session);
    for (const auto* topic : {"t", "u", "v"}) {
      REQUIRE(hub.claim(session, topic, "k"));
      CHECK(hub.count(topic) == 1);
      const auto reply = hub.ask<std::string>(topic, "k", text_message("hello"));
      CHECK((reply && *reply == name));
    }
  }
}

TEST_CASE("claims of one key in one batch give a subscriber consistent diffs", "[keys]") {
  notes diffs;
  hub_node a{"a"};
  const auto feed = a.hub.subscribe(
      rollcall::on_topic("t"),
      {.diff = [&](std::uint32_t, const rollcall::diff& changes) { diffs.add(brief(changes)); }});
  REQUIRE(feed);
  rollcall::compat::anon_send(a.hub.shard(0), rollcall::info_msg{});
  for (const auto* name : {"one", "two", "three"})
    rollcall::compat::anon_send(a.hub.shard(0),
                                rollcall::claim_msg{a.spawn(name).address(), "t", "k"});
  a.resume.set_value();
  CHECK(eventually([&] { return a.log->get().size() == 2 && diffs.get().size() == 2; }));
  CHECK(diffs.get() == std::vector<std::string>{"+k", "-k +k"});
  CHECK(a.ask("k") == "three");
}

TEST_CASE_METHOD(two_hubs, "asks and all kinds of dispatches keep their order", "[keys]") {
  b.add("s", "k");
  const auto sender = a.add("sender", "other");
  const auto to = a.hub.as_actor();
  std::vector<std::string> sent;
  const auto next = [&] {
    return text_message(sent.emplace_back("s " + std::to_string(sent.size())).substr(2));
  };
  for (int i = 0; i < 100; ++i) {
    rollcall::compat::anon_send(to, rollcall::ask_msg{"t", "k", next()});
    rollcall::compat::anon_send(to, rollcall::dispatch_key_msg{"t", "k", next()});
    rollcall::compat::anon_send(to, rollcall::dispatch_except_msg{sender.address(), "t", next()});
  }
  REQUIRE(a.hears(sent.back()));
  CHECK(a.log->get() == sent);
}

TEST_CASE_METHOD(two_hubs, "a session that claims late loses to a newer one", "[keys]") {
  auto& home = GENERATE(true, false) ? a : b;
  const auto now = caf::make_timestamp();
  const auto claim = [&](const char* name, caf::timestamp since) {
    const rollcall::claim_since_msg request{a.spawn(name).address(), "t", "k", since};
    return ask<rollcall::track_reply>(a.system.get(), a.hub.as_actor(), request);
  };
  const auto winner = home.add("new", "k");
  CHECK(claim("old", now - 1min)->ref == rollcall::ref{});
  CHECK(a.hears("old lost t/k to " + home.node.name() + "#" + std::to_string(winner.id())));
  CHECK(a.hub.stats()->monitored + b.hub.stats()->monitored == 1);
  for (const auto since : {caf::timestamp{}, caf::timestamp::min(), now + 25h})
    CHECK(code(claim("wrong", since)) == errc::bad_option);
  CHECK(a.ask("k") == "new");
  REQUIRE(claim("newest", now + 1h));
  CHECK(a.ask("k") == "newest");
  a.add("plain claim", "k");
  CHECK(a.ask("k") == "plain claim");
}

TEST_CASE("a reply waits for its link, or its caller is told", "[keys]") {
  const auto requests = GENERATE(10U, 100U); // The link takes 4 replies, and the queue 12.
  hub_node a{"a"};
  hub_node b{"b", &a, {.max_dispatch_backlog = 2048}};
  const auto session = b.add("s", "k");
  auto replies = hanging_asks(a, requests);
  // The replies wait for the shard, and so reach the link together.
  rollcall::compat::anon_send(b.hub.shard(0), rollcall::info_msg{});
  CHECK(ask<std::string>(b.system.get(), session, std::string{"reply to all"}));
  b.resume.set_value();
  int answered = 0;
  for (auto& future : replies) {
    REQUIRE(future.wait_for(patience) == std::future_status::ready);
    if (const auto reply = future.get())
      ++answered;
    else
      CHECK(rollcall::render(reply.error()).contains("max_dispatch_backlog"));
  }
  CHECK(answered >= 10);
  CHECK(answered < 100);
}

TEST_CASE_METHOD(two_hubs, "an ask is dropped if its timeout passes in a stalled shard", "[keys]") {
  a.add("s", "k");
  auto& stalled = GENERATE(true, false) ? a : b;
  auto& caller = GENERATE(true, false) ? stalled : b;
  rollcall::compat::anon_send(stalled.hub.shard(0), rollcall::info_msg{});
  REQUIRE(eventually([&] { return !stalled.hub.with_timeout(20ms).stats(); }));
  const rollcall::ask_msg late{"t", "k", text_message("late"), 200};
  const bool is_call = GENERATE(true, false);
  if (is_call)
    static_cast<void>(caller.hub.async(late, [](const auto& /*reply*/) {}));
  else
    rollcall::compat::anon_send(caller.hub.as_actor(), late);
  std::this_thread::sleep_for(&caller == &stalled ? 300ms : 3000ms); // Its time must pass.
  stalled.resume.set_value();
  CHECK(caller.ask("k") == "s");
  CHECK(a.log->get() == std::vector<std::string>{"s hello"});
}

TEST_CASE("a node that stops sends its queued replies first", "[keys]") {
  constexpr unsigned requests = 10;
  hub_node a{"a"};
  hub_node b{"b", &a, {.max_dispatch_backlog = 2048}};
  const auto session = b.add("s", "k");
  auto replies = hanging_asks(a, requests);
  // While its network thread is held, `a` acknowledges nothing.
  std::promise<void> resume;
  a.system.get().middleman().backend().post([held = resume.get_future().share()] { held.wait(); });
  CHECK(ask<std::string>(b.system.get(), session, std::string{"reply to all"}));
  CHECK(b.hub.stats());
  const auto start = std::chrono::steady_clock::now();
  const auto stopped = std::async(std::launch::async, [&] { static_cast<void>(b.node.stop()); });
  stopped.wait_for(200ms);
  resume.set_value();
  for (auto& future : replies) {
    REQUIRE(future.wait_for(patience) == std::future_status::ready);
    // A busy machine can use up the time for which a stop waits.
    CHECK((future.get() || std::chrono::steady_clock::now() - start >= 2s));
  }
}

TEST_CASE("the first blocking ask of a scheduled actor is logged, and succeeds", "[keys]") {
  notes warned;
  const notice_kinds resets_the_sink;
  rollcall::send_notices_to([&](const rollcall::notice& x) {
    if (x.text.contains("ask_msg")) warned.add(x.node);
  });
  hub_node a{"a"};
  hub_node b{"b", &a};
  a.add("s", "k");
  CHECK(a.ask("k") == "s");
  a.system.get().spawn<caf::detached>([&] { a.log->add("detached " + a.ask("k")); });
  REQUIRE(a.hears("detached s"));
  b.system.get().spawn([&] { a.log->add("scheduled " + b.ask("k")); });
  REQUIRE(a.hears("scheduled s"));
  CHECK(eventually([&] { return warned.get() == std::vector<std::string>{"b"}; }));
}

// -- on virtual time ------------------------------------------------------------------

TEST_CASE_METHOD(virtual_hubs, "a claim replaces the earlier claim, and no plain presence",
                 "[keys]") {
  auto& second = GENERATE(true, false) ? a : b;
  a.add("plain", "k", false);
  const auto old = a.add("old", "k");
  CHECK(code(a.hub.claim(old, "t", "k")) == errc::already_tracked);
  REQUIRE(a.hub.update(old, "t", "k", {{"n", 1}}));
  a.restart_shard();
  CHECK(a.ask("k") == "old");
  const auto winner = second.add("new", "k");
  CHECK(a.hears("old lost t/k to " + second.node.name() + "#" + std::to_string(winner.id())));
  CHECK(a.hub.count("t") == 2);
  CHECK(a.hub.stats()->monitored + b.hub.stats()->monitored == 2);
  CHECK(a.ask("k") == "new");
  CHECK(b.ask("k") == "new");
  CHECK(ask<std::string>("a", old, std::string{"still there?"}));
  REQUIRE(second.hub.untrack(winner));
  CHECK(second.ask("k") == "plain");
}

TEST_CASE_METHOD(virtual_hubs, "the error of an ask says whether a retry is safe", "[keys]") {
  auto& owner = GENERATE(true, false) ? a : b;
  REQUIRE(owner.hub.track_lease("t", "lease", {}, 1h));
  const auto session = owner.add("s", "k");
  CHECK(a.hub.ask<void>("t", "k", caf::make_message(caf::ok_atom_v)));
  CHECK(a.ask("absent") == "not_delivered");
  CHECK(a.ask("lease") == "not_delivered");
  CHECK(a.ask("") == "bad_key");
  CHECK(a.ask("k", std::string(2'000'000, 'x')) == "too_large");
  CHECK(code(a.hub.ask<void>("t", "k", caf::make_message(a.spawn("x")))) == errc::cannot_travel);
  CHECK(a.log->get().empty());

  CHECK(a.ask("k", "pass on") == "outcome_unknown");
  CHECK(a.ask("k", "large") == "outcome_unknown");
  CHECK(a.hub.ask<void>("t", "k", text_message("fail")).error() == caf::sec::invalid_argument);
  CHECK(a.hub.ask<int>("t", "k", text_message("hi")).error() == caf::sec::unexpected_response);
  CHECK(code(a.hub.async(rollcall::ask_msg{"t", "k", text_message("hang"), 20}).get())
        == errc::outcome_unknown);
  CHECK(code(a.hub.with_timeout(20ms).ask<void>("t", "k", text_message("hang")))
        == errc::outcome_unknown);

  REQUIRE(owner.hub.drain(10min)); // The presence outlives its actor.
  kill(session);
  CHECK(a.ask("k") == "not_delivered");
}

TEST_CASE_METHOD(virtual_hubs, "an open ask ends with its shard or its link", "[keys]") {
  b.add("s", "k");
  auto result = errc::none;
  REQUIRE(a.hub.async(rollcall::ask_msg{"t", "k", text_message("hang"), 3'600'000},
                      [&](const auto& reply) { result = code(reply); }));
  REQUIRE(a.hears("s hang"));
  SECTION("the caller's shard") { a.restart_shard(); }
  SECTION("the actor's shard") { b.restart_shard(); }
  SECTION("the link") { REQUIRE(b.node.stop()); }
  advance(100ms);
  CHECK(result == errc::outcome_unknown);
  CHECK(a.log->count("s hang") == 1);
}

TEST_CASE_METHOD(virtual_hubs, "a dispatch goes to one key, or to all but one actor", "[keys]") {
  const auto sender = a.add("a1", "ada", false);
  b.add("a2", "ada", false);
  a.add("b1", "bob", false);
  b.add("b2", "bob", false);
  CHECK(a.hub.dispatch_key("t", "ada", text_message("key"))->actors == 2);
  CHECK(a.hub.dispatch_key("t", "eve", text_message("key"))->actors == 0);
  CHECK(code(a.hub.dispatch_key("t", "", text_message("key"))) == errc::bad_key);
  CHECK(a.hub.dispatch_except(sender, "t", text_message("others"))->actors == 3);
  CHECK(code(a.hub.dispatch_except(caf::actor{}, "t", text_message("others"))) == errc::null_actor);
  REQUIRE(a.hub.dispatch("t", text_message("all")));
  for (const auto* line : {"a1 key", "a2 key", "a2 others", "b1 others", "b2 others", "a1 all",
                           "a2 all", "b1 all", "b2 all"})
    CHECK(a.hears(line));
  CHECK(a.log->get().size() == 9);
}

TEST_CASE_METHOD(virtual_hubs, "asks keep no actor alive, and need no remote actors", "[keys]") {
  std::vector<caf::actor> sessions;
  for (int i = 0; i < 40; ++i) {
    sessions.push_back(system("b").spawn(device_session, "s", b.log));
    REQUIRE(b.hub.claim(sessions.back(), "t", std::to_string(i)));
  }
  REQUIRE(b.hub.sync(patience));
  for (int i = 0; i < 40; ++i) CHECK(a.ask(std::to_string(i)) == "s");
  sessions.clear();
  CHECK(run_until([&] { return a.hub.count("t") == 0; }));
}

TEST_CASE_METHOD(virtual_hubs, "resolve fails with limit_reached at max_remote_actors", "[keys]") {
  for (int i = 0; i < 20; ++i) b.add("s", std::to_string(i));
  caf::error failure;
  for (const auto presence : a.hub.list("t"))
    if (const auto handle = a.hub.resolve(presence.who()); !handle) failure = handle.error();
  CHECK(code_of(failure) == errc::limit_reached);
  CHECK(rollcall::render(failure).contains("max_remote_actors"));
  CHECK(a.ask("9") == "s");
}

TEST_CASE_METHOD(virtual_hubs, "the error for a resolved actor's exit blames no address",
                 "[keys]") {
  const auto session = b.add("s", "k");
  const auto handle =
      caf::actor_cast<caf::actor>(*a.hub.resolve(a.hub.list("t").to_vector()[0].who));
  kill(session);
  const auto text = rollcall::render(ask<std::string>("a", handle, std::string{}).error());
  CHECK(text.contains("the actor has exited"));
  CHECK(!text.contains("address"));
}

TEST_CASE_METHOD(virtual_hubs, "a claim of an actor that has exited replaces nobody", "[keys]") {
  a.add("owner", "k");
  const auto late = a.spawn("late");
  kill(late);
  REQUIRE(a.hub.claim(late, "t", "k"));
  CHECK(a.ask("k") == "owner");
}

TEST_CASE_METHOD(virtual_hubs, "a drain changes neither the owner nor who can be asked", "[keys]") {
  a.add("owner", "k");
  a.add("first", "worker", false);
  const auto second = a.add("second", "worker", false);
  REQUIRE(a.hub.drain(10min));
  kill(second);
  b.add("plain", "k", false);
  for (const auto* node : {&a, &b}) {
    CHECK(node->ask("k") == "owner");
    CHECK(node->ask("worker") == "first");
  }
}
