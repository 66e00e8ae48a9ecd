// All ways to stop a tracker have the same effects.
#include "cluster/runtime/caf_system.hpp"
#include "rollcall/request.hpp"
#include "rollcall/service.hpp"
#include "test/support/fixture.hpp"

#include <atomic>
#include <future>

namespace {

using namespace fixture;

const std::vector<std::string> ways_to_stop{"stop",         "graceful_permdown", "stop_msg",
                                            "permdown_msg", "exit message",      "scoped_tracker"};

/// Returns when the stop is reported. The result is false if it has failed.
bool stop_by(const std::string& way, caf::actor_system& system, const rollcall::tracker& lobby) {
  const auto actor = lobby.as_actor();
  if (way == "stop") return static_cast<bool>(lobby.stop());
  if (way == "graceful_permdown") return static_cast<bool>(lobby.graceful_permdown());
  if (way == "stop_msg") return tell(system, actor, rollcall::stop_msg{}) == errc::none;
  if (way == "permdown_msg") return tell(system, actor, rollcall::permdown_msg{}) == errc::none;
  if (way == "scoped_tracker") {
    const rollcall::scoped_tracker guard{lobby};
    return true;
  }
  caf::anon_send_exit(actor, caf::exit_reason::user_shutdown);
  return exit_reason_of(actor) == caf::exit_reason::user_shutdown;
}

TEST_CASE("each way to stop serves the requests that were sent before it") {
  const auto way = GENERATE(from_range(ways_to_stop));
  const bool is_starting = GENERATE(false, true);
  CAPTURE(way, is_starting);
  std::promise<void> go;
  const auto block = [open = go.get_future().share()] { open.wait(); };
  test_system system;
  const auto handler = scripted_handler({.init =
                                             [=](const auto& /*context*/) {
                                               if (is_starting) block();
                                               return rollcall::init_result::ok();
                                             },
                                         .info = [=](const auto&, const auto&) { block(); }});
  const auto lobby =
      rollcall::find_tracker(system.get().spawn<rollcall::tracker_impl>(handler, patient(1)))
          ->with_timeout(patience);
  if (!is_starting) REQUIRE(lobby.stats());
  static_cast<void>(lobby.async(rollcall::info_msg{}));
  const auto dispatch = [&] {
    return lobby.async(rollcall::dispatch_msg{"room", caf::make_message(1)});
  };
  std::vector<decltype(dispatch())> earlier(100);
  std::ranges::generate(earlier, dispatch);

  auto has_stopped = std::async(std::launch::async, stop_by, way, std::ref(system.get()), lobby);
  if (is_starting)
    std::this_thread::sleep_for(20ms); // Nothing shows that a stop waits for the start.
  else
    CHECK(eventually([&] { return !lobby.running(); }));
  go.set_value();
  CHECK(has_stopped.get());
  CHECK(std::ranges::count_if(earlier, [](auto& reply) { return !reply.get(); }) == 0);
  CHECK(code(dispatch().get()) == errc::shutting_down);
}

TEST_CASE("each way to stop reports its end after a running callback has returned") {
  const auto way = GENERATE(from_range(ways_to_stop));
  const bool is_subscription = GENERATE(false, true);
  CAPTURE(way, is_subscription);
  std::promise<void> go;
  std::atomic<bool> runs{false};
  const auto callback = [&runs, open = go.get_future().share()](const auto&... /*any*/) {
    runs = true;
    open.wait();
    runs = false;
  };
  const notice_kinds notices;
  test_system system;
  const auto lobby = system.started(patient(1));
  if (is_subscription)
    REQUIRE(lobby.subscribe(rollcall::on_all(), {.state = callback}));
  else
    REQUIRE(lobby.async(rollcall::stats_msg{}, callback));
  REQUIRE(eventually([&] { return runs.load(); }));

  auto is_in_order =
      std::async(std::launch::async, [&] { return stop_by(way, system.get(), lobby) && !runs; });
  CHECK(eventually([&] { return !lobby.as_actor(); }));
  std::this_thread::sleep_for(20ms); // An early report would come meanwhile.
  go.set_value();
  CHECK(is_in_order.get());
  CHECK(notices.count("slow_end") == 0);
}

TEST_CASE("a follower gets the reply to its stop_msg before it exits with the tracker") {
  std::atomic<bool> has_reply{false};
  test_system system;
  const auto lobby = system.started(patient(1));
  const auto follower = system.get().spawn([&](caf::event_based_actor* self) -> caf::behavior {
    rollcall::follow(self, lobby, rollcall::on_all());
    rollcall::send_request(self, lobby, rollcall::stop_msg{}, patience).then([&] {
      has_reply = true;
    });
    return {[](const rollcall::diff_msg& /*diff*/) {}};
  });
  CHECK(rollcall::code_of(exit_reason_of(follower)) == errc::shutting_down);
  CHECK(has_reply);
}

TEST_CASE("a stop that a callback asks for does not wait for that callback") {
  const std::string way = GENERATE("stop", "stop_msg");
  CAPTURE(way);
  std::promise<bool> has_stopped;
  const notice_kinds notices;
  test_system system;
  const auto lobby = system.started(patient(1));
  const auto actor = lobby.as_actor();
  REQUIRE(lobby.async(rollcall::stats_msg{}, [&](const auto& /*reply*/) {
    const rollcall::compat::caller_thread mine;
    has_stopped.set_value(stop_by(way, system.get(), lobby));
  }));
  CHECK(has_stopped.get_future().get());
  CHECK_FALSE(exit_reason_of(actor));
  CHECK(notices.count("slow_end") == 0);
}

} // namespace
