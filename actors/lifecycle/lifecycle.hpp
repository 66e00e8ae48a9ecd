// The life of a tracker or a node: what is released when, whatever the reason for its end.
//
//     running             it starts, and serves
//     stopping            its children exit: the shards of a tracker, the trackers of a node
//     releasing           it gives up its name, its journal or port, and its other actors
//     finishing           the application's callbacks return
//     gone                the actor exits, and only now do its monitors fire
//
// Pure: no actor, no clock. `actor_work` carries out the actions.
#pragma once

#include <cstdint>

namespace rollcall::actors {

class lifecycle {
public:
  enum class phase : std::uint8_t { running, stopping, releasing, finishing, gone };
  enum class event : std::uint8_t {
    stop_requested,
    children_exited,
    released,
    callbacks_returned,
    callbacks_overdue,
  };
  enum class action : std::uint8_t {
    none,
    stop_children,
    release,
    await_callbacks,
    exit,
    exit_without_callbacks,
  };

  phase current() const noexcept { return phase_; }

  /// An event that does not belong to the current phase changes nothing.
  action step(event what) noexcept {
    switch (what) {
    case event::stop_requested:
      return advance(phase::running, phase::stopping, action::stop_children);
    case event::children_exited:
      return advance(phase::stopping, phase::releasing, action::release);
    case event::released:
      return advance(phase::releasing, phase::finishing, action::await_callbacks);
    case event::callbacks_returned:
      return advance(phase::finishing, phase::gone, action::exit);
    case event::callbacks_overdue:
      return advance(phase::finishing, phase::gone, action::exit_without_callbacks);
    }
    return action::none;
  }

private:
  action advance(phase from, phase next, action todo) noexcept {
    if (phase_ != from) return action::none;
    phase_ = next;
    return todo;
  }

  phase phase_ = phase::running;
};

} // namespace rollcall::actors
