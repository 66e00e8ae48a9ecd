// Runs in which work takes time.
//
// Each shard and its subscribers have a mailbox, and handle one message at a time. A frame, a
// change, a call of the handler and a message to a subscriber have a cost in microseconds. The
// links are healthy: `world` simulates the faults.
//
// Each function throws `violation` if a check fails, and prints its figures unless the stream is
// null.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <iosfwd>

namespace rollcall::sim {

/// Node 0 has the handler and the subscribers. Each other node makes calls at these rates per
/// second.
struct steady_load {
  int nodes = 2;
  int shards = 1;
  int updates = 0;    ///< They are spread over the shards.
  int dispatches = 0; ///< They go to node 0.
  int syncs = 0;
  int visits = 0;   ///< A visitor tracks, dispatches and untracks.
  int burst = 0;    ///< So many visitors arrive at once, a single time.
  int restarts = 0; ///< So many shards of any node restart during the run.
  std::chrono::microseconds round_trip{300};
  std::chrono::microseconds handler{0};    ///< The cost of one diff.
  int subscribers = 0;                     ///< Each shard has so many.
  std::chrono::microseconds subscriber{5}; ///< The cost of one diff for the slowest of them.
  std::uint64_t seed = 1;
  int chatters = 0; ///< The actions of `users` who dispatch, in the topic of all messages.
  int lurkers = 0;  ///< Those of `users` in a topic without messages.
  std::size_t frame_size = 0; ///< It replaces `max_frame_presences`.
  std::size_t room_size = 0;  ///< The pacer counts this many deliveries for each message.

  /// Returns a load that batching can serve.
  static steady_load drawn(std::uint64_t seed);
};

/// The worst values of a run, at node 0.
struct load_figures {
  std::chrono::microseconds age{
      0}; ///< From a change until the handler and the subscribers have it.
  std::chrono::microseconds dispatch{0}; ///< From a dispatch until its delivery.
  std::chrono::microseconds sync{0};
  std::chrono::microseconds wait{0}; ///< The time that a message spent in a shard's mailbox.
  std::size_t mailbox = 0;           ///< The length of the mailbox of a shard or a subscriber.
  std::size_t diffs = 0;
  std::size_t changes = 0;
  std::size_t frames = 0;
};

/// Checks S21 to S24, the history of node 0, and L6:
/// no change, dispatch, sync or queued message takes 250 ms longer than
/// the network needs, and no mailbox has 1,000 messages.
load_figures run_under_load(const steady_load&, std::ostream* story = nullptr);

/// L6: a dispatch follows a burst of joins that fills the send window several times.
void dispatch_after_burst(std::ostream* story = nullptr);

} // namespace rollcall::sim
