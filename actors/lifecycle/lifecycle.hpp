// The life of a tracker or a node: what is released when, whatever the reason for its end.
//
//     starting, running   it serves
//     stopping            its children exit: the shards of a tracker, the trackers of a node
//     releasing           it gives up its name, its journal or port, and its other actors
//     finishing           the application's callbacks return
//     gone                the actor exits, and only now do its monitors fire
//
// Pure: no actor, no clock. `actor_work` carries out the actions.
#pragma once

#include <chrono>
#include <cstdint>

namespace rollcall::actors {

class lifecycle {
public:
  using time_point = std::chrono::steady_clock::time_point;

  enum class phase : std::uint8_t { starting, running, stopping, releasing, finishing, gone };
  enum class event : std::uint8_t {
    started,
    stop_requested,
    children_exited,
    released,
    callbacks_busy,
    callbacks_idle,
  };
  enum class action : std::uint8_t {
    none,
    stop_children,
    release,
    check_callbacks,
    check_callbacks_later,
    exit,
    exit_without_callbacks,
  };

  /// A callback may itself be waiting for this exit, so the wait for it must end.
  static constexpr std::chrono::seconds callback_timeout{5};

  phase current() const noexcept { return phase_; }

  /// An event that does not belong to the current phase changes nothing.
  action step(event what, time_point now) noexcept {
    switch (what) {
    case event::started:
      return advance(phase_ == phase::starting, phase::running, action::none);
    case event::stop_requested:
      return advance(phase_ < phase::stopping, phase::stopping, action::stop_children);
    case event::children_exited:
      return advance(phase_ == phase::stopping, phase::releasing, action::release);
    case event::released:
      if (phase_ == phase::releasing) give_up_at_ = now + callback_timeout;
      return advance(phase_ == phase::releasing, phase::finishing, action::check_callbacks);
    case event::callbacks_busy:
      if (phase_ == phase::finishing && now < give_up_at_) return action::check_callbacks_later;
      return advance(phase_ == phase::finishing, phase::gone, action::exit_without_callbacks);
    case event::callbacks_idle:
      return advance(phase_ == phase::finishing, phase::gone, action::exit);
    }
    return action::none;
  }

private:
  action advance(bool applies, phase next, action todo) noexcept {
    if (!applies) return action::none;
    phase_ = next;
    return todo;
  }

  phase phase_ = phase::starting;
  time_point give_up_at_{};
};

} // namespace rollcall::actors
