// The directory of a tracker: how its shards, its actors and its handles find each other, and the
// tables that they share. The state that survives the restart of a shard is the supervisor's.
//
// Thread-safety: any thread. Actors keep it alive while they run; it releases them when the
// tracker ends.
#pragma once

#include "actors/messages/call.hpp"
#include "actors/state/async_calls.hpp"
#include "actors/state/journal.hpp"
#include "actors/state/own_incarnations.hpp"
#include "actors/state/sync_groups.hpp"
#include "actors/lifecycle/actor_work.hpp"
#include "actors/subscriptions/callback_workers.hpp"
#include "actors/subscriptions/observers.hpp"
#include "actors/subscriptions/subscription_ids.hpp"
#include "base/instant.hpp"
#include "cluster/gossip/dispatch_order.hpp"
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

class pool : public std::enable_shared_from_this<pool> {
public:
  struct setup {
    bool spawned = false; ///< Otherwise its actor system waits until the program has stopped it.
    std::optional<std::size_t> only_shard{}; ///< Only this one runs, and it is not restarted.
    reader_actor (*spawn_reader)(const std::shared_ptr<pool>&) = nullptr;
  };
  pool(caf::actor_system&, tracker_spec, const cluster_node&, const setup&);

  caf::actor_system& system() const noexcept { return system_; }
  const std::string& name() const noexcept { return spec_.options.name; }
  const std::string& node_name() const noexcept { return node_name_; }
  const tracker_options& options() const noexcept { return spec_.options; }
  const handler_factory& handler() const noexcept { return spec_.handler; }
  /// Destroys what the factory has captured. Requires that no shard runs.
  void drop_handler() { spec_.handler = {}; }
  std::size_t size() const noexcept { return spec_.options.pool_size; }
  std::size_t shard_of(std::string_view topic) const noexcept {
    return shard_number(topic, size());
  }
  /// A shard refuses the leases of others: any one may answer for a wrong number.
  std::size_t shard_of(const lease& x) const noexcept { return x.shard < size() ? x.shard : first_running(); }
  const std::optional<std::size_t>& only_shard() const noexcept { return setup_.only_shard; }
  bool spawned() const noexcept { return setup_.spawned; }
  /// Null without a journal file.
  journal_file* journal() const noexcept { return journal_.get(); }

  /// Null without a cluster.
  const std::shared_ptr<node_state>& node() const noexcept { return node_; }
  /// True in a deterministic test fixture.
  bool deterministic() const noexcept { return deterministic_; }
  const std::shared_ptr<start_gate>& start() const noexcept { return start_; }
  async_calls& calls() const noexcept { return *calls_; }
  callback_workers& workers() noexcept { return *workers_; }
  subscription_ids& subscriptions() const noexcept { return *subscriptions_; }
  /// Is finished after the monitors of the tracker's actor have fired.
  start_gate& down() noexcept { return down_; }

  // -- state -------------------------------------------------------------------
  /// Returns none while the tracker runs; else the error for new requests.
  errc ended() const noexcept { return ended_.load(std::memory_order_acquire); }
  /// Returns none until the last shard has ended, then `ended()`. No reply comes after that.
  errc closed() const noexcept {
    return closed_.load(std::memory_order_acquire) && shards_.load() == 0 ? ended() : errc::none;
  }
  /// Returns false if the tracker was ended before.
  bool end(errc why) noexcept;
  /// After `end`: the requests that wait in the mailboxes of the shards fail, too.
  void reject_queued() noexcept { rejects_queued_ = true; }
  bool rejects_queued() const noexcept { return rejects_queued_; }
  /// The number of operations that a test fixture holds in the mailbox of the tracker's actor.
  std::size_t held_by_fixture = 0;
  /// A call whose shard has ended has no result, which is `timed_out`. If the whole tracker has
  /// ended, the call did not take place: returns the reason of that end instead.
  template <class T>
  expected<T> explain(expected<T> x) const {
    if (x || code_of(x.error()) != errc::timed_out || ended() == errc::none) return x;
    return make_error(ended());
  }
  /// Returns true once a check with at least this `alone_after` has found the tracker ready.
  bool is_ready(millis alone_after) const;
  void set_ready(millis alone_after);
  std::atomic<bool> was_complete{false};    ///< See `completeness_watch`.
  std::atomic_flag has_warned_of_exclusion; ///< All readiness checks share one warning.
  std::atomic_flag has_warned_of_node;      ///< See `node_watch`.
  bool draining() const noexcept { return draining_.load(); }
  void set_draining() noexcept { draining_ = true; }

