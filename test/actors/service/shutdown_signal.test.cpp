#include "rollcall/service.hpp"
#include "test/support/fixture.hpp"

#include <csignal>

using namespace fixture;

TEST_CASE("wait_for_shutdown_signal returns at a signal or an exit, and restores the handlers") {
  const auto handler_of = [](int number) {
    struct sigaction action = {};
    sigaction(number, nullptr, &action);
    return action.sa_handler;
  };
  const auto term = handler_of(SIGTERM);
  const auto interrupt = handler_of(SIGINT);
  test_system system;
  const auto lobby = system.started();
  for (const int number : {SIGTERM, SIGINT, 0}) {
    auto result = std::async(std::launch::async, [&] { return wait_for_shutdown_signal(lobby); });
    CHECK(
        eventually([&] { return handler_of(SIGTERM) != term && handler_of(SIGINT) != interrupt; }));
    if (number != 0)
      CHECK(std::raise(number) == 0);
    else
      caf::scoped_actor(system.get())->send_exit(lobby.as_actor(), make_error(errc::name_in_use));
    CHECK(code(result.get()) == (number != 0 ? errc::none : errc::name_in_use));
    CHECK(handler_of(SIGTERM) == term);
    CHECK(handler_of(SIGINT) == interrupt);
  }
}

TEST_CASE("wait_for_shutdown_signal fails with the error of a start") {
  test_system system;
  const auto lobby =
      system.get().spawn<rollcall::tracker_impl>(rollcall::tracker_options{.pool_size = 0});
  CHECK(code(rollcall::wait_for_shutdown_signal(lobby)) == errc::bad_option);
  CHECK(code(wait_for_shutdown_signal(rollcall::tracker{})) == errc::no_such_tracker);
}
