// The actors that observe the events of a tracker or a node. No observer is kept alive.
#pragma once

#include "rollcall/messages.hpp"
#include "rollcall/options.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

namespace rollcall::actors {

/// Returns the limit on observers, and on the subscriptions of a reader. Other processes can cause
/// those, so their default is lower. A program that sets `max_subscriptions` sets all of them.
constexpr std::size_t max_listeners(const limits& set) noexcept {
  return set.max_subscriptions == limits{}.max_subscriptions ? 65'536 : set.max_subscriptions;
}

/// Events have no credit, so a slow callback loses those beyond a limit. Returns false, and logs
/// the loss, if the next event must be dropped.
bool has_room_for_event(std::size_t waiting, const std::string& node, const std::string& tracker);

/// Thread-safety: none.
class observer_list {
public:
  /// Strong handles that the list has needed. Releasing one may destroy its actor and run code of
  /// the application, so a caller with a lock keeps them until it has unlocked.
  using handles = std::vector<caf::actor>;

  explicit observer_list(std::size_t limit) : limit_(limit) {}

  /// Returns false if the actor observes already. Errors: limit_reached.
  expected<bool> add(const caf::actor_addr&, handles& used);
  /// Returns the observers that still exist, and forgets the others.
  handles live();
  void clear() { by_id_.clear(); }

private:
  std::size_t limit_;
  std::size_t prune_at_ = 0;
  std::map<std::uint64_t, caf::actor_addr> by_id_;
};

/// Thread-safety: any thread.
class tracker_observers {
public:
  tracker_observers(std::string node, std::size_t limit) : node_(std::move(node)), list_(limit) {}

  /// The observer gets a replica_up for each replica that is up, and then all events.
  expected<void> add(const caf::strong_actor_ptr&);
  /// Also logs the events that an operator must know of.
  void emit(const tracker_event&);
  void clear();

private:
  void note_replica(const tracker_event&);

  const std::string node_;
  std::mutex mutex_; ///< Is held while events are sent, so that all observers get one order.
  observer_list list_;
  std::map<std::pair<std::uint32_t, std::string>, tracker_event> up_; ///< By shard and node.
};

} // namespace rollcall::actors
