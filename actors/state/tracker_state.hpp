// What the shards, the actors and the handles of one tracker share: its options, its actors, and a
// part for each subject. The state that survives the restart of a shard is the supervisor's.
//
// Thread-safety: any thread. Actors keep it alive while they run; it releases them when the
// tracker ends.
#pragma once

#include "actors/messages/call.hpp"
#include "actors/messages/repeatable_request.hpp"
#include "actors/callbacks/async_calls.hpp"
#include "actors/state/asking_shards.hpp"
#include "actors/state/journal.hpp"
#include "actors/state/known_readiness.hpp"
#include "actors/state/selection_warnings.hpp"
#include "actors/state/shard_directory.hpp"
#include "actors/lifecycle/actor_work.hpp"
#include "actors/callbacks/callback_workers.hpp"
#include "actors/subscriptions/observers.hpp"
#include "actors/subscriptions/subscription_ids.hpp"
#include "base/instant.hpp"
#include "rollcall/cluster.hpp"
#include "rollcall/stats.hpp"
#include "rollcall/subscription.hpp"
#include "rollcall/tracker_spec.hpp"

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::actors {

/// Returns the shard that owns the topic: `erlang:phash2(topic, pool_size)`.
std::size_t shard_number(std::string_view topic, std::size_t pool_size) noexcept;

/// Returns none if the actor runs in that actor system; else null_actor, not_local, or
/// other_system if it runs in another actor system of this process.
errc check_local(const caf::actor_system&, const caf::actor_addr&);

class tracker_state : public std::enable_shared_from_this<tracker_state> {
public:
  struct setup {
    bool spawned = false; ///< Otherwise its actor system waits until the program has stopped it.
    std::optional<std::size_t> only_shard{}; ///< Only this one runs, and it is not restarted.
    reader_actor (*spawn_reader)(const std::shared_ptr<tracker_state>&) = nullptr;
    bool is_own = false; ///< See `start_own_tracker`.
  };
  tracker_state(caf::actor_system&, tracker_spec, const cluster_node&, const setup&);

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
  std::size_t shard_of(const lease& x) const noexcept { return x.shard < size() ? x.shard : shards_.first_running(); }
  const std::optional<std::size_t>& only_shard() const noexcept { return setup_.only_shard; }
  bool spawned() const noexcept { return setup_.spawned; }
  bool is_own() const noexcept { return setup_.is_own; }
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
  /// Is finished when the shards have exited, and `close` has returned.
  start_gate& closed() noexcept { return closed_; }
  /// Is finished after the monitors of the tracker's actor have fired.
  start_gate& down() noexcept { return down_; }

  /// Returns none while the tracker runs; else the error for new requests.
  errc ended() const noexcept { return ended_.load(std::memory_order_acquire); }
  /// Returns false if the tracker was ended before.
  bool end(errc why) noexcept {
    auto running = errc::none;
    return ended_.compare_exchange_strong(running, why, std::memory_order_acq_rel);
  }
  std::atomic<bool> has_failed{false}; ///< The requests in the shards' mailboxes fail, too.
  /// A call whose shard has ended has no result, which is `timed_out`. If the whole tracker has
  /// ended, the call did not take place: returns the reason of that end instead.
  template <class T>
  expected<T> explain(expected<T> x) const {
    if (x || code_of(x.error()) != errc::timed_out || ended() == errc::none) return x;
    return make_error(ended());
  }

  shard_directory& shards() noexcept { return shards_; }
  const shard_directory& shards() const noexcept { return shards_; }
  known_readiness& readiness() noexcept { return readiness_; }
  const known_readiness& readiness() const noexcept { return readiness_; }
  selection_warnings& warnings() noexcept { return warnings_; }
  asking_shards& askers() noexcept { return askers_; }
  /// The number of operations that a test fixture holds in the mailbox of the tracker's actor.
  std::size_t held_by_fixture = 0;
  reply_notice on_repeatable_reply; ///< It is set before the shards start.
  std::atomic_flag has_warned_of_node; ///< See `node_watch`.
  bool draining() const noexcept { return draining_.load(); }
  void set_draining() noexcept { draining_ = true; }

  /// Returns the endpoint of the node; null without a node, and while the endpoint is
  /// restarted. Shards have copies.
  caf::actor endpoint() const;

  /// Returns the pointer for tracker values of users.
  std::shared_ptr<tracker_state> value();
  bool has_value() const;

  shard_actor supervisor() const;
  /// Also puts it into CAF's registry.
  void set_supervisor(shard_actor, actor_work&);
  /// Rejects later requests, and passes the order to the supervisor, unless that has ended.
  void stop(const stop_order&, const caf::actor_addr& sender = {});
  /// Returns the read-only actor, which the first call spawns. Null once the tracker has ended.
  reader_actor reader();

  expected<void> observe(const caf::strong_actor_ptr&);
  void emit(const tracker_event& x) {
    if (auto* const simulation = cluster::simulator::current()) simulation->trace(to_string(x));
    observers_.emit(x);
  }
  /// Ends the tracker: shards are not reachable any more, no callback begins, the name is
  /// free, and no actor is kept alive. After a `failure`, callbacks get the events so far.
  void close(const caf::error& failure = {});

private:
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
  start_gate closed_, down_;
  std::unique_ptr<journal_file> journal_;
  std::atomic<errc> ended_{errc::none};
  shard_directory shards_{size(), ended_};
  known_readiness readiness_;
  selection_warnings warnings_{node_name_, name()};
  asking_shards askers_{size()};
  std::atomic<bool> draining_{false};

  mutable std::mutex mutex_; // guards all members below
  std::weak_ptr<tracker_state> value_;
  shard_actor supervisor_;
  actor_work* work_ = nullptr; ///< of `supervisor_`
  reader_actor reader_;
};

} // namespace rollcall::actors
