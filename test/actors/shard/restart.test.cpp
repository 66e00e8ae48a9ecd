// A shard that crashes is restarted: it has a new incarnation and its old presences.
#include "actors/messages/call.hpp"
#include "test/actors/socket_nodes.hpp"

#include <algorithm>
#include <atomic>
#include <future>

using namespace fixture;
using rollcall::actors::call_msg;
using rollcall::actors::inner_shard;

namespace {

void crash(const rollcall::tracker& t, std::size_t shard) {
  rollcall::compat::anon_send(caf::actor_cast<inner_shard>(t.shard(shard)),
                              call_msg{[] { throw std::runtime_error("crash"); }});
}

void kill(const rollcall::tracker& t, std::size_t shard) {
  caf::anon_send_exit(t.shard(shard), caf::exit_reason::kill);
}

std::uint64_t restarts(const rollcall::tracker& t) {
  const auto x = t.stats();
  return x ? x->restarts : 0;
}

/// Waits until the shards of the tracker have been restarted `n` times in total.
bool back(const rollcall::tracker& t, std::uint64_t n) {
  return eventually([&] { return restarts(t) >= n; });
}

} // namespace

TEST_CASE("a restarted shard has its presences again, with the same refs and metas") {
  const bool by_exception = GENERATE(true, false);
  notes events;
  test_system system;
  auto t = system.started({.name = "lobby", .pool_size = 2});
  REQUIRE(t.observe(
      [&](const rollcall::tracker_event& e) { events.add(rollcall::to_string(e.kind)); }));
  auto ada = system.idle();
  auto bob = system.idle();
  for (int i = 0; i < 20; ++i) {
    const auto topic = "room" + std::to_string(i);
    REQUIRE(t.track(ada, topic, "ada", {{"n", i}}));
    REQUIRE(t.track(bob, topic, "bob"));
    REQUIRE(t.update(bob, topic, "bob", {{"n", -i}}));
  }
  std::vector<rollcall::presence> before;
  for (auto& [topic, n] : t.topics())
    for (auto x : t.list(topic)) before.push_back(x.to_presence());
  const auto lives = t.replicas().value();
  for (std::size_t i = 0; i < 2; ++i) by_exception ? crash(t, i) : kill(t, i);
  REQUIRE(back(t, 2));
  std::vector<rollcall::presence> after;
  for (auto& [topic, n] : t.topics())
    for (auto x : t.list(topic)) after.push_back(x.to_presence());
  REQUIRE(after.size() == before.size());
  for (std::size_t i = 0; i < after.size(); ++i) {
    CHECK(after[i].topic == before[i].topic);
    CHECK(after[i].key == before[i].key);
    CHECK(after[i].who.actor == before[i].who.actor);
    CHECK(after[i].meta == before[i].meta);
    CHECK(after[i].ref == before[i].ref);
    CHECK(after[i].prev_ref == before[i].prev_ref);
    CHECK(after[i].who.replica.inc > before[i].who.replica.inc);
  }
  const auto now = t.replicas().value();
  for (std::size_t i = 0; i < 2; ++i) CHECK(now[i].id.inc > lives[i].id.inc);
  CHECK(eventually([&] { return events.count("shard_restarted") == 2; }));
  // Their actors are monitored again.
  system.kill(ada);
  for (int i = 0; i < 20; ++i) // each shard learns of it at its own time
    CHECK(eventually([&] { return t.count("room" + std::to_string(i)) == 1; }));
  CHECK(code(t.track(bob, "room1", "bob")) == errc::already_tracked);
  CHECK(t.untrack(bob));
  CHECK(t.topics().empty());
}

TEST_CASE("readers see all presences while their shard restarts") {
  constexpr std::size_t all = 20'000;
  test_system system;
  auto t = system.started();
  std::vector<std::string> keys;
  for (std::size_t i = 0; i < all; ++i) keys.push_back(std::to_string(i));
  REQUIRE(t.track_many(system.idle(), "room", keys).value() == all);
  std::atomic<bool> over{false};
  auto fewest = std::async(std::launch::async, [&] {
    auto n = all;
    while (!over) n = std::min(n, t.count("room"));
    return n;
  });
  crash(t, 0);
  CHECK(back(t, 1));
  over = true;
  CHECK(fewest.get() == all);
}

