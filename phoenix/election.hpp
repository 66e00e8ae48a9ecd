// Decides which of the bridges to one Phoenix tracker is active. Pure.
//
// Each bridge publishes an entry in the rollcall cluster. The oldest bridge that is not leaving is
// the leader, and becomes active once its node has caught up. A bridge that stops being the leader
// stays active until the new leader is in sync, so that no key disappears from either cluster.
#pragma once

#include "phoenix/bridge.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace rollcall::phoenix {

enum class bridge_phase : std::uint8_t {
  unknown, ///< Releases before 0.11 publish no phase.
  waiting, ///< The bridge is a standby, or is still taking over.
  in_sync, ///< The bridge has copied all presences in both directions.
  leaving,
};

struct bridge_entry {
  std::int64_t id = 0; ///< Identifies the process.
  replica in_phoenix;  ///< `vsn` is 0 until the bridge first becomes active.
  bridge_phase phase = bridge_phase::waiting;
  std::set<std::string> erlang_nodes{}; ///< The nodes that the bridge last reached.

  friend bool operator==(const bridge_entry&, const bridge_entry&) = default;
};

/// What a bridge knows about itself.
struct bridge_status {
  bool caught_up = false; ///< Its node has received the presences of the rollcall cluster.
  bool stopping = false;
  bool in_sync = false;
  std::int64_t vsn = 0;
  std::set<std::string> linked_nodes{};
};

class election {
public:
  /// With the default `--stop-delay`, a bridge still exits within the 10 s that Docker allows.
  static constexpr instant handover_timeout{3000};

  election(std::int64_t id, std::string erlang_name);

  /// `bridges` must be ordered by age, oldest first. Returns true if this bridge must be active.
  bool step(const std::vector<bridge_entry>& bridges, const bridge_status&, instant now);

  /// Returns the entry that this bridge must publish.
  const bridge_entry& own_entry() const noexcept { return own_; }
  /// Returns the replicas of other bridges that have been active. They may have exited.
  std::vector<replica> predecessors() const;
  /// Returns the Erlang nodes that any bridge has recently published.
  std::vector<std::string> erlang_nodes() const;

private:
  void remember(const bridge_entry&, instant now);
  bool must_be_active(const std::vector<bridge_entry>&, const bridge_status&, instant now);
  void update_own_entry(const bridge_status&, instant now);

  bridge_entry own_;
  bool active_ = false;
  std::optional<instant> handover_start_;
  instant fully_linked_{0}; ///< When this bridge last had links to all nodes of its entry.
  std::map<std::string, std::int64_t> predecessors_; ///< The last `vsn` of each name.
  std::map<std::string, instant> erlang_nodes_;      ///< When each node was last published.
};

} // namespace rollcall::phoenix
