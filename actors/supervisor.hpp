// The supervisor of a pool: the work of the tracker's actor (`tracker_impl`).
//
// Starts the shards in order, restarts those that die (at most pool_size * 2 times in a
// second; beyond, the tracker fails), and ends them. Forwards operations to their shard;
// requests that concern all shards are sent to all, and the responses combined.
#pragma once

#include "actors/actor_work.hpp"
#include "actors/lifetime.hpp"
#include "actors/pool.hpp"
#include "rollcall/spawn.hpp"
#include "rollcall/tracker_handler.hpp"

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

namespace rollcall::actors {

class supervisor final : public actor_work {
public:
  supervisor(tracker_impl& self, std::shared_ptr<pool>, bool stops_with_program);
  static supervisor& of(caf::abstract_actor&);

  void publish_handle() override;
  caf::behavior make_behavior() override;

  /// Starts the shards once the node has started. The pool's start gate gets the result.
  void start() override;
  void exit_gracefully(const caf::error& reason) override;
  /// Replies when all shards have ended; the actor ends when the callbacks have returned.
  void stop(bool bye, reply_to<void>);
  /// Kills the shards that still run, and releases the pool. Idempotent.
  void abandon() override;

  // -- requests that concern several shards, or any of them
  void handle(const untrack_actor_msg&, const reply_to<void>&);
  void handle(const unsubscribe_msg&, const reply_to<void>&);
  void handle(const info_msg&, const reply_to<void>&);
  void handle(const drain_msg&, const reply_to<void>&);
  void handle(const topics_msg&, const reply_to<topics_reply>&);
  void handle(const replicas_msg&, const reply_to<replicas_reply>&);
  void handle(const sync_msg&, const reply_to<sync_reply>&);
  void handle(const stats_msg&, const reply_to<stats_reply>&);
  void handle(const subscribe_msg&, const reply_to<subscribe_reply>&);
  void handle(const renew_msg&, const reply_to<renew_reply>&);
  void handle(const resolve_msg&, const reply_to<resolve_reply>&);
  void handle(const observe_msg&, const reply_to<void>&);
  void handle(const permdown_msg&, const reply_to<void>&);
  void handle(const stop_msg&, const reply_to<void>&);

private:
  enum class state { absent, starting, running, ignored };
  struct child {
    inner_shard handle;
    supervisor::state state = state::absent;
    // Its end has two signals, and a restart needs both: CAF 1.x reports the end before
    // the shard has cleaned up, and the next life must not use a shard_memory that this
    // one still writes.
    bool down = false; ///< reported by CAF
    bool over = false; ///< reported by the shard at its very end
    caf::error why{};
  };

  // supervisor.cpp
  void spawn_child(std::size_t number);
  void started(std::size_t number, const caf::actor_addr& who, const init_result&);
  void start_next();
  void start_failed(caf::error);
  child* find(const caf::actor_addr&);
  void is_down(const caf::actor_addr&, const caf::error& why);
  void is_over(const caf::actor_addr&);
  void ended(child&);
  void restart(std::size_t number, const caf::error& why);
  void fail();
  void tell_failure(std::string why);
  void finish_if_all_ended();

  /// The handler of a message of the interface. One that names a topic or a lease goes to its
  /// shard.
  template <class Reply, class Message>
  auto handler_of(caf::result<Reply> (*signature)(Message));
  template <class... Signatures>
  caf::behavior behavior_of(const compat::interface<Signatures...>&);

  /// Sends the message to a shard, and calls `add` with the reply.
  template <class Message, class Sum, class Add>
  void ask(std::size_t number, const Message&, const std::shared_ptr<gathering<Sum>>&, Add add);
  /// Shards whose handler returned ignore have no part in the answer.
  template <class Message, class Sum, class Add>
  void ask_all(const Message&, const std::shared_ptr<gathering<Sum>>&, Add add);
  template <class Message>
  void tell_all(const Message&, const reply_to<void>&);

  tracker_impl& self_;
  std::shared_ptr<pool> pool_;
  compat::down_handler on_down_;
  std::vector<child> children_;
  std::size_t next_ = 0; ///< the shard whose first start is awaited; then the pool size
  std::vector<reply_to<void>> on_stopped_;
  bool stopping_ = false;
  std::deque<std::chrono::steady_clock::time_point> restarts_;
  caf::error exit_reason_;
  /// What waits for replies of shards. Calls refer to these weakly, so they end in this actor.
  std::unordered_set<std::shared_ptr<void>> open_calls_;
  lifetime_watch lifetime_;
};

} // namespace rollcall::actors
