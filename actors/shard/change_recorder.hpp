// Writes the changes of a shard to its journal, together with their causes.
//
// The state machine reports what has changed. The recorder adds what only the shard knows: which
// frame caused the step, and how long a peer had been silent when it was declared down.
//
// Pure: no CAF, no clock. Thread-safety: none.
#pragma once

#include "actors/state/journal.hpp"
#include "base/instant.hpp"
#include "cluster/gossip/gossip.hpp"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace rollcall::actors {

/// Returns true if both are incarnations of one run of a shard. A rebirth keeps the salt. An
/// earlier process of the node, whose drained presences may still be listed, has another one.
inline bool is_same_shard(const replica_id& a, const replica_id& b) noexcept {
  return a.inc.salt == b.inc.salt && a.name == b.name;
}

/// The event that has caused a step of the state machine.
struct step_origin {
  story_cause cause = story_cause::operation;
  std::string_view sender{}; ///< The node that has sent the frame, if the event is a frame.
};

class change_recorder {
public:
  /// `file` may be null. Otherwise it must exist whenever `record` is called.
  change_recorder(const limits&, journal_file* file);

  /// Relates the two clocks. Reading the wall clock for each change would be too expensive.
  void set_wall_clock(std::uint64_t wall_us, cluster::instant now) noexcept;

  /// Returns the origin of the step that handles this event. It calls the next two as needed.
  step_origin note_input(const cluster::event&, cluster::instant now);
  /// Returns the origin of the step that handles this frame. The result refers to `sender`.
  step_origin note_frame(std::string_view sender, std::string_view bytes, cluster::instant now);
  void note_link_lost(const std::string& node);

  /// Records the changes of one step. `state` is the state after that step.
  void record(const cluster::actions&, const crdt::store& state, step_origin, cluster::instant now);

  /// Returns the recorded changes of a key, oldest first.
  std::vector<story_entry> history(std::string_view topic, std::string_view key) const {
    return journal_.story(topic, key);
  }
  std::size_t memory_bytes() const noexcept { return journal_.memory_bytes(); }

private:
  /// The latest contact with a node.
  struct contact {
    cluster::instant last_frame{0}; ///< Zero if no frame has arrived.
    bool link_lost = false;
  };
  /// What was known about a node when it was declared down.
  struct outage {
    std::int64_t last_frame_wall_ms = 0;
    bool link_lost = false;
    bool permanent = false;
  };

  bool enabled() const noexcept { return journal_.enabled() || file_ != nullptr; }
  void note_event(const cluster::replica_event&);
  void record_report(const cluster::report&, const crdt::store&, step_origin, cluster::instant now);

  journal journal_;
  journal_file* file_;
  std::unordered_map<std::string, contact> contacts_; ///< The key is the name of the node.
  std::unordered_map<std::string, outage> outages_;   ///< The key is the name of the node.
  std::int64_t wall_offset_ms_ = 0;                   ///< The wall clock minus the steady clock.
};

} // namespace rollcall::actors
