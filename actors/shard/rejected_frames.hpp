// Tells operators why the changes of a peer do not arrive.
#pragma once

#include "actors/callbacks/notices.hpp"
#include "actors/state/tracker_state.hpp"
#include "cluster/wire/frame.hpp"
#include "cluster/wire/packet.hpp"

namespace rollcall::actors {

inline const char* explain_fault(cluster::frame_fault fault) {
  switch (fault) {
  case cluster::frame_fault::too_many_presences:
    return "it has too many presences: use the same limits.max_frame_presences on both nodes";
  case cluster::frame_fault::newer_version:
    return "it needs a newer version of the protocol: upgrade this node";
  case cluster::frame_fault::forged:
    return "it names another node as its sender: check which program runs there";
  case cluster::frame_fault::damaged:
  case cluster::frame_fault::none:
    break;
  }
  return "it is damaged or has an invalid presence: if this repeats, upgrade that node, and check "
         "its memory and the proxies between the two nodes";
}

/// The text depends only on the peer and the fault, so `notify` throttles it.
inline void log_rejected_frame(const tracker_state& home, std::string_view peer,
                               cluster::frame_fault fault) {
  const bool is_newer = fault == cluster::frame_fault::newer_version;
  notify({notice_level::warning, "frame_rejected",
          is_newer ? errc::unknown_version : errc::bad_frame, home.node_name(), home.name(),
          "a frame of " + cluster::printable(peer, 64) + " was rejected, because "
              + explain_fault(fault)});
}

} // namespace rollcall::actors
