// growth/…: whether the cost of what users may have many of stays in proportion.
#include "bench/population.hpp"
#include "cluster/mesh/membership.hpp"
#include "rollcall/rollcall.hpp"
#include "rollcall/roster.hpp"
#include "rollcall/service.hpp"
#include "test/support/growth.hpp"

#include <benchmark/benchmark.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <functional>
#include <future>
#include <string>
#include <thread>
#include <vector>

namespace {

using namespace rollcall;
using namespace rollcall::growth_bench;
using namespace std::chrono_literals;

caf::behavior listener() {
  return {[](const state_msg&) {}, [](const diff_msg&) {}, [](const event_msg&) {}};
}

/// A tracker with one shard, and actors.
class place {
public:
  explicit place(std::int64_t actors) {
    auto started = start_tracker(system, {}, {.name = "growth"});
    require(static_cast<bool>(started), "a tracker does not start");
    t = started->with_timeout(60s);
    for (std::int64_t i = 0; i < actors; ++i) who.push_back(system.spawn(listener));
  }
  ~place() {
    (void)t.stop();
    for (const auto& x : who) caf::anon_send_exit(x, caf::exit_reason::kill);
  }
  place(const place&) = delete;
  place& operator=(const place&) = delete;

  template <class Message>
  void tell(Message x) const {
    compat::anon_send(t.shard(0), std::move(x));
  }
  /// Waits until the shard has handled all messages.
  void wait() const { require(static_cast<bool>(t.stats()), "the shard does not answer"); }
  void fill_topics(std::int64_t n) const {
    for (std::int64_t i = 0; i < n; ++i)
      tell(track_msg{who[0].address(), number("user:", i), "k", {}});
    wait();
  }

