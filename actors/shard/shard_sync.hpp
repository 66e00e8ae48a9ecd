// The syncs that wait in one shard for a round trip to every peer. The state machine has the
// protocol.
//
// A sync first asks the endpoint which peers run the tracker. The response also arrives after the
// endpoint's reports of all links that are up, which a shard that has just started may lack. Only
// one such request is open at a time, so that syncs cannot crowd out frames and keepalives.
//
// Thread-safety: none.
#pragma once

#include "actors/shard/shard_services.hpp"
#include "actors/state/sync_groups.hpp"
#include "cluster/gossip/gossip.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <utility>
#include <vector>

namespace rollcall::actors {

class shard_sync {
public:
  /// `run` passes an event to the shard's state machine, and commits the step.
  shard_sync(shard_services context, std::function<void(const cluster::event&)> run)
      : shard_(context), run_(std::move(run)) {}

  void add(const sync_msg&, const reply_to<sync_reply>&);
  /// Call it for each step of the state machine.
  void after_report(const cluster::actions&);
  void endpoint_changed();
  void fail_all(errc);

private:
  /// The callers that share one sync of the state machine.
  using callers = std::vector<reply_to<sync_reply>>;
  using by_timeout = std::map<millis, callers>;

  void ask_endpoint();
  void begin(const cluster::peer_list&);

  shard_services shard_;
  std::function<void(const cluster::event&)> run_;
  // A caller passes through these four in order.
  by_timeout waiting_;                    ///< These came after the open request to the endpoint.
  by_timeout asking_;                     ///< These wait for its response.
  callers beginning_;                     ///< The state machine is taking their sync.
  std::map<std::uint64_t, callers> open_; ///< The key is the number of their sync.
  std::uint64_t requests_ = 0;            ///< Only the response to the latest request counts.
};

} // namespace rollcall::actors
