#include "actors/lifecycle/lifecycle.hpp"

#include "test/support/catch.hpp"

#include <random>
#include <vector>

TEST_CASE("lifecycle: under any events, each part is released once and before the exit") {
  using rollcall::actors::lifecycle;
  using action = lifecycle::action;
  for (unsigned seed = 0; seed < 2000; ++seed) {
    INFO("seed " << seed);
    std::mt19937 random{seed};
    lifecycle life;
    std::vector<action> done;
    for (int i = 0; i < 300; ++i) {
      const auto event = static_cast<lifecycle::event>(random() % 5);
      auto todo = life.step(event);
      if (todo == action::release) REQUIRE(event == lifecycle::event::children_exited);
      if (todo == action::exit) REQUIRE(event == lifecycle::event::callbacks_returned);
      if (todo == action::exit_without_callbacks) {
        REQUIRE(event == lifecycle::event::callbacks_overdue);
        todo = action::exit;
      }
      if (todo != action::none) done.push_back(todo);
    }
    REQUIRE(done
            == std::vector{action::stop_children, action::release, action::await_callbacks,
                           action::exit});
  }
}
