// Recognizes the actors that do not wait until their tracker is ready.
#pragma once

#include "host/host.hpp"

namespace rollcall::actors {

using hosting::early_caller;

inline bool is_early_caller(const caf::strong_actor_ptr& who) {
  const auto* const found = who ? dynamic_cast<const early_caller*>(who->get()) : nullptr;
  return found != nullptr && found->is_early;
}

} // namespace rollcall::actors
