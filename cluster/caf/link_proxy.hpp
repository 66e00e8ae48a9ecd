// The handle of an actor on another node. CAF's own proxy drops requests once it is dead, so that
// they time out. This one answers them with an error, as a local actor does.
#pragma once

#include "rollcall/error.hpp"

#include <caf/forwarding_actor_proxy.hpp>

#include <utility>

namespace rollcall::cluster {

class link_proxy final : public caf::forwarding_actor_proxy {
public:
  using forwarding_actor_proxy::enqueue;
  using forwarding_actor_proxy::forwarding_actor_proxy;

  compat::enqueued enqueue(caf::mailbox_element_ptr element, compat::executor* caller) override {
    if (!getf(is_terminated_flag))
      return forwarding_actor_proxy::enqueue(std::move(element), caller);
    compat::reject(*element, make_error(errc::unreachable,
                                        "the actor has exited, or the connection that its handle "
                                        "came over has ended: resolve or find it again"));
    return compat::enqueued(false);
  }
};

} // namespace rollcall::cluster
