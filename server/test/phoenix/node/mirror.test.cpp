// `mirror` tracks the presences of Phoenix as leases in a rollcall tracker.
#include "phoenix/mirror.hpp"

#include "base/presence_rules.hpp"
#include "phoenix/bridge.hpp"
#include "phoenix/meta_terms.hpp"
#include "phoenix/options.hpp"
#include "test/support/fixture.hpp"

using namespace fixture;
using namespace rollcall::phoenix;

namespace {

mirror_change change(mirror_change::kind what, std::uint64_t id, const std::string& key,
                     std::int64_t n = 0) {
  return {what,
          id,
          "a@h",
          {1, pid({"a@h", 1, 0, 1}), binary("room"), binary(key), map({atom("n"), integer(n)})}};
}
mirror_change join(std::uint64_t id, const std::string& key, std::int64_t n = 0) {
  return change(mirror_change::kind::join, id, key, n);
}

mirror_change leave(std::uint64_t id) { return {mirror_change::kind::leave, id}; }
using changes = std::vector<mirror_change>;

mirror_options options() {
  mirror_options o;
  o.own_key = "PS/TR";
  o.own_meta = {{"erlang", "bridge@h"}};
  return o;
}

bool shows(const rollcall::tracker& t, const std::string& key, std::int64_t n) {
  for (const auto& p : t.get_by_key("room", key))
    if (p.meta()["n"].as_int() == n && p.meta()[origin_member]) return true;
  return false;
}

} // namespace

TEST_CASE("a presence of Phoenix whose lease ended is tracked again with the next renewal",
          "[phoenix]") {
  test_system system;
  auto t = system.started();
  auto o = options();
  // The leases end between two renewals, as they do while the process is suspended.
  o.ttl = 100ms;
  o.renew_period = 400ms;
  mirror m(t, o);
  m.add(changes{join(1, "ada", 1), join(2, "bob", 1)});
  REQUIRE(eventually([&] { return m.counters().tracked_again >= 2; }));
  m.add(changes{change(mirror_change::kind::update, 1, "ada", 2)});
  REQUIRE(eventually([&] { return shows(t, "ada", 2); }));
  m.add(changes{leave(1)});
  const auto before = m.counters().tracked_again;
  REQUIRE(eventually([&] { return m.counters().tracked_again >= before + 2; }));
  REQUIRE(eventually([&] { return shows(t, "bob", 1); }));
  CHECK(t.get_by_key("room", "ada").empty());
}

TEST_CASE("a mirror that is about to renew its leases ends without waiting", "[phoenix]") {
  test_system system;
  auto t = system.started();
  auto o = options();
  o.renew_period = std::chrono::hours{1}; // the test would take that long
  for (int i = 0; i < 100; ++i) const mirror m(t, o);
  CHECK(t.list(bridges_topic).empty());
}

TEST_CASE("the presence of a bridge names its replica in Phoenix", "[phoenix]") {
  test_system system;
  auto t = system.started();
  mirror m(t, options());
  m.set_own_meta({{"vsn", 7}});
  CHECK(eventually([&] {
    const auto all = t.get_by_key(bridges_topic, "PS/TR");
    return all.size() == 1 && (*all.begin()).meta()["vsn"].as_int() == 7;
  }));
}

TEST_CASE("a bridge has no presence until it has a meta", "[phoenix]") {
  test_system system;
  auto t = system.started();
  auto o = options();
  o.own_meta = rollcall::meta{};
  o.renew_period = std::chrono::hours{1};
  mirror m(t, o);
  m.add(changes{join(1, "ada")});
  REQUIRE(eventually([&] { return shows(t, "ada", 0); }));
  CHECK(t.count(bridges_topic) == 0);
  m.set_own_meta({{"vsn", 7}});
  CHECK(eventually([&] { return t.count(bridges_topic) == 1; }));
}

TEST_CASE("a bridge keeps its presence if an update of its meta fails", "[phoenix]") {
  test_system system;
  rollcall::tracker_options small;
  small.limits.max_meta_bytes = 200;
  auto t = system.started(small);
  {
    mirror m(t, options());
    m.set_own_meta({{"nodes", std::string(300, 'x')}});
    m.add(changes{join(1, "ada")});
    REQUIRE(eventually([&] { return shows(t, "ada", 0); }));
    CHECK(t.count(bridges_topic) == 1);
  }
  CHECK(t.count(bridges_topic) == 0); // The mirror still held the lease.
}

TEST_CASE("a presence of Phoenix past a limit is tracked once there is space", "[phoenix]") {
  test_system system;
  rollcall::tracker_options small;
  small.limits.max_leases = 2; // one is the bridge's own
  auto t = system.started(small);
  auto o = options();
  o.renew_period = std::chrono::hours{1}; // The retry does not wait for a renewal.
  mirror m(t, o);
  REQUIRE(eventually([&] { return t.count(bridges_topic) == 1; }));
  m.add(changes{join(1, "ada"), join(2, "bob")});
  REQUIRE(eventually([&] { return m.counters().not_shown == 1; }));
  CHECK(shows(t, "ada", 0));
  CHECK_FALSE(shows(t, "bob", 0));
  m.add(changes{leave(1)});
  REQUIRE(eventually([&] { return shows(t, "bob", 0); }));
  CHECK(t.count("room") == 1);
  REQUIRE(eventually([&] { return m.counters().not_shown == 0; }));
}

