#include "actors/tracker/completeness_watch.hpp"

#include "actors/state/node_state.hpp"

#include <algorithm>

namespace rollcall::actors {

void completeness_watch::check_later() {
  // Most nodes are complete within seconds. One whose seeds never respond must stay nearly idle.
  owner_.run_after(millis{running_now() < alone_at_ ? 100 : 1000}, [this] { check(); });
}

void completeness_watch::check() {
  const auto home = home_.lock();
  if (!home || home->ended() != errc::none
      || home->readiness().is_ready(detail::default_alone_after))
    return;
  const auto judge = [this, actor = self_.address()](const auto& snapshot) {
    post(caf::actor_cast<caf::actor>(actor), [this, snapshot] {
      // A tracker that has given up on its seeds or on a peer is ready, too, so no read is early.
      if (const auto tracker = home_.lock(); tracker && snapshot && is_ready(*snapshot))
        tracker->readiness().has_checked_read = true;
      if (!snapshot || !is_complete(*snapshot)) return check_later();
      if (const auto tracker = home_.lock()) tracker->readiness().was_complete = true;
    });
  };
  collect_snapshot(home, *home->node(), judge, work_kind::bookkeeping);
}

bool completeness_watch::is_ready(const cluster::node_snapshot& snapshot) const {
  const cluster::instant start{0};
  return running_now() >= alone_at_
         && cluster::readiness{start, millis{0}}.evaluate(snapshot, start).ready();
}

bool completeness_watch::is_complete(const cluster::node_snapshot& snapshot) const {
  return cluster::readiness::is_complete(snapshot, std::max(alone_at_ - running_now(), millis{0}));
}

} // namespace rollcall::actors