TEST_CASE("a restarted shard does not restore presences of an actor that has ended meanwhile") {
  std::atomic<bool> hold{false};
  test_system system;
  auto t = system.started({}, scripted_handler({.init = [&](auto&) {
                            while (hold) std::this_thread::sleep_for(1ms);
                            return rollcall::init_result::ok();
                          }}));
  auto ada = system.idle();
  auto bob = system.idle();
  REQUIRE(t.track(ada, "room", "ada"));
  REQUIRE(t.track(bob, "room", "bob"));
  hold = true;
  const auto old = t.shard(0);
  crash(t, 0);
  std::this_thread::sleep_for(50ms);
  CHECK(keys(t.list("room")) == "ada bob"); // reads go on meanwhile
  system.kill(ada);
  hold = false;
  CHECK(eventually([&] { return keys(t.list("room")) == "bob" && t.shard(0) != old; }));
  const auto counted = t.stats();
  REQUIRE(counted);
  CHECK(counted->presences == 1);
  CHECK(counted->fullest_shard == 1); // not the most of the life before
}

TEST_CASE("a restarted shard has a new handler, which gets the restored presences as joins") {
  notes heard;
  test_system system;
  auto t =
      system.started({}, scripted_handler({.init =
                                               [&](auto&) {
                                                 heard.add("init");
                                                 return rollcall::init_result::ok();
                                               },
                                           .diff = [&](auto&, auto& d) { heard.add(brief(d)); }}));
  auto ada = system.idle();
  REQUIRE(t.track(ada, "room", "ada"));
  crash(t, 0);
  REQUIRE(back(t, 1));
  CHECK(heard.get() == std::vector<std::string>{"init", "+ada", "init", "+ada"});
}

TEST_CASE("an operation that was lost in a crash returns timed_out") {
  std::atomic<bool> blocked{true};
  test_system system;
  auto t = system.started();
  auto ada = system.idle();
  const auto shard = t.shard(0);
  rollcall::compat::anon_send(caf::actor_cast<inner_shard>(shard), call_msg{[&] {
                                while (blocked) std::this_thread::sleep_for(1ms);
                                throw std::runtime_error("crash");
                              }});
  std::thread later{[&] {
    std::this_thread::sleep_for(500ms);
    blocked = false;
  }};
  CHECK(code(t.track(ada, "room", "ada")) == errc::timed_out);
  later.join();
  REQUIRE(back(t, 1));
  CHECK(t.track(ada, "room", "bob"));
}

TEST_CASE("a blocking operation returns timed_out after its timeout") {
  std::atomic<bool> blocked{true};
  test_system system;
  auto t = system.started();
  auto ada = system.idle();
  rollcall::compat::anon_send(caf::actor_cast<inner_shard>(t.shard(0)), call_msg{[&] {
                                while (blocked) std::this_thread::sleep_for(1ms);
                              }});
  CHECK(code(t.with_timeout(20ms).track(ada, "room", "ada")) == errc::timed_out);
  blocked = false;
  CHECK(t.track(ada, "room", "bob"));
  CHECK(keys(t.list("room")) == "bob"); // what was reported as timed_out does not happen later
}

TEST_CASE(
    "a shard that dies too often ends the tracker with an error, and the name is free again") {
  notes events;
  test_system system;
  auto t = system.started({.name = "lobby", .pool_size = 2});
  REQUIRE(t.observe(
      [&](const rollcall::tracker_event& e) { events.add(rollcall::to_string(e.kind)); }));
  std::size_t i = 0;
  CHECK(eventually([&] {
    if (t.shard(i % 2)) kill(t, i % 2);
    ++i;
    return !t.running();
  }));
  auto ada = system.idle();
  CHECK(code(t.track(ada, "room", "ada")) == errc::too_many_restarts);
  CHECK(eventually([&] {
    return code(rollcall::find_tracker(system.get(), "lobby")) == errc::no_such_tracker;
  }));
  CHECK(eventually([&] { return bool(system.start({.name = "lobby"})); }));
}

TEST_CASE("a handler whose init fails at each restart ends the tracker") {
  std::atomic<int> starts{0};
  test_system system;
  auto t = system.started({}, scripted_handler({.init = [&](auto&) {
                            return starts++ == 0 ? rollcall::init_result::ok()
                                                 : rollcall::init_result::stop({});
                          }}));
  crash(t, 0);
  CHECK(eventually([&] { return !t.running(); }));
  CHECK(starts == 3); // pool_size * 2 restarts
}

