// The gate that holds back work until a tracker or a node has started.
#include "actors/messages/start_gate.hpp"

#include "test/support/catch.hpp"

#include <string>

using rollcall::actors::start_gate;

// Regression: start_tracker woke before the gate was open, and returned a handle that sent all its
// requests through the tracker's actor.
TEST_CASE("a start gate releases its operations in order, then opens, then calls its waiters") {
  start_gate gate;
  std::string calls;
  const auto note = [&](const char* name) {
    return [&, name](const caf::error& failure) {
      calls += name + std::string{failure ? ":failed " : gate.is_open() ? ":open " : ":closed "};
    };
  };
  gate.wait(note("waiter"));
  gate.hold([&](const caf::error& failure) {
    note("first")(failure);
    gate.hold(note("third"));
  });
  gate.hold(note("second"));
  CHECK(calls.empty());
  SECTION("after a success") {
    gate.finish({});
    gate.hold(note("late"));
    CHECK(calls == "first:closed second:closed third:closed waiter:open late:open ");
  }
  SECTION("after a failure") {
    gate.finish(caf::make_error(caf::sec::runtime_error));
    gate.finish({});
    gate.wait(note("late"));
    CHECK(calls == "first:failed second:failed third:failed waiter:failed late:failed ");
    CHECK(!gate.is_open());
  }
}

TEST_CASE("a start gate that is restarted while it releases operations holds the later ones") {
  start_gate gate;
  bool is_released = false;
  gate.hold([&](const caf::error& /*none*/) {
    gate.restart();
    gate.hold([&](const caf::error& /*none*/) { is_released = true; });
  });
  gate.finish({});
  CHECK_FALSE(is_released);
  CHECK_FALSE(gate.is_open());
  gate.finish({});
  CHECK(is_released);
  CHECK(gate.is_open());
}

TEST_CASE("a start gate releases the operations that it holds again first, and in order") {
  start_gate gate;
  std::string calls;
  const auto note = [&](char name) {
    return [&, name](const caf::error& /*none*/) { calls += name; };
  };
  gate.hold(note('c'));
  gate.hold_again(note('a'));
  gate.hold_again(note('b'));
  CHECK(calls.empty());
  gate.finish({});
  gate.hold_again(note('d'));
  CHECK(calls == "abcd");
}
