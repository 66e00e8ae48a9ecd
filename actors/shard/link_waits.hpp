// The calls of a shard that wait for links: broadcasts for room, and `retire` for its replies.
// The endpoint decides when a wait is over (cluster/mesh/dispatch_link.hpp).
//
// Thread-safety: none.
#pragma once

#include "actors/shard/shard_services.hpp"
#include "cluster/caf/messages.hpp"
#include "cluster/mesh/waiter.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace rollcall::actors {

class link_waits {
public:
  /// Further broadcasts get their replies at once, since their senders evidently do not await them.
  /// This many take at most a quarter of `open_requests::max_bytes`, so they fail no other call.
  static constexpr std::size_t max_waiters = 65'536;

  explicit link_waits(shard_services context) : shard_(context) {}

  /// Keeps the waiters while the link to that node is over half full.
  void await_room(const std::string& node, std::vector<cluster::waiter>);
  /// Keeps the waiter until the peers have the replies that the endpoint was given so far.
  void await_replies(cluster::waiter);
  /// Ends all waits, as the destructor does.
  void clear();

private:
  void ask_endpoint(cluster::send_dispatch::wait, std::vector<cluster::send_dispatch::route>,
                    std::vector<cluster::waiter>);

  shard_services shard_;
  std::map<std::uint64_t, std::vector<cluster::waiter>> open_; ///< The key counts the requests.
  std::uint64_t requests_ = 0;
  std::size_t waiters_ = 0; ///< The sum of the sizes in `open_`.
};

} // namespace rollcall::actors
