// The state that the shards of one tracker, its supervisor and all copies of the tracker
// value share, and what a restarted shard takes over.
//
// Thread-safety: any thread. Actors keep it alive while they run; it releases them when the
// tracker ends.
#pragma once

#include "actors/async_calls.hpp"
#include "actors/call.hpp"
#include "actors/journal.hpp"
#include "actors/shard_memory.hpp"
#include "base/instant.hpp"
#include "crdt/table/presence_table.hpp"
#include "crdt/table/reader_gate.hpp"
#include "rollcall/cluster.hpp"
#include "rollcall/stats.hpp"
#include "rollcall/subscription.hpp"
#include "rollcall/tracker_spec.hpp"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace rollcall::actors {

/// Returns the shard that owns the topic: `erlang:phash2(topic, pool_size)`.
std::size_t shard_number(std::string_view topic, std::size_t pool_size) noexcept;

/// Returns none if the actor runs in that actor system; else null_actor, not_local, or
/// other_system if it runs in another actor system of this process.
errc check_local(const caf::actor_system&, const caf::actor_addr&);

/// How other threads reach a shard. Replaced as a whole when the shard is restarted.
struct published_shard {
  inner_shard handle; ///< null: not running, see `why`
  std::shared_ptr<crdt::presence_table> table;
  errc why = errc::shutting_down;
};

// -- the tracker --------------------------------------------------------------

struct callback_worker;
class callback_queue;

class pool : public std::enable_shared_from_this<pool> {
public:
  /// `supervised`: a pool with a supervisor; else a single shard.
  pool(caf::actor_system&, tracker_spec, const cluster_node&, bool supervised);

  caf::actor_system& system() const noexcept { return system_; }
  const std::string& name() const noexcept { return spec_.options.name; }
  const std::string& node_name() const noexcept { return node_name_; }
  const tracker_options& options() const noexcept { return spec_.options; }
  const handler_factory& handler() const noexcept { return spec_.handler; }
  std::size_t size() const noexcept { return spec_.options.pool_size; }
  std::size_t shard_of(std::string_view topic) const noexcept {
    return shard_number(topic, size());
  }
  /// A shard refuses the leases of others: any one may answer for a wrong number.
  std::size_t shard_of(const lease& x) const noexcept { return x.shard < size() ? x.shard : first_running(); }
  bool supervised() const noexcept { return supervised_; }
  /// Null without a journal file.
  journal_file* journal() const noexcept { return journal_.get(); }

  /// Null without a cluster.
  const std::shared_ptr<node_state>& node() const noexcept { return node_; }
  /// True in a deterministic test fixture.
  bool deterministic() const noexcept { return deterministic_; }
  const std::shared_ptr<start_gate>& start() const noexcept { return start_; }
  async_calls& calls() const noexcept { return *calls_; }

  // -- state -------------------------------------------------------------------
  /// Returns none while the tracker runs; else shutting_down or too_many_restarts.
  errc ended() const noexcept { return ended_.load(std::memory_order_acquire); }
  /// Returns none until the last shard has ended, then `ended()`. No reply comes after that.
  errc closed() const noexcept {
    return closed_.load(std::memory_order_acquire) && shards_.load() == 0 ? ended() : errc::none;
  }
  /// Returns false if the tracker was ended before.
  bool end(errc why) noexcept;
  /// A call whose shard has ended has no result, which is `timed_out`. If the whole tracker has
  /// ended, the call did not take place: returns the reason of that end instead.
  template <class T>
  expected<T> explain(expected<T> x) const {
    if (x || code_of(x.error()) != errc::timed_out || ended() == errc::none) return x;
    return make_error(ended());
  }
  bool draining() const noexcept { return draining_.load(); }
  void set_draining() noexcept { draining_ = true; }

  // -- shards --------------------------------------------------------------------
  /// Calls `f(const published_shard*)`; null before the start of the shard.
  template <class F>
  auto read(std::size_t shard, F f) const {
    return slots_[shard].face.read(gate_, f);
  }
  void publish(std::size_t shard, published_shard);
  /// Returns the handle of the shard; or null, and sets `why`.
  inner_shard handle(std::size_t shard, errc& why) const;
  /// Returns a shard that runs; 0 if there is none.
  std::size_t first_running() const;
  /// State that survives a restart of the shard. Only the running shard accesses it.
  const std::shared_ptr<shard_memory>& memory(std::size_t shard) const {
    return slots_[shard].memory;
  }
  /// Sets the life of a shard, for `resolve`.
  void set_life(std::size_t shard, const replica_id&);
  /// Returns the shard with that life; the pool size if there is none.
  std::size_t shard_of_life(const replica_id&) const;

