// Whether this node knows who is on the others, or has just started.
//
// Queries by message, subscriptions, dispatches and asks wait for that by themselves. After 4.5 s,
// they fail with `not_delivered`, except that a subscription begins with what is known, and a
// dispatch that is no request goes to the known receivers. Both log a notice. Tracks work at once,
// but no call overtakes a waiting call of its sender in its topic.
//
// Only the reads of `tracker` cannot wait. The first one logs `not_ready` if it comes too early:
//
//     if (auto done = rollcall::wait_until_ready(tracker); !done)
//       return fail(rollcall::render(done.error()));
//     tracker.list("room:1");          // empty: nobody is there
//
// A node is ready when it has merged the presences that its peers had when it first heard from
// them. It waits for as long as they keep arriving. It stops waiting for a linked peer after 20 s
// without progress, and for a peer that it cannot connect to after 10 s; a `warning` event then
// names that peer. A node on port 0 without seeds is ready at once. Any other node is ready alone
// if it has no link after `alone_after`, since every cluster has a first node. A node is not ready
// if its seeds reject it, or if it has no tracker in common with any peer. Once it is ready, a node
// stays ready.
//
// The node defaults to the tracker's own. A tracker that has none is ready at once.
//
// Thread-safety: a `ready_check` may be used by any thread; calls wait for each other. They block
// like `tracker::stats`, and must not be made inside a handler. An actor sends `ready_msg` instead.
#pragma once

#include "rollcall/cluster.hpp"
#include "rollcall/tracker.hpp"

#include <memory>
#include <string>

namespace rollcall {

class ready_check {
public:
  /// `alone_after`: how long to wait for the first answer of a seed.
  explicit ready_check(tracker, cluster_node = {},
                       millis alone_after = detail::default_alone_after);
  ~ready_check();
  ready_check(ready_check&&) noexcept;
  ready_check& operator=(ready_check&&) noexcept;

  /// Says what has not arrived yet; empty once everything has. Ask again after a moment.
  std::string missing();

private:
  struct impl;
  std::unique_ptr<impl> impl_;
};

/// Errors: timed_out after `most`, with what is missing; those of `tracker::stats` and, at once, of
/// `cluster_node::peers`: name_in_use.
[[nodiscard]] expected<void> wait_until_ready(const tracker&, const cluster_node& = {},
                                              millis most = millis{30'000});

} // namespace rollcall
