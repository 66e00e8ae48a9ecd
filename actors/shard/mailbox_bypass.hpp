// Takes the messages to a shard that must not wait in its mailbox: the input of the peers, which
// must survive a restart, and subscriptions, which the tracker routes.
//
// Thread-safety: any thread, also after the shard has exited.
#pragma once

#include "actors/shard/peer_input.hpp"
#include "actors/state/tracker_state.hpp"

#include <memory>
#include <utility>

namespace rollcall::actors {

/// Takes a `subscribe_msg` or an `unsubscribe_msg` that was sent to the shard's own handle.
using subscription_router = void (*)(const std::shared_ptr<tracker_state>&, std::size_t number,
                                     const inner_shard&, caf::mailbox_element_ptr);

class mailbox_bypass {
public:
  mailbox_bypass(const std::shared_ptr<tracker_state>& home, std::uint32_t number,
                 std::shared_ptr<peer_input> input, subscription_router route)
      : home_(home), number_(number), input_(std::move(input)), route_subscription_(route) {}

  /// Returns false if the message belongs in the mailbox of `receiver`. Otherwise it may be moved
  /// from.
  bool take(caf::mailbox_element_ptr&, caf::abstract_actor& receiver) const;

private:
  std::weak_ptr<tracker_state> home_;
  std::uint32_t number_;
  std::shared_ptr<peer_input> input_;
  subscription_router route_subscription_;
};

} // namespace rollcall::actors
