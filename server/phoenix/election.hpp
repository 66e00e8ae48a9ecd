// Decides which of the bridges to one Phoenix tracker is active. Pure.
//
// Each bridge publishes an entry in the rollcall cluster. The active bridge with the highest term
// is the leader. Another bridge takes a higher term only if there is no leader, or if the leader
// reports that it keeps reaching fewer Erlang nodes. The former leader stays active until its
// successor is in sync, so that no key disappears from either cluster.
#pragma once

#include "phoenix/message.hpp"
#include "phoenix/timeouts.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace rollcall::phoenix {

enum class bridge_phase : std::uint8_t {
  waiting, ///< The bridge is a standby, or is still taking over.
  in_sync, ///< The bridge has copied all presences in both directions.
  leaving,
};

struct bridge_entry {
  std::int64_t id = 0; ///< Identifies the process.
  replica in_phoenix;  ///< `vsn` is 0 until the bridge first becomes active.
  bridge_phase phase = bridge_phase::waiting;
  std::set<std::string> erlang_nodes{}; ///< The nodes that the bridge last reached.
  std::int64_t term = 0;                ///< 0 for a standby.
  std::int64_t reached = 0;             ///< The Erlang nodes whose tracker it reaches now.
  std::int64_t progress = 0;            ///< Grows while it takes over.
  bool failing = false;                 ///< It keeps reaching fewer nodes than another bridge.

  friend bool operator==(const bridge_entry&, const bridge_entry&) = default;
};

/// What a bridge knows about itself.
struct bridge_status {
  bool caught_up = false; ///< Its node has received the presences of the rollcall cluster.
  bool stopping = false;
  bool isolated = false; ///< It reaches no other rollcall node.
  bool in_sync = false;  ///< Both clusters have just confirmed that they have its copies.
  std::int64_t vsn = 0, reached = 0, progress = 0;
  std::set<std::string> linked_nodes{};
};

class election {
public:
  election(std::int64_t id, std::string erlang_name, timeouts);

  /// `bridges` must be the reachable bridges, oldest first. Returns true if this bridge must be
  /// active.
  bool step(std::vector<bridge_entry> bridges, const bridge_status&, instant now);

  /// Returns the entry that this bridge must publish.
  const bridge_entry& own_entry() const noexcept { return own_; }
  /// Returns true if another bridge reaches more Erlang nodes.
  bool is_outreached() const noexcept { return outreached_; }
  /// Returns true if another bridge is taking over from this one, or is about to.
  bool expects_successor() const noexcept { return outreached_ || handover_.has_value(); }
  /// Returns the Erlang names of other bridges that have been active. They may have exited.
  /// Returns none during a handover, because a successor that has yet to connect would seem gone.
  std::vector<std::string> predecessors() const;
  /// Returns the Erlang nodes that an active bridge has recently published.
  std::vector<std::string> erlang_nodes() const;

private:
  using entries = std::vector<bridge_entry>;
  struct handover {
    instant start{0}, last_progress{0};
    std::int64_t progress = 0;
    bool reached_tracker = false; ///< Either bridge has reached it since `start`.
  };

  void remember(const bridge_entry&, instant now);
  void update_own_entry(const entries&, const bridge_status&, instant now);
  void compare_reach(const entries&, instant now);
  std::int64_t next_term(const entries&, instant now);
  void limit_term(const bridge_status&, instant now);
  bool awaits_successor(const entries&, const bridge_status&, instant now);
  bool can_overlap_with(const bridge_entry&) const;
  bool is_replaced_by(const bridge_entry&) const;
  bool handover_has_stalled(const bridge_entry& successor, instant now);

  timeouts timeouts_;
  bridge_entry own_;
  std::int64_t highest_term_;
  bool has_served_ = false; ///< It has been in sync since it became active.
  instant cut_off_at_{0};   ///< When its term was last limited.
  bool outreached_ = false;
  instant last_step_{0}, outreached_for_{0};
  std::set<std::int64_t> also_active_;
  std::optional<handover> handover_;
  instant fully_linked_{0}; ///< When this bridge last had links to all nodes of its entry.
  std::map<std::string, instant> predecessors_; ///< When each name was last active.
  std::map<std::string, instant> erlang_nodes_; ///< When each node was last published.
};

} // namespace rollcall::phoenix
