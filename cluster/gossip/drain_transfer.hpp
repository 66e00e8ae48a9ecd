// Passes drained presences to a node that starts during the drain.
//
// Their owner may have exited, and a starting node cannot tell which of them have moved. So it
// requests a peer's copy, piece by piece, with the takeovers and the remaining time.
//
// Each join must take over once, either at the peer or here:
//   - The request names the joins that we had merged, and the peer responds once it has them, too.
//   - The response names the joins that the peer had merged. They take over nothing here.
//   - All other joins take over here. The store records those that arrive before the piece.
//
// No peer passes on the presences of a crashed node during `link_grace`. A node that starts waits
// until they have moved or expired.
//
// It also waits if it has the slice, but with takeovers: all presences look new to a node that
// starts, so an old one may have hidden a presence that the peers still show.
#pragma once

#include "cluster/gossip/syncer.hpp"

#include <map>
#include <optional>
#include <set>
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

class drain_transfer {
public:
  drain_transfer(shard_context& ctx, sender& sending, puller& pulling, drains& draining,
                 peer_lives& peers, syncer& syncing)
      : ctx_(ctx),
        sender_(sending),
        puller_(pulling),
        drains_(draining),
        lives_(peers),
        syncer_(syncing) {}

  drain_table& table() noexcept { return table_; }
  void on_tick() { table_.forget_expired(); }
  /// Call it for each frame of a peer that is up.
  void hear(peer&, const frame&);
  /// Sends the request that is due, if any.
  void finish_step() {
    if (!wanted_.empty()) advance();
  }
  /// Returns true if we lack drained presences that the peer has offered, or joins of the peer
  /// that have replaced drained presences.
  bool waits_for(const peer_life&) const;
  /// Returns true if a piece has just arrived. That is progress for all peers that we wait for.
  bool is_receiving() const noexcept { return ctx_.now < receiving_until_; }

  // -- the wait for presences that no peer passes on
  void on(const op_await_drained&);
  /// Starts the next round if one is needed.
  void retry();
  /// Call it for each response to a sync.
  void compare_leaving(const frame&);
  bool is_round(std::uint64_t sync) const noexcept { return check_ && check_->sync == sync; }
  void end_drain_round();
  std::string missing() const;

private:
  struct transfer {
    std::string source;
    drained_request request;
    instant began{0};
    instant ask_at{0};
    int unanswered = 0;
  };

  clock_list merged_clocks(bool only_linked) const;
  bool has_merged(const clock_list&) const;
  void respond(peer&, const frame&);

  peer* find_linked(const std::string& name) const;
  peer* find_owner(const replica_id&) const;
  bool is_arriving(const replica_id&) const;
  bool is_wanted(const replica_id&) const;
  void advance();
  void begin_transfer();
  void ask(peer& source);
  void on_response(const frame&);
  bool apply(const crdt::delta&, const drained_response&);
  void drop_source();
  void end_transfer();
  void begin_drain_round();

  shard_context& ctx_;
  sender& sender_;
  puller& puller_;
  drains& drains_;
  peer_lives& lives_;
  syncer& syncer_;
  drain_table table_{ctx_};
  std::optional<drain_check> check_;
  std::map<replica_id, std::set<std::string>> wanted_; ///< with the peers that have offered it
  std::optional<transfer> open_;                       ///< Its slice is in `wanted_`.
  std::uint64_t requests_ = 0;
  std::map<replica_id, crdt::clock_value> replacements_; ///< The `merged` of the last response.
  instant replacements_deadline_{0};
  instant receiving_until_ = instant::min();
};

} // namespace rollcall::cluster