TEST_CASE("a presence of Phoenix with a too long key is refused, and others are shown",
          "[phoenix]") {
  test_system system;
  auto t = system.started();
  mirror m(t, options());
  m.add(changes{join(1, std::string(5000, 'x')), join(2, "bob")});
  REQUIRE(eventually([&] { return shows(t, "bob", 0); }));
  CHECK(eventually([&] { return m.counters().refused == 1; }));
  CHECK(m.counters().not_shown == 0);
}

TEST_CASE("when a bridge works again, the end of its former presences does not end new ones",
          "[phoenix]") {
  test_system system;
  auto t = system.started();
  std::atomic<bool> held{false}, go{false};
  auto o = options();
  o.on_same_key = [&](const auto&, const auto&, const auto&) {
    held = true;
    eventually([&] { return go.load(); });
  };
  auto ada = system.idle();
  REQUIRE(t.track(ada, "room", "busy"));
  mirror m(t, o);
  const auto work = [&](std::uint64_t first_id, const std::vector<std::string>& keys) {
    bridge_options b;
    b.self = {"bridge@h", 50};
    b.first_id = first_id;
    bridge machine(b);
    own_slice phoenix;
    for (const auto& key : keys)
      phoenix.put(key, pid({"a@h", 1, 0, 1}), binary("room"), binary(key), map({}));
    bridge_actions out;
    machine.receive("a@h",
                    write_forward("phx_presence:Elixir.TR_shard0",
                                  write_heartbeat({"a@h", 100}, phoenix.take_delta(), 1)),
                    instant{0}, out);
    m.add(std::move(out.mirror));
    return [&m, machine]() mutable {
      bridge_actions last;
      machine.end(last);
      m.add(std::move(last.mirror));
      return machine.next_id();
    };
  };
  auto end_first = work(1, {"before"});
  REQUIRE(eventually([&] { return t.get_by_key("room", "before").size() == 1; }));
  // The thread of the mirror is blocked, so the presences of the first turn do not leave yet.
  m.add(changes{join(1000, "busy")});
  REQUIRE(eventually([&] { return held.load(); }));
  auto end_second = work(end_first(), {"after"});
  go = true;
  CHECK(eventually([&] { return t.get_by_key("room", "after").size() == 1; }));
  CHECK(eventually([&] { return t.get_by_key("room", "before").empty(); }));
}

TEST_CASE("many changes are carried out together, and one that is refused stops no other",
          "[phoenix]") {
  test_system system;
  rollcall::tracker_options o;
  o.pool_size = 3;
  o.limits.batch = 16;
  auto t = system.started(o);
  constexpr std::uint64_t n = 500;
  const auto many = [](mirror_change::kind what, std::int64_t value) {
    changes all;
    for (std::uint64_t i = 1; i <= n; ++i) {
      const auto key = i % 50 == 0 ? std::string(5000, 'x') : "k" + std::to_string(i);
      all.push_back(change(what, i, key, value));
      all.back().value.topic = binary("room" + std::to_string(i % 7));
    }
    return all;
  };
  const auto count = [&] {
    std::size_t sum = 0;
    for (const auto& [topic, here] : t.topics()) sum += topic != bridges_topic ? here : 0;
    return sum;
  };
  const auto value_of = [&](std::uint64_t i) -> std::int64_t {
    const auto all = t.get_by_key("room" + std::to_string(i % 7), "k" + std::to_string(i));
    return all.size() == 1 ? (*all.begin()).meta()["n"].as_int().value_or(-1) : -1;
  };
  {
    mirror m(t, options());
    m.add(many(mirror_change::kind::join, 1));
    REQUIRE(eventually([&] { return m.counters().refused == n / 50 && count() == n - n / 50; }));
    CHECK(value_of(499) == 1);
    auto some = many(mirror_change::kind::update, 2);
    std::erase_if(some, [](const auto& x) { return x.id % 50 == 0; });
    for (auto& x : some)
      if (x.id % 2 == 0) x = leave(x.id);
    m.add(std::move(some));
    REQUIRE(eventually([&] { return count() == n / 2 && value_of(499) == 2; }));
    CHECK(value_of(1) == 2);
    CHECK(m.counters().tracked_again == 0);
  }
  CHECK(count() == 0);
}

TEST_CASE("waiting changes are reduced to one for each presence", "[phoenix]") {
  test_system system;
  auto t = system.started();
  std::atomic<bool> held{false}, go{false};
  auto o = options();
  // The thread of the mirror is blocked at the first key that both sides have.
  o.on_same_key = [&](const auto&, const auto&, const auto&) {
    held = true;
    eventually([&] { return go.load(); });
  };
  auto ada = system.idle();
  REQUIRE(t.track(ada, "room", "first"));
  mirror m(t, o);
  m.add(changes{join(1, "first")});
  REQUIRE(eventually([&] { return held.load(); }));
  for (int i = 0; i < 1000; ++i) {
    m.add(changes{join(2, "bob", i)});
    m.add(changes{change(mirror_change::kind::update, 3, "eve", i)});
    m.add(changes{join(100 + static_cast<std::uint64_t>(i), "short")});
    m.add(changes{leave(100 + static_cast<std::uint64_t>(i))});
  }
  CHECK(m.counters().waiting == 2);
  go = true;
  REQUIRE(eventually([&] { return shows(t, "bob", 999) && shows(t, "eve", 999); }));
  CHECK(t.get_by_key("room", "short").empty());
  CHECK(m.counters().same_key == 1);
}
