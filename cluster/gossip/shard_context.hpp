// What all parts of the state machine work on: the store, the peers, and the step in progress.
#pragma once

#include "cluster/gossip/deadlines.hpp"
#include "cluster/gossip/peer.hpp"

#include <array>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

namespace rollcall::cluster {

/// Empty buffers of earlier steps. A shard hands back those of a whole batch of tracks at once.
template <class Buffer>
struct spare_buffers {
  std::array<Buffer, 32> all{};
  std::size_t count = 0;

  Buffer take() noexcept { return count == 0 ? Buffer{} : std::move(all[--count]); }
  /// Most steps report one or two changes, so a large buffer is not kept.
  void keep(Buffer& used) noexcept {
    if (count == all.size() || used.capacity() == 0 || used.capacity() > 64) return;
    used.clear();
    all[count++] = std::move(used);
  }
};

class shard_context {
public:
  shard_context(replica_id self, const tracker_options&);

  crdt::changes& report_of(const replica_id&);
  void note(tracker_event_kind what, const replica_id& whose, std::string_view limit = {}) {
    out.events.push_back({what, whose, limit});
  }
  void touch(std::string_view name);
  void sweep_piece();
  void take_back(actions&) noexcept;
  crdt::answer_id next_answer_id() { return {st.self(), ++answers_}; }
  void hear_wall_clock(std::uint64_t us); ///< at `now`; 0: unknown
  std::uint64_t wall_ms() const;          ///< at `now`; 0: unknown

  const tracker_options opt;
  const std::size_t peer_window; ///< bytes under way to a peer: our part of max_outstanding_bytes
  const limits cutting;          ///< limits of our frames
  crdt::store st;
  tracker_stats stats;
  outbox box{stats};
  peer_map peers;
  deadline_table deadlines;

  // of the step under way
  instant now{0};
  instant frozen_time{0};
  instant grace_after_freeze{0};
  instant input_waits_since = instant::max(); ///< See `gossip::set_waiting_input`.
  /// Returns the time up to which the input has been taken.
  instant heard_until() const noexcept { return std::min(now, input_waits_since); }
  /// Returns when to check a deadline that counts only once the input up to it has been taken.
  instant check_time(instant deadline) const noexcept {
    return deadline > heard_until() && deadline <= now ? now + millis{50} : deadline;
  }
  /// Returns `now` with the freezes of this process, which the peers have counted.
  instant real_now() const noexcept { return now + frozen_time; }
  actions out;
  bool sweep_now = false;

  spare_buffers<std::vector<report>> spare_reports;
  spare_buffers<crdt::changes> spare_changes;

private:
  std::uint64_t answers_ = 0;
  std::optional<std::int64_t> wall_offset_ms_; ///< the wall clock minus `real_now`, as last heard
};

} // namespace rollcall::cluster
