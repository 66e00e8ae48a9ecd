#include "rollcall/subscription.hpp"

#include "actors/callbacks/callbacks.hpp"

namespace rollcall {

subscription::subscription(std::uint64_t id, const std::shared_ptr<actors::callback_queue>& queue)
    : id_(id), gate_(queue) {}

bool subscription::active() const {
  const auto gate = gate_.lock();
  return gate && gate->is_open();
}

// The captures may own this object, so nothing here touches it after the gate is locked.
void subscription::cancel() const {
  if (const auto gate = gate_.lock()) gate->cancel();
}

} // namespace rollcall