  /// Returns the endpoint of the node; null without a node, and while the endpoint is
  /// restarted. Shards have copies.
  caf::actor endpoint() const;
  /// Sets the endpoint, and attaches all shards to it.
  void endpoint_is(caf::actor);

  /// Returns the pointer for tracker values of users.
  std::shared_ptr<pool> value();
  bool has_value() const;

  shard_actor supervisor() const;
  /// Also puts it into CAF's registry.
  void set_supervisor(shard_actor);
  /// Returns the number of strong references to the supervisor that `set_supervisor` has made.
  std::size_t references_to_supervisor() const;
  /// Returns the read-only actor, which the first call spawns. Null once the tracker has ended.
  reader_actor reader();
  /// Returns the limit for a message to that actor if a link of the cluster leads to it.
  std::optional<std::size_t> link_limit_of(const caf::strong_actor_ptr&) const;

  // -- observers and helpers -------------------------------------------------------
  /// The observer gets a replica_up for each replica that is up, then all events.
  errc observe(const caf::strong_actor_ptr&);
  void emit(const tracker_event&);
  std::uint64_t next_subscription() noexcept;
  /// Keeps the actor of a subscription with callbacks alive until it is released, or the
  /// tracker ends. Returns false if the tracker has ended.
  bool keep_worker(std::uint64_t id, const callback_worker&);
  void release_worker(std::uint64_t id);
  /// Waits for running callbacks, after the end. Returns false when the time is up.
  bool wait_callbacks(std::chrono::steady_clock::time_point until);
  /// Ends the tracker: shards are not reachable any more, no callback begins, the name is
  /// free, and no actor is kept alive.
  void close();

  /// Count the shards whose handler may run; `closed` waits for them.
  void shard_begins() noexcept { ++shards_; }
  void shard_ends() noexcept { --shards_; }

private:
  void note_up(const tracker_event&);
  void tell_operator(const tracker_event&) const;

  struct slot {
    crdt::read_mostly<published_shard> face;
    std::shared_ptr<shard_memory> memory = std::make_shared<shard_memory>();
    replica_id life;
  };

  caf::actor_system& system_;
  tracker_spec spec_;
  std::string node_name_;
  const std::shared_ptr<node_state> node_;
  const bool supervised_;
  const bool deterministic_;
  const std::shared_ptr<start_gate> start_ = std::make_shared<start_gate>();
  const std::shared_ptr<async_calls> calls_;
  std::unique_ptr<journal_file> journal_;
  crdt::reader_gate gate_; // of all slots
  std::mutex publishing_;  // one writer at a time uses the gate
  std::unique_ptr<slot[]> slots_;
  std::atomic<errc> ended_{errc::none};
  std::atomic<bool> closed_{false};
  std::atomic<bool> draining_{false};
  std::atomic<std::size_t> shards_{0};

  mutable std::mutex mutex_; // guards all members below, and slot::life
  bool closing_ = false;
  caf::actor endpoint_;
  std::weak_ptr<pool> value_;
  shard_actor supervisor_;
  bool registered_ = false; ///< the supervisor is in CAF's registry
  reader_actor reader_;
  std::map<std::uint64_t, caf::actor_addr> observers_; ///< by actor
  std::size_t look_for_ended_at_ = 0;
  /// The replica_up of each shard and node that is up.
  std::map<std::pair<std::uint32_t, std::string>, tracker_event> up_;
  struct worker {
    caf::actor actor;
    std::weak_ptr<callback_queue> queue;
  };
  std::map<std::uint64_t, worker> workers_;
  std::vector<std::weak_ptr<callback_queue>> late_; // released while a callback ran
};

/// The trackers that run in this process, by actor system and name.
namespace registry {
/// Errors: tracker_exists if the name is in use (for a single `shard`: that shard of it).
errc add(const std::shared_ptr<pool>&, std::optional<std::size_t> shard = std::nullopt);
void remove(const pool*);
std::shared_ptr<pool> find(const caf::actor_system&, std::string_view name);
} // namespace registry

} // namespace rollcall::actors
