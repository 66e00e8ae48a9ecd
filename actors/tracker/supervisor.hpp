// The supervisor of a pool: the work of the tracker's actor (`tracker_impl`).
//
// Starts the shards in order, restarts those that die (at most pool_size * 2 times in a
// second; beyond, the tracker fails), and ends them. Requests do not pass through it: see router.hpp.
#pragma once

#include "actors/state/tracker_state.hpp"
#include "actors/lifecycle/actor_work.hpp"
#include "actors/shard/shard_memory.hpp"
#include "actors/tracker/completeness_watch.hpp"
#include "actors/tracker/dependents.hpp"
#include "actors/tracker/ready_requests.hpp"
#include "rollcall/spawn.hpp"
#include "rollcall/tracker_handler.hpp"

#include <chrono>
#include <cstdint>
#include <deque>
#include <memory>
#include <vector>

namespace rollcall::actors {

class supervisor final : public actor_work {
public:
  supervisor(tracker_impl& self, std::shared_ptr<tracker_state>);
  static supervisor& of(caf::abstract_actor&);

  caf::behavior make_behavior() override;

  /// Starts the shards once the node has started. The tracker's start gate gets the result.
  void start() override;
  void await_readiness(const ready_msg& x, const reply_to<void>& reply) { ready_.add(x, reply); }
  /// Any thread may call it.
  const std::shared_ptr<dependents>& its_dependents() const noexcept { return dependents_; }

private:
  enum class state { absent, starting, running, ignored };
  struct child {
    inner_shard handle;
    supervisor::state state = state::absent;
    /// Passes from one incarnation to the next. While a shard runs, only that shard accesses it.
    std::shared_ptr<shard_memory> memory{};
  };

  void publish_handle() override;
  void stop_children() override;
  void release() override;
  void share_with_callbacks(const std::shared_ptr<void>& token) override;
  void abandon() override;
  bool is_awaited() const override { return !is_spawned() && !home_->is_own(); }
  bool has_value() const override { return home_->only_shard() || home_->has_value(); }

  void spawn_child(std::size_t number);
  void started(std::size_t number, const caf::actor_addr& who, const init_result&);
  void start_next();
  void start_failed(caf::error);
  void ended(std::size_t number, const caf::error& why);
  void restart(std::size_t number, const caf::error& why);
  void fail(const caf::error& why);
  void finish_if_all_ended();

  tracker_impl& self_;
  std::shared_ptr<tracker_state> home_;
  /// This actor and each shard hold a copy. The last one finishes `tracker_state::closed`.
  std::shared_ptr<void> closing_{nullptr, [home = home_](void*) { home->closed().finish({}); }};
  std::vector<child> children_;
  std::size_t next_ = 0; ///< the shard whose first start is awaited; then the pool size
  std::deque<std::chrono::steady_clock::time_point> restarts_;
  ready_requests ready_;
  completeness_watch completeness_{*this, self_, home_};
  const std::shared_ptr<dependents> dependents_ = std::make_shared<dependents>(home_);
};

} // namespace rollcall::actors
