// A base class for the actor of a subscription with callbacks. It tells the shards whether they
// must serve that actor as a follower, because a state would be lost on it.
#pragma once

#include <caf/abstract_actor.hpp>
#include <caf/actor_control_block.hpp>

namespace rollcall::actors {

struct diff_callback {
  bool lacks_state_callback = false;
};

inline bool takes_only_diffs(const caf::strong_actor_ptr& who) {
  const auto* const found = who ? dynamic_cast<const diff_callback*>(who->get()) : nullptr;
  return found != nullptr && found->lacks_state_callback;
}

} // namespace rollcall::actors
