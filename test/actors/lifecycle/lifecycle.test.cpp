#include "actors/lifecycle/lifecycle.hpp"

#include "test/catch.hpp"

#include <random>
#include <vector>

TEST_CASE("lifecycle: under any events, each part is released once and before the exit") {
  using rollcall::actors::lifecycle;
  using action = lifecycle::action;
  for (unsigned seed = 0; seed < 2000; ++seed) {
    INFO("seed " << seed);
    std::mt19937 random{seed};
    lifecycle life;
    lifecycle::time_point now{};
    lifecycle::time_point released_at{};
    std::vector<action> done;
    for (int i = 0; i < 300; ++i) {
      now += std::chrono::seconds{random() % 3};
      const auto event = static_cast<lifecycle::event>(random() % 6);
      auto todo = life.step(event, now);
      const bool is_late = now - released_at >= lifecycle::callback_timeout;
      if (todo == action::check_callbacks) released_at = now;
      if (todo == action::release) REQUIRE(event == lifecycle::event::children_exited);
      if (todo == action::exit) REQUIRE(event == lifecycle::event::callbacks_idle);
      if (todo == action::exit_without_callbacks) {
        REQUIRE(is_late);
        todo = action::exit;
      }
      if (todo == action::check_callbacks_later)
        REQUIRE(!is_late);
      else if (todo != action::none)
        done.push_back(todo);
    }
    REQUIRE(done
            == std::vector{action::stop_children, action::release, action::check_callbacks,
                           action::exit});
  }
}
