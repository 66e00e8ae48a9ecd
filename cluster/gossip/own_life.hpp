// Reacts to what peers say about our own incarnation: that it is outdated, or too far ahead.
#pragma once

#include "cluster/gossip/drains.hpp"
#include "cluster/gossip/peer_lives.hpp"
#include "cluster/gossip/sender.hpp"

#include <cstdint>
#include <optional>

namespace rollcall::cluster {

class own_life {
public:
  own_life(shard_context& ctx, sender& sending, drains& draining, peer_lives& peers)
      : ctx_(ctx), sender_(sending), drains_(draining), lives_(peers) {}

  void check_name_conflict(const frame&, std::uint64_t wall_us);
  void hear_ack() noexcept { is_outdated_ = false; }
  bool is_outdated() const noexcept { return is_outdated_; }
  void hear_of_our_clock();
  void on(const op_restart&);

private:
  void be_reborn(const incarnation& above, std::uint64_t most_start_us);
  void report_clock(const replica_event&);
  void begin(const incarnation&);

  shard_context& ctx_;
  sender& sender_;
  drains& drains_;
  peer_lives& lives_;
  std::optional<instant> conflict_told_, ahead_told_;
  bool is_outdated_ = false;
};

} // namespace rollcall::cluster