  // -- shards --------------------------------------------------------------------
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
        [this, shard, held = std::make_shared<Send>(std::move(send))](const caf::error& refusal) {
          (*held)(refusal ? refusal : find_shard(shard));
        });
  }
  /// Returns the handle of the shard; or null, and sets `why`.
  inner_shard handle(std::size_t shard, errc& why) const;
  /// Returns a shard that runs; 0 if there is none.
  std::size_t first_running() const;
  cluster::shard_progress& progress(std::size_t shard) const { return slots_[shard].progress; }
  sync_groups& syncs() noexcept { return syncs_; }
  own_incarnations& incarnations() noexcept { return incarnations_; }
  /// Sets the life of a shard, for `resolve`.
  void set_life(std::size_t shard, const replica_id&);
  /// Returns the shard with that life; the pool size if there is none.
  std::size_t shard_of_life(const replica_id&) const;

  /// Returns the endpoint of the node; null without a node, and while the endpoint is
  /// restarted. Shards have copies.
  caf::actor endpoint() const;

  /// Returns the pointer for tracker values of users.
  std::shared_ptr<pool> value();
  bool has_value() const;

  shard_actor supervisor() const;
  /// Also puts it into CAF's registry.
  void set_supervisor(shard_actor, actor_work&);
  /// Passes the order to the supervisor, unless that has ended.
  void stop(const stop_order&, const reply_to<void>& = nullptr, const caf::actor_addr& sender = {}) const;
  /// Returns the read-only actor, which the first call spawns. Null once the tracker has ended.
  reader_actor reader();

  /// Logs once that a subscription takes `*` for a wildcard, unless that topic is in use.
  void warn_of_wildcard(selection, std::string_view text);

  /// Logs once that a subscription has a text, but selects all topics.
  void warn_of_unused_text(selection, std::string_view text);

  expected<void> observe(const caf::strong_actor_ptr&);
  void emit(const tracker_event& x) {
    if (auto* const simulation = cluster::simulator::current()) simulation->trace(to_string(x));
    observers_.emit(x);
  }
  /// Ends the tracker: shards are not reachable any more, no callback begins, the name is
  /// free, and no actor is kept alive. After a `failure`, callbacks get the events so far.
  void close(const caf::error& failure = {});

  /// Count the shards whose handler may run; `closed` waits for them.
  void shard_begins() noexcept { ++shards_; }
  void shard_ends() noexcept { --shards_; }

private:
  struct slot {
    crdt::read_mostly<published_shard> face;
    cluster::shard_progress progress;
    replica_id life;
    start_gate start;
  };

  expected<inner_shard> find_shard(std::size_t shard) const;

  caf::actor_system& system_;
  tracker_spec spec_;
  std::string node_name_;
  const std::shared_ptr<node_state> node_;
  const setup setup_;
  const bool deterministic_;
  const std::shared_ptr<start_gate> start_ = std::make_shared<start_gate>();
  const std::shared_ptr<async_calls> calls_;
  tracker_observers observers_;
  const std::shared_ptr<callback_workers> workers_ = std::make_shared<callback_workers>(node_name_, name());
  const std::shared_ptr<subscription_ids> subscriptions_ =
      std::make_shared<subscription_ids>(node_name_, name());
  start_gate down_;
  sync_groups syncs_;
  own_incarnations incarnations_{size()};
  std::unique_ptr<journal_file> journal_;
  crdt::reader_gate gate_; // of all slots
  std::mutex publishing_;  // one writer at a time uses the gate
  std::unique_ptr<slot[]> slots_;
  std::atomic<errc> ended_{errc::none};
  std::atomic<bool> rejects_queued_{false};
  std::atomic<bool> closed_{false};
  std::atomic<bool> draining_{false};
  std::atomic_flag has_warned_of_wildcard_;
  std::atomic_flag has_warned_of_text_;
  std::atomic<std::size_t> shards_{0};

  mutable std::mutex mutex_; // guards all members below, and slot::life
  bool closing_ = false;
  std::optional<millis> ready_with_; ///< the longest `alone_after` of a check that has succeeded
  std::weak_ptr<pool> value_;
  shard_actor supervisor_;
  actor_work* work_ = nullptr; ///< of `supervisor_`
  reader_actor reader_;
};

/// The trackers that run in this process, by actor system and name.
namespace registry {
/// Errors: tracker_exists if the name is in use (with `only_shard`: that shard of it).
errc add(const std::shared_ptr<pool>&);
void remove(const pool*);
std::shared_ptr<pool> find(const caf::actor_system&, std::string_view name);
std::vector<std::shared_ptr<pool>> all_of(const caf::actor_system&);
} // namespace registry

} // namespace rollcall::actors
