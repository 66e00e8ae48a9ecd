// Checks one shard of one node.
//
// The observer sums the reports of one machine, as a handler would, and compares the result with
// the reads of that machine and with the history of the owners: invariants S2, S4 to S7, S9 to S11
// and L3 of violation.hpp.
//
// The cost of the checks is proportional to the change: topics and slices that a step changed, and
// from time to time everything.
#pragma once

#include "cluster/gossip/gossip.hpp"
#include "crdt/slice.hpp"
#include "sim/letter.hpp"
#include "sim/truth.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace rollcall::sim {

using cluster::instant;

/// Throws a violation by that machine.
[[noreturn]] void fail(const std::string& what, const cluster::gossip& at);

class observer {
public:
  observer(truth& all, const tracker_options& opt, instant born)
      : truth_(all), opt_(opt), stalled_at_(born) {}

  /// The machine is about to read an undamaged frame.
  void reads(const cluster::gossip&, const letter&, int from, instant now);
  /// The machine is about to be told of a change of that link.
  void link(int node, bool up, instant now);
  /// The machine is about to get a sign of life other than a true frame.
  void hears(const life& l, instant now) { at(l).heard = now; }
  /// The machine is about to read a lie from the node of the link.
  void hears_lie(const life& l, instant now) {
    hears(l, now);
    at(l).has_lied = true;
  }
  /// Sets whether the machine has deferred leaves.
  void defers(bool on) noexcept { has_deferred_ = on; }
  /// Returns true if the frames so far reflect later changes than those up to the copy's prefix, or
  /// if the replica is back and its changes are missing.
  bool is_catching_up(const life&);
  /// The machine is about to get a tick.
  void ticks(instant now);
  /// Checks the result of a step. Returns true if it reported anything. `merges`: of this step.
  bool saw(const cluster::gossip&, const cluster::actions&, std::uint64_t merges, instant now);
  /// Call it when the steps so far are published. Compares their reports with the reads.
  void check_changed_topics(const cluster::gossip&);
  /// After a tick: checks that no replica is shown or kept hidden for too long.
  void check_silence(const cluster::gossip&, instant now) const;
  void check_all(const cluster::gossip&);

  /// Returns what the node shows of a life.
  const fact_list& of(const life&) const;
  std::size_t size() const noexcept { return size_; }
  bool sees(std::string_view topic, std::string_view key) const;
  bool sees_the_dead() const;
  /// Order: key, then ref, then life.
  const std::map<std::string_view, fact_list>& topics() const noexcept { return by_topic_; }

private:
  /// One life as this node sees it.
  struct sight {
    fact_list shown;
    std::vector<bool> identities;  // that are shown
    std::vector<crdt::dot> newest; // by identity, of all that were ever shown
    bool held = false, up = false, final = false, touched = false;
    bool was_held = false;
    bool is_own = false; // The name does not tell: it may be a drained life of an earlier process.
    bool has_lied = false; // It may have announced a clock that it never had.
    bool may_hold_leaves = false; // in a catch-up, and in the batches that finish it
    const life* superseded_by = nullptr;
    bool gone = false; // permdown, perhaps by a lie, and not up since
    int node = -1;
    instant final_at{0};
    crdt::clock_value prefix = 0; // at the last check
    crdt::clock_value cut_at = 0; // the highest of its letters
    std::vector<crdt::interval_set::interval> beyond;
    instant heard{-1};
    std::optional<instant> lease; // shown at least until then, as its node announced
    std::uint64_t forgotten = 0;
    std::optional<instant> back_at;   // when it last came up after being down
    crdt::clock_value back_clock = 0; // the clock that it announced then
  };
  sight& at(const life&);
  bool is_own(const replica_id&);
  /// Returns true if the step copies a peer's view of that life. S20 checks the result.
  bool is_copied(const life& l) const {
    return read_ != nullptr && read_->has_drained_piece && read_->about.front() == &l;
  }

  void own(const crdt::changes&, const cluster::gossip&);
  void folded(const cluster::report&, const cluster::gossip&, instant now);
  void check_moves(const cluster::report&, const cluster::gossip&);
  void check_lease(const fact&, leave_reason, const cluster::gossip&, instant now);
  void kept_out(const letter&, const cluster::gossip&);
  void changed(const std::vector<cluster::replica_event>&, const cluster::gossip&, instant now);
  void check_shown_again(const fact&, const cluster::gossip&, instant now);
  void joined(const fact&);
  void left(const fact&);
  void touch(const life&);
  void check_returned(const life&, const fact&, instant now);
  void check_topic(const cluster::gossip&, std::string_view topic, const fact_list&) const;
  void check_slice(const cluster::gossip&, const life&);
  void check_known(const cluster::gossip&, sight&, const crdt::remote_slice&);
  void check_bounds(const cluster::gossip&) const;
  void check_table(const cluster::gossip&) const;
  std::uint64_t may_apply(const cluster::gossip&, const letter&) const;

  truth& truth_;
  const tracker_options& opt_;
  std::vector<sight> lives_; // by number
  std::map<std::string_view, fact_list> by_topic_;
  std::vector<const life*> newest_; // by node
  std::vector<instant> grace_ends_; // by node, while its link is lost
  std::size_t size_ = 0;
  instant stalled_at_; // silence of peers counts from this time on
  instant last_tick_{-1};
  std::uint64_t evicted_ = 0; ///< number so far
  std::optional<incarnation> self_; ///< at the previous step
  bool reborn_ = false;       ///< in this step: its joins are of presences that it already had

  // of the current step
  bool has_deferred_ = false;
  bool defers_ = false; ///< Readers may see leaves that are still to be reported.
  bool has_more_ = false;
  const letter* read_ = nullptr;
  std::uint64_t may_apply_ = 0;
  std::vector<std::string_view> topics_;
  std::vector<const life*> touched_;
  std::unordered_map<std::uint64_t, crdt::dot> ended_; // (life, identity) -> dot that left
  std::vector<const fact*> fresh_;                     // joins in this report that may take over
  std::vector<const fact*> replaced_; // joins in it whose leave was in the same step: updates
};

} // namespace rollcall::sim
