// The supervisor of a pool, which is also the tracker as one actor.
//
// Starts the shards in order, restarts those that die (at most pool_size * 2 times in a
// second; beyond, the tracker fails), and ends them. Forwards operations to their shard;
// requests that concern all shards are sent to all, and the responses combined.
#pragma once

#include "actors/notices.hpp"
#include "actors/pool.hpp"
#include "runtime/own_threads.hpp"
#include "rollcall/tracker_handler.hpp"

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::actors {

class supervisor : public cluster::on_own_threads<inner_supervisor::base> {
public:
  supervisor(caf::actor_config&, std::shared_ptr<pool>);
  ~supervisor() override;

  const char* name() const override { return "rollcall.tracker"; }
  behavior_type make_behavior() override;
  void on_exit() override;

  /// Replies when all shards have started, or one returned stop.
  void start(reply_to<void>);
  /// Replies when all shards have ended; then the supervisor ends, too.
  void stop(bool bye, reply_to<void>);
  /// No tracker value names the pool any more: from now on the supervisor checks whether it
  /// is forgotten (notices.hpp), until there is a value again.
  void unheld();

  // -- requests that concern several shards, or any of them
  /// Sends the message to all shards.
  template <class Message>
  void handle(const Message& x, const reply_to<void>& answer) {
    ask_all(x, std::make_shared<gathering<void>>(answer), [] {});
  }
  void handle(const topics_msg&, const reply_to<topics_reply>&);
  void handle(const replicas_msg&, const reply_to<replicas_reply>&);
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
  void look_whether_forgotten(unsigned looks);
  void finish_if_all_ended();

  /// The handler of a message of the interface. One that names a topic or a lease goes to its
  /// shard.
  template <class Reply, class Message>
  auto handler_of(caf::result<Reply> (*signature)(Message));
  template <class... Signatures>
  behavior_type behavior_of(const compat::interface<Signatures...>&);

  /// Sends the message to a shard, and calls `add` with the reply.
  template <class Message, class Sum, class Add>
  void ask(std::size_t number, const Message& x, const std::shared_ptr<gathering<Sum>>& all,
           Add add) {
    auto why = errc::none;
    const auto to = pool_->handle(number, why);
    if (to)
      all->template ask<shard_interface::reply<Message>>(
          this, to, caf::infinite, x, add,
          [this, all](const caf::error& e) { all->failure = no_reply(e); });
    else
      all->failure = make_error(why);
  }
  /// Shards whose handler returned ignore have no part in the answer.
  template <class Message, class Sum, class Add>
  void ask_all(const Message& x, const std::shared_ptr<gathering<Sum>>& all, Add add) {
    for (std::size_t i = 0; i < pool_->size(); ++i) {
      auto why = errc::none;
      if (pool_->handle(i, why) || why != errc::ignored) ask(i, x, all, add);
    }
    all->asked();
  }
  caf::error no_reply(const caf::error&) const;

  std::shared_ptr<pool> pool_;
  compat::down_handler on_down_;
  std::vector<child> children_;
  reply_to<void> on_started_;
  std::size_t next_ = 0;
  std::vector<reply_to<void>> on_stopped_;
  bool stopping_ = false;
  std::deque<std::chrono::steady_clock::time_point> restarts_;
  caf::error failure_;
  one_of_ours counted_;
  bool looking_ = false; // checks whether it is forgotten
};

} // namespace rollcall::actors
