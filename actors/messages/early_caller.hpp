// A base class for those actors of rollcall that do not wait until their tracker is ready, because
// they expect incomplete lists. It covers their messages, and the subscriptions that are for them.
#pragma once

#include <caf/abstract_actor.hpp>
#include <caf/actor_control_block.hpp>

namespace rollcall::actors {

struct early_caller {
  bool is_early = true;
};

inline bool is_early_caller(const caf::strong_actor_ptr& who) {
  const auto* const found = who ? dynamic_cast<const early_caller*>(who->get()) : nullptr;
  return found != nullptr && found->is_early;
}

} // namespace rollcall::actors
