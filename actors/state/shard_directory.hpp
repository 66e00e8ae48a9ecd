// How the actors and handles of a tracker reach its shards. Any thread may use it.
#pragma once

#include "actors/messages/call.hpp"
#include "actors/state/linked_incarnations.hpp"
#include "actors/state/own_incarnations.hpp"
#include "actors/state/sync_groups.hpp"
#include "cluster/gossip/dispatch_order.hpp"
#include "crdt/table/presence_table.hpp"
#include "crdt/table/reader_gate.hpp"

#include <atomic>
#include <cstddef>
#include <expected>
#include <functional>
#include <memory>
#include <mutex>
#include <vector>

namespace rollcall::actors {

/// How other threads reach a shard. Replaced as a whole when the shard is restarted.
struct published_shard {
  inner_shard handle; ///< null: not running, see `why`
  std::shared_ptr<crdt::presence_table> table;
  errc why = errc::shutting_down;
};

class shard_directory {
public:
  shard_directory(std::size_t size, const std::atomic<errc>& ended);

  /// Calls `f(const published_shard*)`; null before the start of the shard.
  template <class F>
  auto read(std::size_t shard, F f) const {
    return slots_[shard].face.read(gate_, f);
  }
  /// Also releases the requests that have waited for the shard.
  void publish(std::size_t shard, published_shard);
  /// That actor is about to exit. If it is the running shard, requests wait for its successor.
  void hold_requests(std::size_t shard, const caf::actor_addr&);
  bool holds_requests(std::size_t shard) const noexcept { return !slots_[shard].start.is_open(); }
  /// Calls `send(expected<inner_shard>)` now or, in order, when the shard has restarted.
  template <class Send>
  void with_shard(std::size_t shard, Send send) const {
    if (!holds_requests(shard)) return send(find_shard(shard));
    slots_[shard].start.hold(
        [this, shard, held = std::move(send)](const caf::error& refusal) mutable {
          held(refusal ? refusal : find_shard(shard));
        });
  }
  /// `former` has dropped a call, so it is exiting. Calls `send` with its successor, ahead of the
  /// requests that wait for it, or with an error if the tracker has ended.
  void with_successor(std::size_t shard, const caf::actor_addr& former,
                      std::move_only_function<void(const expected<inner_shard>&)> send);
  /// Returns the handle of the shard, or why it does not run.
  std::expected<inner_shard, errc> handle(std::size_t shard) const;
  /// Returns a shard that runs; 0 if there is none.
  std::size_t first_running() const;
  cluster::shard_progress& progress(std::size_t shard) const { return slots_[shard].progress; }
  sync_groups& syncs() noexcept { return syncs_; }
  own_incarnations& incarnations() noexcept { return incarnations_; }
  linked_incarnations& linked() noexcept { return linked_; }
  /// Sets the life of a shard, for `resolve`.
  void set_life(std::size_t shard, const replica_id&);
  /// Returns the shard with that life; the number of shards if there is none.
  std::size_t shard_of_life(const replica_id&) const;

private:
  struct slot {
    crdt::read_mostly<published_shard> face;
    cluster::shard_progress progress;
    replica_id life;
    start_gate start;
  };

  expected<inner_shard> find_shard(std::size_t shard) const;

  const std::atomic<errc>& ended_; ///< See `tracker_state::ended`.
  sync_groups syncs_;
  own_incarnations incarnations_;
  linked_incarnations linked_;
  crdt::reader_gate gate_;   // of all slots
  std::mutex publishing_;    // one writer at a time uses the gate
  mutable std::mutex lives_; // guards slot::life
  mutable std::vector<slot> slots_;
};

} // namespace rollcall::actors
