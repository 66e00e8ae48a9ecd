// The operations on the own slice: track, update and untrack.
#pragma once

#include "cluster/gossip/claims.hpp"
#include "cluster/gossip/drains.hpp"
#include "cluster/gossip/peer_lives.hpp"
#include "cluster/gossip/sender.hpp"

#include <cstdint>
#include <map>
#include <span>

namespace rollcall::cluster {

class local_presences {
public:
  local_presences(shard_context& ctx, sender& sending, drains& draining, peer_lives& peers,
                  claims& claimed)
      : ctx_(ctx), sender_(sending), drains_(draining), lives_(peers), claims_(claimed) {}

  void on(const op_track&);
  void on(const op_claim&);
  void on(const op_track_many&);
  void on(const op_update&);
  void on(const op_restore&);
  void on(const op_untrack&);
  void on(const op_untrack_all&);
  void on(const op_actors_gone&);

  // Long work, which is done in pieces.
  std::size_t open_untracks() const noexcept { return untracks_.size(); }
  void untrack_piece();
  void untrack_losers();
  bool has_drained_presences() const;
  void drop_drained_piece();

private:
  void untrack_loser(replacement);
  bool free_room(int& pieces);
  void untrack_batch(std::span<const std::uint64_t> actors, leave_reason);
  void finish_untracks(std::uint64_t actor);
  void report_changes(crdt::changes);

  shard_context& ctx_;
  sender& sender_;
  drains& drains_;
  peer_lives& lives_;
  claims& claims_;
  std::map<std::uint64_t, leave_reason> untracks_; ///< actors with presences left to untrack
};

} // namespace rollcall::cluster
