// Waits for the presences that only the peers have.
//
// A peer of a release before 0.11.0 does not pass on drained presences (drain_transfer.hpp), and no
// peer passes on those of a crashed node during `link_grace`. A node that starts can only wait
// until they have moved or expired.
//
// It also waits if it has the slice, but with takeovers: all presences look new to a node that
// starts, so an old one may have hidden a presence that the peers still show.
#pragma once

#include "cluster/gossip/syncer.hpp"

#include <cstdint>
#include <optional>
#include <string>

namespace rollcall::cluster {

/// The state of `op_await_drained`.
struct drain_check {
  /// The first round shows that the presences have moved. The second one fetches the presences that
  /// have replaced them, which may belong to a peer that responded earlier in the first round.
  static constexpr int rounds_needed = 2;

  instant deadline{0};
  std::uint64_t sync = 0; ///< The number of the round in flight, or 0.
  int clean_rounds = 0;   ///< Consecutive rounds in which nothing was missing.
  bool is_clean = true;   ///< Nothing was missing in the round in flight so far.
  std::string missing{};  ///< The text for people.

  bool is_done() const noexcept { return clean_rounds >= rounds_needed; }
};

class drained_wait {
public:
  drained_wait(shard_context& ctx, syncer& syncing) : ctx_(ctx), syncer_(syncing) {}

  void on(const op_await_drained&);
  /// Starts the next round if one is needed.
  void retry();
  /// Call it for each response to a sync.
  void compare_leaving(const frame&);
  bool is_round(std::uint64_t sync) const noexcept { return check_ && check_->sync == sync; }
  void end_drain_round();
  std::string missing() const;

private:
  void begin_drain_round();

  shard_context& ctx_;
  syncer& syncer_;
  std::optional<drain_check> check_;
};

} // namespace rollcall::cluster
