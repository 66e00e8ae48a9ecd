#include "actors/node/node_watch.hpp"

#include "actors/callbacks/notices.hpp"
#include "actors/messages/clock.hpp"
#include "actors/state/tracker_registry.hpp"
#include "actors/state/tracker_state.hpp"
#include "cluster/wire/packet.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::actors {

void node_watch::log_freezes() {
  const auto frozen = frozen_time_of(*node_.system);
  if (frozen == logged_ || !freeze_log_.allows(steady_now())) return;
  // The texts differ, so they would use up the lines of a program that has chosen no sink.
  const bool is_first = logged_ == node_.frozen_before;
  const auto length = frozen - std::exchange(logged_, frozen);
  notify({notice_level::warning, "frozen", errc::none, node_.name, "",
          "this process did not run for " + std::to_string(length.count())
              + " ms, so it detects failures later, and its peers may hide its presences: check "
                "its CPU quota, swapping, and pauses of its VM"},
         is_first);
}

std::vector<std::shared_ptr<tracker_state>> node_watch::local_trackers() const {
  auto all = registry::all_of(*node_.system);
  std::erase_if(all, [](const auto& one) { return one->node() || one->has_warned_of_node.test(); });
  return all;
}

void node_watch::log_local_trackers(const std::vector<cluster::peer_contact>& peers) {
  // If all nodes run the same program, none has the tracker that would give the mistake away.
  const auto has_tracker = [](const auto& peer) { return !peer.trackers.empty(); };
  had_tracker_ |= !node_.all_trackers().empty() || std::ranges::any_of(peers, has_tracker);
  for (const auto& local : local_trackers())
    for (const auto& peer : peers)
      if (peer.state == cluster::contact_state::linked
          && (!had_tracker_ || std::ranges::count(peer.trackers, local->name()) != 0)
          && !local->has_warned_of_node.test_and_set())
        notify_misuse(
            node_.name, local->name(),
            "this tracker was started without a node, so it shares no presences with "
                + cluster::printable(peer.name, 64)
                + ": if it should, pass the node to spawn<tracker_impl> or start_tracker");
}

} // namespace rollcall::actors