TEST_CASE("subscribers of a restarted shard get the state again, and then diffs") {
  notes heard;
  test_system system;
  auto t = system.started();
  auto ada = system.idle();
  REQUIRE(t.track(ada, "room", "ada"));
  auto s =
      t.subscribe(rollcall::on_topic("room"),
                  {.state =
                       [&](std::uint32_t, const std::vector<rollcall::presence>& all) {
                         heard.add("state " + std::to_string(all.size()));
                       },
                   .diff = [&](std::uint32_t, const rollcall::diff& d) { heard.add(brief(d)); }});
  REQUIRE(s);
  CHECK(eventually([&] { return heard.get().size() == 1; }));
  crash(t, 0);
  REQUIRE(back(t, 1));
  REQUIRE(t.track(ada, "room", "bob"));
  CHECK(eventually([&] { return heard.get().size() == 3; }));
  CHECK(heard.get() == std::vector<std::string>{"state 1", "state 1", "+bob"});
}

TEST_CASE("init: ignore at the restart of one shard does not affect the other shards") {
  std::atomic<int> starts{0};
  test_system system;
  auto t = system.started({.name = "lobby", .pool_size = 2},
                          scripted_handler({.init = [&](const rollcall::handler_context& c) {
                            return c.shard == 1 && starts++ > 0 ? rollcall::init_result::ignore()
                                                                : rollcall::init_result::ok();
                          }}));
  auto ada = system.idle();
  std::string topic[2];
  for (int i = 0; topic[0].empty() || topic[1].empty(); ++i)
    topic[t.shard_of("room" + std::to_string(i))] = "room" + std::to_string(i);
  REQUIRE(t.track(ada, topic[0], "ada"));
  REQUIRE(t.track(ada, topic[1], "ada"));
  crash(t, 1);
  CHECK(eventually([&] { return code(t.track(ada, topic[1], "x")) == errc::ignored; }));
  CHECK(t.running());
  CHECK(keys(t.list(topic[0])) == "ada");
  CHECK(t.track(ada, topic[0], "x"));
  CHECK(t.untrack(ada));
}

TEST_CASE("a shard that dies from time to time is always restarted") {
  // A tracker with one shard may have two restarts within a second. These are more, but in a longer
  // time.
  test_system system;
  auto t = system.started();
  auto ada = system.idle();
  REQUIRE(t.track(ada, "room", "ada"));
  for (std::uint64_t i = 1; i <= 5; ++i) {
    crash(t, 0);
    REQUIRE(eventually([&] { return restarts(t) == i; }));
    if (i % 2 == 0) std::this_thread::sleep_for(1100ms);
  }
  CHECK(t.running());
  CHECK(keys(t.list("room")) == "ada");
}

TEST_CASE("the restart of a shard is one diff for its peers, and its presences stay visible") {
  notes heard;
  std::atomic<bool> end{false};
  std::atomic<int> vanished{0};
  auto options = patient();
  if (GENERATE(false, true)) options.link_grace.reset();
  two_socket_nodes net{options, scripted_handler({.diff = [&](auto&, auto& d) { heard.add(brief(d)); }})};
  auto &a = net.a, &b = net.b;
  auto ada = net.sa.idle();
  REQUIRE(a.track_many(ada, "room", {"x", "y"}, {{"n", 1}}));
  // Readers see a presence before the handler gets its diff, so this waits for the handler.
  REQUIRE(eventually([&] { return heard.count("+x +y") == 1; }));
  const auto before = b.list("room").to_vector();
  std::thread reader{[&] {
    while (!end) {
      if (b.list("room").size() < 2) ++vanished;
      std::this_thread::yield();
    }
  }};
  const auto told = heard.get().size();
  crash(a, 0);
  CHECK(eventually([&] { return heard.get().size() > told; }));
  CHECK(eventually([&] { return restarts(a) == 1; }));
  REQUIRE(a.track(ada, "room", "z"));
  CHECK(eventually([&] { return b.count("room") == 3; }));
  end = true;
  reader.join();
  CHECK(vanished == 0);
  REQUIRE(b.stats()); // answered after the handler, which readers do not wait for
  auto lines = heard.get();
  lines.erase(lines.begin(), lines.begin() + static_cast<std::ptrdiff_t>(told));
  CHECK(lines == std::vector<std::string>{"-x -y +x +y", "+z"});
  const auto after = b.list("room").to_vector();
  REQUIRE(after.size() == 3);
  for (std::size_t i = 0; i < 2; ++i) {
    CHECK(after[i].ref == before[i].ref);
    CHECK(after[i].meta == before[i].meta);
    CHECK(after[i].who.replica.inc > before[i].who.replica.inc);
  }
}
