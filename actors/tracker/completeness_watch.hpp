// Notices when a tracker first has the presences of all its peers, even if nobody asks then.
//
// A later check could not tell: to it, a peer that has just crashed looks like one that has not
// connected yet. This watch gives up on no peer, so it has nothing to warn of.
//
// Thread-safety: none. It is part of the tracker's actor.
#pragma once

#include "actors/tracker/ready_requests.hpp"

#include <memory>

namespace rollcall::actors {

class completeness_watch {
public:
  completeness_watch(const actor_work& owner, caf::local_actor& self,
                     const std::shared_ptr<tracker_state>& home)
      : owner_(owner), self_(self), home_(home) {}

  /// Checks until it can set `known_readiness::was_complete`. Requires a started tracker that has a
  /// node.
  void start() { check_later(); }

private:
  void check_later();
  void check();
  bool is_ready(const cluster::node_snapshot&) const;
  bool is_complete(const cluster::node_snapshot&) const;

  const actor_work& owner_;
  caf::local_actor& self_;
  std::weak_ptr<tracker_state> home_;
  const cluster::instant alone_at_ = running_now(self_.home_system()) + detail::default_alone_after;
};

} // namespace rollcall::actors
