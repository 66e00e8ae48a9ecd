// Which thread runs an idle shard, and who takes over if that thread is late, blocks or is slow.
#include "rollcall/service.hpp"
#include "test/actors/shard/idle/worker_site.hpp"
#include "test/support/sample.hpp"

namespace idle_tests {
namespace {

bool has_join(const diff& changes) { return !changes.front().joins.empty(); }

caf::behavior stays_idle() {
  return {[](std::int32_t /*unused*/) {}};
}

TEST_CASE("a worker runs the idle shard that it has sent to, but not inside send") {
  std::atomic<int> in_worker{0}, in_send{0}, joins{0};
  worker_site site{GENERATE(2, 16), GENERATE(true, false)};
  const auto lobby = site.start({.diff = [&](const auto& /*context*/, const diff& changes) {
    in_send += is_sending ? 1 : 0;
    if (!has_join(changes)) return;
    in_worker += compat::is_scheduled_actor() ? 1 : 0;
    ++joins;
  }});
  int sent = 0;
  CHECK(eventually([&] {
    site.in_worker([&](auto* self) {
      while_sending([&] { worker_site::track(self, lobby, "room", "ada"); });
    });
    ++sent;
    return eventually([&] { return joins == sent; }) && in_worker >= 10;
  }));
  CHECK(in_send == 0);
}

TEST_CASE("a handler may wait for an actor, even if the scheduler has only one worker") {
  std::atomic<int> has_run{0}, waits{0};
  worker_site site{1, GENERATE(true, false)};
  const auto lobby = site.start({.diff = [&](const auto& /*context*/, const diff& changes) {
    if (!has_join(changes)) return;
    site.system.spawn([&](caf::event_based_actor* /*self*/) { ++has_run; });
    if (eventually([&] { return has_run > waits; })) ++waits;
  }});
  for (int sent = 1; sent <= 20; ++sent) {
    site.in_worker([&](auto* self) { worker_site::track(self, lobby, "room", "ada"); });
    REQUIRE(eventually([&] { return waits == sent; }));
  }
}

TEST_CASE("the workers of a caller and of a service pass on its job and its reply") {
  std::atomic<int> jobs_in_caller{0}, replies_in_server{0}, replies{0};
  std::atomic<std::thread::id> caller, server;
  worker_site site{4, true};
  const auto lobby = site.start();
  std::promise<void> is_watching;
  const auto worker = site.system.spawn([&](witness<>* self) {
    self->on_request = [&] { jobs_in_caller += std::this_thread::get_id() == caller ? 1 : 0; };
    is_watching.set_value();
    return caf::behavior{[&](std::int32_t x) {
      server = std::this_thread::get_id();
      std::this_thread::sleep_for(50ms); // In a slow build, the shard is not lent for a while.
      return x;
    }};
  });
  is_watching.get_future().wait();
  REQUIRE(lobby.track(worker, "workers", "ada"));
  const auto workers = service<caf::actor>{"workers"}.any(lobby);
  CHECK(eventually([&] {
    const int before = replies;
    site.in_worker([&](witness<>* self) {
      self->on_response = [&] {
        replies_in_server += std::this_thread::get_id() == server ? 1 : 0;
      };
      caller = std::this_thread::get_id();
      send_request(self, workers, std::int32_t{1}, patience).then([&](std::int32_t /*reply*/) {
        ++replies;
      });
    });
    return eventually([&] { return replies > before; }) && jobs_in_caller != 0
           && replies_in_server != 0;
  }));
}

TEST_CASE("a shard does not wait for a worker that never returns") {
  std::atomic<std::size_t> listed{0};
  worker_site site{2, GENERATE(true, false)};
  const auto lobby = site.start();
  gate end;
  site.occupy_worker(end);
  site.in_worker([&listed, lobby, wait = end.waiter()](auto* self) {
    while (listed < 100) {
      worker_site::track(self, lobby, "room", std::to_string(listed));
      if (!eventually([&] { return lobby.count("room") > listed; })) return;
      ++listed;
    }
    wait();
  });
  CHECK(eventually([&] { return listed == 100; }));
}

TEST_CASE("more actors than workers send a track, and then wait for the shard in each way") {
  std::atomic<int> updated{0};
  worker_site site{GENERATE(1, 2, 16), true};
  const auto lobby = site.start();
  for (int i = 0; i < 90; ++i)
    site.in_worker([&, i](caf::event_based_actor* self) {
      const update_msg change{self->address(), "room", std::to_string(i), {{"n", i}}};
      worker_site::track(self, lobby, "room", change.key);
      if (i % 3 == 0 && lobby.update(change.who, "room", change.key, change.meta)) ++updated;
      if (i % 3 == 1 && lobby.async(change).get()) ++updated;
      if (i % 3 == 2 && ask<update_reply>(site.system, lobby.shard(0), change)) ++updated;
    });
  CHECK(eventually([&] { return updated == 90; }));
}

TEST_CASE("a blocking call times out if its actor holds a lock that the handler needs") {
  std::mutex shared;
  std::atomic<errc> result{errc::none};
  worker_site site{GENERATE(1, 2), true};
  const auto lobby = site.start({.diff = [&](const auto& /*context*/, const diff& /*all*/) {
    const std::lock_guard lock{shared};
  }});
  site.in_worker([&](auto* self) {
    const std::lock_guard lock{shared};
    worker_site::track(self, lobby, "room", "ada");
    result = code(lobby.with_timeout(10ms).track_lease("room", "bob", {}, 1min));
  });
  CHECK(eventually([&] { return result == errc::timed_out; }));
}

TEST_CASE("a handler that blocks in a backlog keeps no earlier caller waiting") {
  std::atomic<int> diffs{0}, sent{0}, replies{0};
  worker_site site{4, true};
  gate first, later;
  const auto lobby = site.start({.diff = [&diffs, wait = first.waiter(), stop = later.waiter()](
                                             const auto& /*context*/, const diff& /*changes*/) {
    if (++diffs == 2) wait();
    if (diffs == 6) stop();
  }});
  const auto who = site.system.spawn(stays_idle);
  const update_msg change{who.address(), "room", "ada", {}};
  REQUIRE(lobby.track(who, "room", "ada"));
  static_cast<void>(lobby.async(change));
  for (int i = 0; i < 10; ++i)
    site.system.spawn([&, change](caf::event_based_actor* self) {
      send_request(self, lobby, change, patience).then([&](const update_reply& /*ref*/) {
        ++replies;
      });
      ++sent;
    });
  CHECK(eventually([&] { return sent == 10; }));
  first.open();
  CHECK(eventually([&] { return replies == 3; }));
  later.open();
  CHECK(eventually([&] { return replies == 10; }));
}

TEST_CASE("a reply does not wait for the destructor of its update function") {
  std::atomic<bool> has_reply{false}, has_waited{false};
  worker_site site{4, true};
  const auto lobby = site.start();
  const auto who = site.system.spawn(stays_idle);
  REQUIRE(lobby.track(who, "room", "ada"));
  site.system.spawn([&](caf::event_based_actor* self) {
    std::shared_ptr<void> captured{nullptr, [&](void* /*none*/) {
                                     has_waited = eventually([&] { return has_reply.load(); });
                                   }};
    // The pause lets the caller become idle, so that its reply must wake it.
    update_with_msg change{who.address(), "room", "ada",
                           [last = std::move(captured)](const meta& before) {
                             std::this_thread::sleep_for(20ms);
                             return before;
                           }};
    send_request(self, lobby, std::move(change), patience).then([&](const update_reply& /*ref*/) {
      has_reply = true;
    });
  });
  CHECK(eventually([&] { return has_waited.load(); }));
}

TEST_CASE("the receivers of one message run side by side if they take long") {
  std::atomic<int> begun{0}, met{0};
  worker_site site{16, true};
  const auto lobby = site.start();
  std::vector<caf::actor> members;
  for (const auto* key : {"a", "b", "c"}) {
    members.push_back(site.system.spawn([&] {
      return caf::behavior{[&](std::int32_t round) {
        ++begun;
        if (eventually([&] { return begun >= 3 * round; })) ++met;
      }};
    }));
    REQUIRE(lobby.track(members.back(), "room", key));
  }
  for (std::int32_t round = 1; round <= 10; ++round) {
    site.in_worker([&, round](auto* /*self*/) {
      compat::anon_send(lobby.shard(0), dispatch_msg{"room", caf::make_message(round)});
    });
    REQUIRE(eventually([&] { return met == 3 * round; }));
  }
}

void call_until(const std::atomic<bool>& is_over, std::atomic<int>& replies,
                caf::event_based_actor* self, const tracker& lobby) {
  if (is_over) return;
  send_request(self, lobby, untrack_msg{self->address(), "room", "ada"}, patience)
      .then(
          [&is_over, &replies, self, lobby] {
            ++replies;
            call_until(is_over, replies, self, lobby);
          },
          [](const caf::error& /*stopped*/) {});
}

TEST_CASE("an actor that calls a shard in a loop does not keep the only free worker") {
  std::atomic<bool> is_over{false};
  std::atomic<int> turns{0}, replies{0};
  worker_site site{2, GENERATE(true, false)};
  const auto lobby = site.start();
  gate end;
  site.occupy_worker(end);
  site.in_worker([&](auto* self) { call_until(is_over, replies, self, lobby); });
  for (int i = 1; i <= 20 && turns == i - 1; ++i) {
    const int wanted = replies + 20;
    CHECK(eventually([&] { return replies >= wanted; }));
    site.system.spawn([&](caf::event_based_actor* /*self*/) { ++turns; });
    CHECK(eventually([&] { return turns == i; }));
  }
  is_over = true;
}

TEST_CASE("slow handlers occupy at most one worker for each shard, and never the last one") {
  const int workers = GENERATE(2, 16);
  constexpr int shards = 3, rounds = 4, senders = 8;
  std::atomic<int> occupied{0}, excess{0}, joins{0};
  worker_site site{workers, true};
  auto options = undisturbed();
  options.pool_size = shards;
  const auto take_long = [&](const auto& /*context*/, const diff& changes) {
    if (!has_join(changes)) return;
    const int own = compat::is_scheduled_actor() ? 1 : 0;
    if ((occupied += own) > std::min(shards, workers - 1)) ++excess;
    std::this_thread::sleep_for(100ms);
    occupied -= own;
    for (const auto& topic : changes) joins += static_cast<int>(topic.joins.size());
  };
  const auto lobby = site.start({.diff = take_long}, options);
  for (int round = 1; round <= rounds; ++round) {
    for (int i = 0; i < senders; ++i)
      site.in_worker(
          [&, i](auto* self) { worker_site::track(self, lobby, std::to_string(i), "a"); });
    REQUIRE(eventually([&] { return joins == round * senders; }));
  }
  CHECK(excess == 0);
}

TEST_CASE("with all workers busy for a minute, a node serves its peers and blocking calls") {
  constexpr int workers = 4;
  std::atomic<int> busy{0}, leaves{0};
  worker_site site{workers, true};
  test_system other;
  const scoped_node here{start_cluster(site.system, {.node_name = "a"}).value()};
  const scoped_node there{
      start_cluster(other.get(), {.node_name = "b", .seeds = {here->listen()}}).value()};
  const tracker_options options{.name = "lobby", .down_period = 20s};
  const auto lobby = site.start({}, options, *here);
  const auto count_leaves = [&](const auto& /*context*/, const diff& changes) {
    for (const auto& topic : changes) leaves += static_cast<int>(topic.leaves.size());
  };
  const auto peer = other.started(options, scripted_handler({.diff = count_leaves}), *there);
  gate end;
  for (int i = 1; i <= workers; ++i) {
    site.in_worker([&busy, lobby, wait = end.waiter()](auto* self) {
      worker_site::track(self, lobby, "busy", "ada");
      ++busy;
      wait();
    });
    REQUIRE(eventually([&] { return busy == i; }));
  }
  REQUIRE(eventually([&] { return peer.count("busy") == workers; }));
  for (std::size_t second = 1; second <= sample_of(60); ++second) {
    std::this_thread::sleep_for(1s);
    REQUIRE(lobby.track_lease("from a", std::to_string(second), {}, 1h));
    REQUIRE(peer.track_lease("from b", std::to_string(second), {}, 1h));
    REQUIRE(eventually(
        [&] { return peer.count("from a") == second && lobby.count("from b") == second; }));
  }
  CHECK(leaves == 0);
}

TEST_CASE("an actor system may end while a worker has borrowed a shard") {
  const int workers = GENERATE(1, 2, 16);
  for (std::uint64_t round = 0; round < sample_of(20); ++round) {
    std::atomic<int> responses{0};
    {
      worker_site site{workers, round % 2 == 0};
      const auto lobby = site.start();
      site.in_worker([&responses, lobby, round](auto* self) {
        send_request(self, lobby, track_msg{self->address(), "room", "ada"}, patience)
            .then([&](const track_reply& /*ref*/) { ++responses; },
                  [&](const caf::error& /*stopped*/) { ++responses; });
        caf::anon_send_exit(lobby.as_actor(), round % 4 < 2 ? caf::exit_reason::kill
                                                            : caf::exit_reason::user_shutdown);
      });
      REQUIRE(eventually([&] { return !lobby.running(); }));
    }
    CHECK(responses == 1);
  }
}

} // namespace
} // namespace idle_tests