  config settings;
  caf::actor_system system{settings};
  tracker t;
  std::vector<caf::actor> who;
};

/// N subscribers, each with a prefix that one of N topics has.
double prefixes(std::int64_t n) {
  const place p{n};
  p.fill_topics(n);
  return timed([&] {
    for (std::int64_t i = 0; i < n; ++i)
      p.tell(subscribe_msg{
          caf::actor_cast<caf::strong_actor_ptr>(p.who[static_cast<std::size_t>(i)]),
          selection::prefix, number("user:", i) + ":", static_cast<std::uint64_t>(i + 1), false});
    p.wait();
  });
}

double observers(std::int64_t n) {
  const place p{0};
  std::vector<subscription> all;
  const auto took = timed([&] {
    for (std::int64_t i = 0; i < n; ++i) {
      auto x = p.t.observe([](const tracker_event&) {});
      require(static_cast<bool>(x), "an observer is refused");
      all.push_back(std::move(*x));
    }
  });
  for (auto& x : all) x.cancel();
  return took;
}

/// A roster whose N rooms have a subscriber each, and a join in each room.
double rosters(std::int64_t n) {
  const place p{1};
  std::atomic<std::int64_t> seen{0};
  auto all = roster::start(p.t);
  require(static_cast<bool>(all), "a roster does not start");
  for (std::int64_t i = 0; i < n; ++i)
    all->subscribe(number("user:", i), [&](const roster_diff&) { ++seen; });
  const auto took = timed([&] {
    p.fill_topics(n);
    while (seen < n) std::this_thread::sleep_for(1ms);
  });
  all->stop();
  return took;
}

/// Updates by a function, of N actors under one key.
double keys(std::int64_t n) {
  const place p{n};
  for (const auto& x : p.who) p.tell(track_msg{x.address(), "room", "guest", {}});
  p.wait();
  return timed([&] {
    for (const auto& x : p.who)
      p.tell(update_with_msg{x.address(), "room", "guest", [](meta_view) { return meta{}; }});
    p.wait();
  });
}

/// All pages of N topics.
double topics(std::int64_t n) {
  const place p{1};
  p.fill_topics(n);
  return timed([&] {
    std::string last;
    for (std::int64_t read = 0; read < n;) {
      auto left = 101; // with the last one of the page before
      p.t.each_topic(last, [&](std::string_view topic, std::size_t) {
        if (topic != last) ++read;
        last = topic;
        return --left != 0;
      });
    }
  });
}

/// All pages of a room of N.
double pages(std::int64_t n) {
  const auto room = bench::make_owner(static_cast<std::uint32_t>(n));
  return timed([&] {
    std::string last;
    for (std::int64_t read = 0; read < n;) {
      const auto all = room.table().list(bench::topic);
      auto i = all.upper_bound(last);
      for (int left = 100; left != 0 && i != all.end(); --left, ++i, ++read) last = (*i).key();
    }
  });
}

/// A meta of N members, read and written as JSON.
double metas(std::int64_t n) {
  meta_value::map members;
  for (std::int64_t i = 0; i < n; ++i) members.emplace_back(number("m", i), 1);
  const meta m{meta_value{std::move(members)}};
  require(m.valid(), "a meta is too large");
  return timed([&] {
    for (int round = 0; round < 50; ++round) {
      std::size_t bytes = m.to_json().size();
      for (const auto [name, value] : m.view()) bytes += name.size() + value.bytes().size();
      benchmark::DoNotOptimize(bytes);
    }
  });
}

/// A node whose N seeds refuse it for ten seconds.
double seeds(std::int64_t n) {
  namespace mesh = cluster::mesh;
  mesh::options o;
  o.cluster = "c";
  o.node = "a";
  o.inc = {1, 1};
  for (std::int64_t i = 0; i < n; ++i)
    o.seeds.push_back({number("10.0.", i / 250) + number(".", i % 250), 4369});
  return timed([&] {
    mesh::membership machine{o, millis{0}};
    for (millis now{0}; now < 10s; now = std::max(machine.next_tick(), now + 1ms)) {
      auto todo = machine.step(mesh::tick{}, now);
      for (std::size_t i = 0; i < todo.size(); ++i)
        if (const auto* dial = std::get_if<mesh::dial>(&todo[i]))
          for (auto& more : machine.step(mesh::dial_failed{dial->id, "refused"}, now))
            todo.push_back(std::move(more));
    }
  });
}

double leases(std::int64_t n) {
  const place p{0};
  std::vector<lease> all;
  return timed([&] {
    for (std::int64_t i = 0; i < n; ++i) {
      auto x = p.t.track_lease("room", number("k", i), {}, 60s);
      require(static_cast<bool>(x), "a lease is refused");
      all.push_back(x->lease);
    }
    const auto renewed = p.t.renew(all);
    require(renewed && renewed->missing.empty(), "a lease is missing");
  });
}

/// N trackers in one process, each looked for ten times.
double trackers(std::int64_t n) {
  config settings;
  caf::actor_system system{settings};
  std::vector<tracker> all;
  for (std::int64_t i = 0; i < n; ++i) {
    auto x = start_tracker(system, {}, {.name = number("t", i)});
    require(static_cast<bool>(x), "a tracker does not start");
    all.push_back(std::move(*x));
  }
  const auto took = timed([&] {
    for (int round = 0; round < 10; ++round)
      for (const auto& x : all)
        require(static_cast<bool>(find_tracker(system, x.name())), "a tracker is not found");
  });
  for (const auto& x : all) (void)x.stop();
  return took;
}

void wait_until(const std::function<bool()>& done) {
  while (!done()) std::this_thread::sleep_for(1ms);
}

caf::strong_actor_ptr strong(const caf::actor& x) {
  return caf::actor_cast<caf::strong_actor_ptr>(x);
}

/// N actors join and leave under one key of a roster.
double roster_one_key(std::int64_t n) {
  const place p{n};
  std::atomic<std::size_t> changes{0};
  auto people = roster::start(p.t);
  require(static_cast<bool>(people), "a roster does not start");
  people->subscribe("room", [&](const roster_diff& d) {
    for (const auto* side : {&d.joins, &d.leaves})
      for (const auto& [key, entry] : *side) changes += entry.metas.size();
  });
  const auto took = timed([&] {
    std::size_t sent = 0;
    for (const auto& x : p.who) {
      p.tell(track_msg{x.address(), "room", "guest", {}});
      if (++sent % 500 == 0) wait_until([&] { return changes >= sent; });
    }
    wait_until([&] { return changes >= sent; });
    for (const auto& x : p.who) caf::anon_send_exit(x, caf::exit_reason::kill);
    wait_until([&] { return changes >= 2 * sent; });
  });
  people->stop();
  return took;
}

/// N subscribers of a large room leave before their state has been copied.
double brief_subscribers(std::int64_t n) {
  const place p{n};
  std::vector<std::string> names;
  constexpr std::int64_t members = 20'000;
  names.reserve(members);
  for (std::int64_t i = 0; i < members; ++i) names.push_back(number("k", i));
  require(static_cast<bool>(p.t.track_many(p.who[0], "room", names)), "a track is rejected");
  // The shard waits in an updater until all messages are in its mailbox.
  std::promise<void> all_sent;
  p.tell(update_with_msg{p.who[0].address(), "room", names[0], [&all_sent](meta_view) {
                           all_sent.get_future().wait();
                           return meta{};
                         }});
  return timed([&] {
    std::uint64_t id = 0;
    for (const auto& x : p.who) p.tell(subscribe_msg{strong(x), selection::topic, "room", ++id});
    for (; id != 0; --id) p.tell(unsubscribe_msg{id});
    all_sent.set_value();
    p.wait();
  });
}

/// N actors subscribe at once by a message to the tracker's actor.
double tracker_subscribers(std::int64_t n) {
  const place p{n};
  return timed([&] {
    for (const auto& x : p.who)
      compat::anon_send(p.t.as_actor(), subscribe_msg{strong(x), selection::topic, "room"});
    p.wait();
  });
}

/// N sessions track themselves by `send_request`, and all their timeouts are pending at once.
double sessions(std::int64_t n) {
  std::atomic<std::int64_t> sent{0}, tracked{0};
  std::promise<void> all_sent;
  place p{1};
  p.tell(track_msg{p.who[0].address(), "hall", "k", {}});
  p.tell(update_with_msg{p.who[0].address(), "hall", "k", [&all_sent](meta_view) {
                           all_sent.get_future().wait();
                           return meta{};
                         }});
  const auto session = [&](caf::event_based_actor* self, std::int64_t i) {
    send_request(self, p.t, track_msg{self->address(), number("room:", i / 20), "k", {}}, 10min)
        .then([&](const track_reply&) { ++tracked; },
              [](const caf::error&) { require(false, "a track is rejected"); });
    ++sent;
    return listener();
  };
  return timed([&] {
    for (std::int64_t i = 0; i < n; ++i) p.who.push_back(p.system.spawn(session, i));
    wait_until([&] { return sent == n; });
    all_sent.set_value();
    wait_until([&] { return tracked == n; });
  });
}

/// `replicas` of a pool of N shards.
double pool_replicas(std::int64_t n) {
  config settings;
  caf::actor_system system{settings};
  const auto t =
      start_tracker(system, {}, {.name = "growth", .pool_size = static_cast<std::size_t>(n)});
  require(static_cast<bool>(t), "a tracker does not start");
  const auto took =
      timed([&] { require(static_cast<bool>(t->with_timeout(60s).replicas()), "no replicas"); });
  (void)t->stop();
  return took;
}

/// A burst of N dispatches to an actor on another node, over loopback.
double remote_dispatches(std::int64_t n) {
  config settings_a, settings_b;
  caf::actor_system a{settings_a}, b{settings_b};
  const scoped_node node_a{start_cluster(a, {.node_name = "a"}).value()};
  const scoped_node node_b{
      start_cluster(b, {.node_name = "b", .seeds = {node_a->listen()}}).value()};
  tracker_options options{.name = "growth"};
  options.limits.max_dispatch_backlog = std::size_t{1} << 30; // None may be dropped.
  const auto from = start_tracker(a, {}, options, *node_a).value();
  const auto to = start_tracker(b, {}, options, *node_b).value();
  const auto received = std::make_shared<std::atomic<std::int64_t>>(0);
  const auto receiver = b.spawn(
      [received]() -> caf::behavior { return {[received](std::int32_t) { ++*received; }}; });
  require(static_cast<bool>(to.track(receiver, "room", "bob")), "a track is rejected");
  wait_until([&] { return from.count("room") == 1; });
  return timed([&] {
    const dispatch_msg message{"room", caf::make_message(std::int32_t{1})};
    for (std::int64_t i = 0; i < n; ++i) compat::anon_send(from.shard(0), message);
    wait_until([&] { return *received == n; });
  });
}

/// 2,000 dispatches to one actor beside N leases. The exponent should be near 0.
double dispatch_bystanders(std::int64_t n) {
  place p{0};
  p.who.push_back(p.system.spawn([]() -> caf::behavior { return {[](std::int32_t) {}}; }));
  for (std::int64_t i = 0; i < n; ++i) p.tell(track_lease_msg{"room", number("k", i), {}, 600'000});
  require(static_cast<bool>(p.t.track(p.who[0], "room", "bot")), "a track is rejected");
  return timed([&] {
    for (int i = 0; i < 2000; ++i)
      require(static_cast<bool>(p.t.dispatch("room", caf::make_message(std::int32_t{1}))),
              "a dispatch is rejected");
  });
}

/// One actor follows N topics and joins each, while the shard is busy.
double follows(std::int64_t n) {
  place p{1};
  p.fill_topics(1);
  std::promise<void> has_sent;
  p.tell(update_with_msg{p.who[0].address(), "user:0", "k",
                         [sent = has_sent.get_future().share()](meta_view) {
                           sent.wait();
                           return meta{};
                         }});
  std::atomic<std::int64_t> replies{0};
  return timed([&] {
    p.who.push_back(p.system.spawn([&](caf::event_based_actor* self) -> caf::behavior {
      for (std::int64_t i = 0; i < n; ++i) {
        follow(self, p.t, on_topic(number("table:", i)));
        compat::send(self, p.t.shard(0), track_msg{self->address(), number("table:", i), "k", {}});
      }
      has_sent.set_value();
      return {[](const diff_msg&) {}, [&](const track_reply&) { ++replies; }};
    }));
    wait_until([&] { return replies == n; });
  });
}

BENCHMARK_CAPTURE(growth, prefixes, prefixes, 1000)->Apply(once);
// A cheap scan of all subscriptions outweighs the cost of waking workers only at this size.
BENCHMARK_CAPTURE(growth, many_prefixes, prefixes, 10'000)->Apply(once);
BENCHMARK_CAPTURE(growth, observers, observers, 5000)->Apply(once);
BENCHMARK_CAPTURE(growth, rosters, rosters, 1000)->Apply(once);
BENCHMARK_CAPTURE(growth, keys, keys, 3000)->Apply(once);
BENCHMARK_CAPTURE(growth, topics, topics, 10'000)->Apply(once);
BENCHMARK_CAPTURE(growth, pages, pages, 30'000)->Apply(once);
BENCHMARK_CAPTURE(growth, metas, metas, 600)->Apply(once);
BENCHMARK_CAPTURE(growth, seeds, seeds, 100)->Apply(once);
BENCHMARK_CAPTURE(growth, leases, leases, 2000)->Apply(once);
BENCHMARK_CAPTURE(growth, trackers, trackers, 100)->Apply(once);
BENCHMARK_CAPTURE(growth, roster_one_key, roster_one_key, 4000)->Apply(once);
BENCHMARK_CAPTURE(growth, brief_subscribers, brief_subscribers, 1000)->Apply(once);
BENCHMARK_CAPTURE(growth, tracker_subscribers, tracker_subscribers, 6000)->Apply(once);
BENCHMARK_CAPTURE(growth, sessions, sessions, 5000)->Apply(once);
BENCHMARK_CAPTURE(growth, pool_replicas, pool_replicas, 400)->Apply(once);
BENCHMARK_CAPTURE(growth, remote_dispatches, remote_dispatches, 20'000)->Apply(once);
BENCHMARK_CAPTURE(growth, dispatch_bystanders, dispatch_bystanders, 10'000)->Apply(once);
BENCHMARK_CAPTURE(growth, follows, follows, 1000)->Apply(once);

} // namespace
