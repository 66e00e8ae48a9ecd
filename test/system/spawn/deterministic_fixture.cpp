// CAF 1.x: a tracker in CAF's deterministic fixture behaves the same in every run.
#include "fixture_service.hpp"

#include <caf/scheduled_actor/flow.hpp>
#include <caf/test/caf_test_main.hpp>
#include <caf/test/fixture/deterministic.hpp>
#include <caf/test/test.hpp>

#include <rollcall/rollcall.hpp>
#include <string>
#include <thread>

namespace {

using namespace std::chrono_literals;
using fixture = caf::test::fixture::deterministic;

caf::behavior member(caf::event_based_actor* self, const rollcall::tracker_actor& lobby,
                     const std::string& name) {
  self->mail(rollcall::track_msg{self->address(), "room", name})
      .request(lobby, 5s)
      .then([](const rollcall::track_reply&) {});
  return {[](int) {}};
}

caf::behavior listener(caf::event_based_actor* self, const rollcall::tracker_actor& lobby,
                       std::string* log) {
  self->mail(rollcall::subscribe_msg{})
      .request(lobby, 5s)
      .then([](const rollcall::subscribe_reply&) {});
  return {[](const rollcall::state_msg&) {},
          [log](const rollcall::diff_msg& change) {
            for (const auto& one : change.changes->front().joins) *log += "+" + one.key;
            for (const auto& one : change.changes->front().leaves) *log += "-" + one.key;
          }};
}

} // namespace

TEST("a spawned tracker gives the same diffs in 1000 runs, and needs no stop") {
  // The runs share one fixture. In CAF 1.1.0, its destructor races with CAF's printer thread.
  std::string log;
  fixture test;
  rollcall::tracker_actor lobby;
  for (int run = 0; run < 1000; ++run) {
    if (lobby) test.inject_exit(lobby);
    test.dispatch_messages();
    log.clear();
    lobby = test.sys.spawn<rollcall::tracker_impl>(rollcall::tracker_options{.pool_size = 4});
    const auto watcher = test.sys.spawn(listener, lobby, &log);
    test.dispatch_messages();

    const auto ada = test.sys.spawn(member, lobby, "ada");
    test.expect<rollcall::track_msg>().from(ada).to(lobby);
    const auto bob = test.sys.spawn(member, lobby, "bob");
    test.dispatch_messages();
    test.inject_exit(ada);
    require(rollcall::find_tracker(lobby)->track_lease("room", "device", {}, 10s).has_value());
    test.advance_time(9s);
    test.dispatch_messages();
    require_eq(log, "+ada+bob-ada+device");
    test.advance_time(2s);
    test.dispatch_messages();
    require_eq(log, "+ada+bob-ada+device-device");
  }
}

WITH_FIXTURE(fixture) {

  TEST("start_tracker and its blocking calls work in the fixture") {
    const auto lobby = rollcall::start_tracker(sys, {}, {.name = "lobby", .pool_size = 2});
    require(lobby.has_value());
    const auto ada = sys.spawn(member, lobby->as_actor(), "ada");
    dispatch_messages();
    check_eq(lobby->count("room"), 1U);
    check_eq(lobby->stats()->presences, 1U);
    check(lobby->stop().has_value());
  }

  TEST("the names for services work in the fixture") {
    const auto lobby = sys.spawn<rollcall::tracker_impl>(rollcall::tracker_options{});
    std::string heard;
    const auto ada = sys.spawn(service_member, lobby, &heard);
    dispatch_messages();
    check_eq(heard, "+ada any all ");
    const auto signal = rollcall::wait_for_shutdown_signal(lobby);
    check(rollcall::code_of(signal.error()) == rollcall::errc::would_deadlock);
    SECTION("the actor exits with the tracker") {
      inject_exit(lobby);
      dispatch_messages();
      check(terminated(ada));
    }
    SECTION("the fixture may end while both run") { caf::anon_mail("unread").send(ada); }
  }

  TEST("a typed service works with mail and flows, and its worker retires") {
    using worker_actor = caf::typed_actor<caf::result<int>(int), caf::result<void>(bool)>;
    const rollcall::service<worker_actor> workers{"workers"};
    const auto lobby = sys.spawn<rollcall::tracker_impl>(rollcall::tracker_options{});
    const auto worker = sys.spawn([&](worker_actor::pointer self) -> worker_actor::behavior_type {
      const rollcall::own_presence me{self, lobby};
      me.set(workers.topic_for(self), "w");
      return {[](int x) { return 2 * x; }, [=](bool) { me.retire([self] { self->quit(); }); }};
    });
    dispatch_messages();
    int sum = 0;
    sys.spawn([&](caf::event_based_actor* self) {
      self->mail(1).request(workers.any(lobby), 1s).then([&](int x) { sum += x; });
      self->mail(10).request(workers.sticky(lobby, "id"), 1s).as_observable().for_each([&](int x) {
        sum += x;
      });
      self->mail(true).send(workers.by_key(lobby, "w"));
    });
    dispatch_messages();
    check_eq(sum, 22);
    check(terminated(worker));
  }

  TEST("what needs threads or would wait for the test is refused") {
    const auto lobby = sys.spawn<rollcall::tracker_impl>(rollcall::tracker_options{});
    dispatch_messages();
    const auto handle = rollcall::find_tracker(lobby).value();
    std::thread::id callback_thread;
    const auto note_thread = [&](const auto&) { callback_thread = std::this_thread::get_id(); };
    check(handle.async(rollcall::stats_msg{}, note_thread).has_value());
    check(callback_thread == std::this_thread::get_id());
    check(!handle.subscribe(rollcall::on_all(), {}));
    check(!rollcall::start_cluster(sys, {.node_name = "a"}));
    check(rollcall::code_of(handle.stop().error()) == rollcall::errc::would_deadlock);
  }

} // WITH_FIXTURE(fixture)

CAF_TEST_MAIN(caf::id_block::rollcall)
