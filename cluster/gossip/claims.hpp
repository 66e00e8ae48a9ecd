// Ranks new claims, and decides when an own claim that has lost may leave.
//
// A claim is a presence with a rank. Only its owner removes it, as any other presence. The winner's
// join and the loser's leave therefore reach a third node over different links. So that the leave
// cannot arrive first, the loser stays until the peers have confirmed that they show the winner.
//
// Invariant: if a listed claim of a peer beats an own claim, a `defeat` of that own claim exists.
// Each join adds one, and `decide` drops one only if no such claim is listed.
#pragma once

#include "cluster/gossip/peer_lives.hpp"

#include <deque>
#include <map>
#include <optional>

namespace rollcall::cluster {

class claims {
public:
  claims(shard_context& ctx, sender& sending, peer_lives& peers)
      : ctx_(ctx), sender_(sending), lives_(peers) {}

  struct new_claim {
    crdt::claim_rank rank = 0;
    crdt::handle replaces = 0; ///< The own claim of that key, if there is one.
    crdt::handle loses_to = 0; ///< The best listed claim, if it beats the new one.
  };
  new_claim prepare(const op_claim&) const;
  /// Returns true if the actor has a claim with a lower rank, and no listed claim beats the new
  /// rank. Otherwise the renewal would cancel a `defeat` that is still due.
  bool can_renew(const op_update&) const;

  void on(const say_bye&);
  /// Call it for each frame of a peer that is up.
  void hear(peer&, const frame&);
  /// Call it at the end of each step, when its reports are complete.
  void finish_step();

  bool has_losers() const noexcept { return !confirmed_.empty(); }
  /// Requires `has_losers`. Returns the next claim to untrack, or nothing if it has left already.
  std::optional<replacement> take_loser();
  /// Call it before the own presences leave for another reason, so that the losers are told.
  void stop_waiting();

private:
  struct defeat {
    replacement what;
    crdt::claim_rank rank = 0; ///< The loser's actor may claim the key again meanwhile.
    crdt::claim_rank winning_rank = 0;
    instant deadline{0};
  };

  new_claim prepare_since(const op_claim&, crdt::claim_rank) const;
  crdt::handle best_rival(const crdt::birth&, crdt::claim_rank) const;
  crdt::handle own_claim(std::string_view topic, std::string_view key) const;
  void wait_for(crdt::handle rival, instant deadline);
  void confirm();
  void decide(defeat);
  bool is_current(const defeat&) const;
  void ask_peers();
  crdt::clock_value shown_by_all(const replica_id&) const;

  shard_context& ctx_;
  sender& sender_;
  peer_lives& lives_;
  /// The defeats that wait for the peers, by the replica and the dot of the winner.
  std::map<replica_id, std::map<crdt::dot, defeat>> by_winner_;
  std::deque<defeat> confirmed_;
  instant next_round_{0};
};

} // namespace rollcall::cluster
