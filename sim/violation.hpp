// A failed check. Its text begins with the violated invariant:
//
//   S1  at rest, all live nodes show the presences that the owners hold
//   S2  the own slice equals the acknowledged operations
//   S3  at rest, no acknowledged presence of a living owner is lost
//   S4  no presence of an ended life comes back; none of a permdown one stays
//   S5  a replica's clock only grows, and a copy forgets no known clock
//   S6  every copy is sound and complete, also after loss, damage, duplicates and lies
//   S7  a part is never applied over a gap or out of order
//   S8  at rest, the result does not depend on the order of delivery
//   S9  no older presence replaces a newer one; a (topic, key, actor) lives at most once
//   S10 the sum of all diffs equals the results of reads
//   S11 every queue, log, frame and table is within its limit
//   S12 presences of a leaving node are shown until its lease ends, or they are untracked or moved
//   S13 a join takes over exactly one presence of its key from a leaving node, if there is one
//   S14 the audit never finds a copy wrong
//   S15 when a drain is acknowledged, all linked peers have heard of it
//   S16 a node that is ready has what its peers had when it started, or names the peer
//   S17 a presence that left while its replica was down does not join again; the others do in time
//   S20 a node that starts during a drain is soon ready, and lists the drained presences as its peers do
//   L1  after healing, all nodes agree within the heartbeat interval and two broadcast periods
//   L2  an idle cluster pulls nothing
//   L3  dead nodes are called down in time, and living ones are not
//   L4  a copy is current in time, or hidden, or its node says that it is behind
//   L5  a transfer takes at most 1.5 times the time and 1.2 times the bytes that its line needs
//   L6  under a load that batching can serve, delays and mailboxes stay bounded (load_runs.hpp)
#pragma once

#include <stdexcept>
#include <string>
#include <string_view>

namespace rollcall::sim {

struct violation : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// Returns "S4" for "S4: …" and "at 1200 ms: S4: …"; nothing for other texts.
std::string_view invariant_of(std::string_view text) noexcept;

} // namespace rollcall::sim
