// The state of a node, shared by its cluster_node values, by the trackers that use it and by
// its keeper (node_keeper.hpp).
//
// Thread-safety: any thread. Keeps no actor alive after the node has ended.
#pragma once

#include "actors/messages/call.hpp"
#include "actors/callbacks/callback_set.hpp"
#include "actors/callbacks/callbacks.hpp"
#include "cluster/caf/messages.hpp"
#include "cluster/caf/tls.hpp"
#include "rollcall/cluster.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

namespace rollcall {

namespace actors {
class tracker_state;
} // namespace actors

struct actors::node_state : std::enable_shared_from_this<actors::node_state> {
  caf::actor_system* system = nullptr; ///< valid until the node has ended
  caf::actor endpoint;                 ///< null while it is restarted
  std::string name;
  std::string cluster_name;
  start_gate start;
  start_gate closed; ///< Is finished by `end`.
  std::string listen; ///< set by the start, as is `advertise`
  std::string advertise;
  std::size_t max_message_bytes = link_limits{}.max_message_bytes;
  std::size_t max_write_queue = link_limits{}.max_write_queue;
  bool has_seeds = false;
  bool expects_peers = false; ///< It has seeds or a fixed port, so it may have been in a cluster.
  millis link_timeout = link_timeouts{}.silence;
  millis frozen_before{0}; ///< The freezes of the process before this node was made.

  mutable std::mutex mutex;                 // for `endpoint` and all below
  std::shared_ptr<cluster::tls_source> tls; ///< null: plain TCP
  caf::actor keeper;                        // null if it has ended
  caf::actor_addr broker;                   ///< of the links
  bool ended = false;
  problem stopping; ///< why it accepts no more trackers
  problem fatal; ///< why the node left the cluster

  /// Returns `keeper`.
  caf::actor actor() const;
  /// Names, a topic and CAF's header take at most this much of a message.
  static constexpr std::size_t message_overhead = 8 * 1024;
  /// Returns the limit for a message to that actor if a link of the cluster leads to it.
  std::optional<std::size_t> link_limit_of(const caf::strong_actor_ptr&) const;

  // -- observers -----------------------------------------------------------------
  using callback = std::function<void(const cluster_event&)>;
  struct observer {
    std::shared_ptr<actors::callback_queue> queue;
    const callback* call; // owned by the queue, valid inside its functions
  };
  std::map<std::uint64_t, observer> observers;
  callback_set callbacks; ///< The queues of the observers. It needs no lock.
  std::map<std::string, cluster_event> up;                 ///< the peer_up of each link, by node
  bool observed = false;                                   ///< somebody has observed
  std::vector<cluster_event> early; ///< for the first observer: what came before it

  /// Passes the event to all observers.
  void tell(const cluster_event&);
  /// Sends a `warning` event to the observers and the log.
  void warn(std::string text) const;
  /// Returns what a new observer gets first. Requires the mutex.
  std::vector<cluster_event> take_first_events();
  /// The observer gets the present links first, and the first observer also what
  /// happened before it: a seed that refuses does so within a millisecond. Returns null if no
  /// thread can be started.
  std::shared_ptr<actors::callback_queue> add_observer(std::uint64_t id, callback);
  void remove_observer(std::uint64_t id);
  bool has_links() const;

  // -- trackers ------------------------------------------------------------------
  std::vector<std::weak_ptr<actors::tracker_state>> trackers;
  std::vector<std::shared_ptr<actors::tracker_state>> all_trackers() const;

  /// The pointer in the cluster_node values of users.
  std::weak_ptr<node_state> value;
  std::shared_ptr<node_state> make_value();
  bool has_value() const;

  /// Returns why no tracker can start on the node; else none.
  problem refusal() const;
  /// The endpoint and the keeper have ended. Observers still get the events so far.
  /// `failure`: why the start has failed, if it has.
  void end(const problem& failure = {});
};

namespace actors {
/// Returns how long a lease that has expired during a freeze still lasts. `node` may be null.
inline millis grace_after_freeze(const tracker_options& x, const node_state* node) {
  return (node != nullptr ? node->link_timeout : link_timeouts{}.silence)
         + x.link_grace.value_or(x.effective_down_period());
}
} // namespace actors

/// The nodes of this process, one for each actor system.
namespace actors::nodes {
/// Returns false if the system has a node that has not ended.
bool add(const caf::actor_system&, const std::shared_ptr<actors::node_state>&);
void remove(const actors::node_state*);
/// Returns the node of that system; null if there is none.
std::shared_ptr<actors::node_state> find(const caf::actor_system&);
} // namespace actors::nodes

} // namespace rollcall
