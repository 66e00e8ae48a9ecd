// The calls of a shard that wait for links: broadcasts for room, and `retire` for its replies.
// The endpoint decides when a wait is over (cluster/mesh/dispatch_link.hpp). Broadcasts to large
// rooms also wait for the shard at the other end (cluster/gossip/delivery_windows.hpp).
//
// Thread-safety: none.
#pragma once

#include "actors/shard/shard_services.hpp"
#include "cluster/caf/messages.hpp"
#include "cluster/gossip/delivery_windows.hpp"
#include "cluster/mesh/waiter.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

namespace rollcall::actors {

class link_waits {
public:
  /// Further broadcasts get their replies at once, since their senders evidently do not await them.
  /// This many take at most a quarter of `open_requests::max_bytes`, so they fail no other call.
  static constexpr std::size_t max_waiters = 65'536;

  /// Calls `done` when that node has delivered the messages so far, or the timeout has passed.
  using prober =
      std::function<void(const std::string& node, millis timeout, std::function<void()> done)>;

  link_waits(shard_services context, prober probe) : shard_(context), probe_(std::move(probe)) {}

  /// Keeps the waiters while the link to that node is over half full.
  void await_room(const std::string& node, std::vector<cluster::waiter>);
  /// Counts a message that has left for that many actors of a node. Returns true if its sender
  /// must call `await_deliveries`.
  bool count_deliveries(const std::string& node, std::size_t receivers);
  void await_deliveries(const std::string& node, cluster::waiter);
  /// Takes the events of the state machine. The probes on a lost link must have ended.
  void before_step(const cluster::event&);
  /// Keeps the waiter until the peers have the replies that the endpoint was given so far.
  void await_replies(cluster::waiter);
  /// Ends the waits that the endpoint decides. The destructor ends all.
  void clear();

private:
  void ask_endpoint(cluster::send_dispatch::wait, std::vector<cluster::send_dispatch::route>,
                    std::vector<cluster::waiter>);

  shard_services shard_;
  prober probe_;
  cluster::delivery_windows windows_;
  std::map<std::string, std::vector<cluster::waiter>> for_probe_; ///< By the name of the node.
  std::map<std::uint64_t, std::vector<cluster::waiter>> open_;    ///< The key counts the requests.
  std::uint64_t requests_ = 0;
  std::size_t waiters_ = 0; ///< The sum of the sizes in `open_` and `for_probe_`.
};

} // namespace rollcall::actors
