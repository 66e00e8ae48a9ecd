// Trackers and nodes as ordinary CAF actors.
//
//     void caf_main(caf::actor_system& sys) {
//       auto node = sys.spawn<rollcall::node_impl>(rollcall::cluster_options{.node_name = "a"});
//       auto lobby = sys.spawn<rollcall::tracker_impl>(rollcall::tracker_options{.name = "lobby"},
//                                                      node);
//       sys.spawn(user, lobby);
//     }
//     CAF_MAIN(caf::id_block::rollcall, caf::io::middleman)
//
// Spawning never blocks. Requests that arrive during the start are answered afterwards, in order.
// If the start fails, the error is the exit reason, and the response to every request.
// If every shard's `init` returns `ignore()`, requests get `ignored`, but the exit is normal.
//
// An exit message with an error, also from a link, stops the actor gracefully and becomes its exit
// reason. The actors also stop gracefully when their actor system ends. They are not among the
// actors that `await_all_actors_done()` waits for.
//
// When a monitor fires, even after `kill`, the actor's name, port, shards and callbacks have been
// released, so a supervisor can spawn it again at once. See "Supervision" in docs/cpp/service.md.
//
// In CAF's deterministic test fixture, a tracker uses no thread and follows the fixture's clock.
#pragma once

#include "rollcall/cluster.hpp"
#include "rollcall/tracker.hpp"

#include <memory>

namespace rollcall {

namespace actors {
class actor_work;
class node_keeper;
class start_gate;
class supervisor;
} // namespace actors

namespace detail {

/// The base of `tracker_impl` and `node_impl`. It runs their work on rollcall's own threads.
template <class Handle>
class hosting_actor : public Handle::base {
public:
  ~hosting_actor() override;
  void launch(compat::executor* caller, bool lazy, bool hide) override;
  void on_exit() override;

protected:
  /// `visible_to_tests`: a deterministic test fixture runs this actor, and sees its messages.
  hosting_actor(caf::actor_config& cfg, bool visible_to_tests);

  /// The constructor must call one of these two. After a failure, the actor exits at once.
  void set_work(std::unique_ptr<actors::actor_work> work);
  void set_failure(caf::error reason);
  actors::actor_work* work() const noexcept;

  compat::enqueued put_in_mailbox(caf::mailbox_element_ptr element, compat::executor* caller);
  typename Handle::behavior_type make_behavior() override;
  void on_cleanup(const caf::error& reason) override;

private:
  using base = typename Handle::base;
  struct host_state;
  std::unique_ptr<host_state> host_;
};

extern template class hosting_actor<tracker_actor>;
extern template class hosting_actor<node_actor>;

} // namespace detail

/// Spawn it to get a `tracker_actor`. The actor is in CAF's registry under the name of the tracker.
/// Exit reasons: the errors of `start_tracker` and of its node, too_many_restarts, shutting_down if
/// its node has stopped, and endpoint_failed if its node was killed.
class tracker_impl : public detail::hosting_actor<tracker_actor> {
public:
  /// The node of a tracker: a `node_actor` or a `cluster_node`. The default is no cluster.
  class any_node {
  public:
    any_node();
    any_node(cluster_node node);      // NOLINT(google-explicit-constructor)
    any_node(const node_actor& node); // NOLINT(google-explicit-constructor)

  private:
    friend class tracker_impl;
    expected<cluster_node> node_;
  };

  tracker_impl(caf::actor_config& cfg, const tracker_spec& spec, const any_node& node = {});
  tracker_impl(caf::actor_config& cfg, tracker_options options, const any_node& node = {});
  tracker_impl(caf::actor_config& cfg, handler_factory handler, tracker_options options,
               const any_node& node = {});
  /// For `start_tracker`, whose trackers run until they are stopped.
  tracker_impl(caf::actor_config& cfg, std::shared_ptr<actors::tracker_state> shards);
  ~tracker_impl() override;

  const char* name() const override;
  using tracker_actor::base::enqueue;
  compat::enqueued enqueue(caf::mailbox_element_ptr element, compat::executor* caller) override;

private:
  friend class actors::supervisor;
  friend expected<tracker> find_tracker(const tracker_actor& handle);
  void take_state(expected<std::shared_ptr<actors::tracker_state>> shards);

  // Any thread may read these two. The supervisor releases the state when the actor exits.
  std::shared_ptr<actors::start_gate> start_;
  std::weak_ptr<actors::tracker_state> shards_;
};

/// Spawn it to get a `node_actor`. A node exits after its trackers.
/// Exit reasons: the errors of `start_cluster`, name_in_use and endpoint_failed.
class node_impl : public detail::hosting_actor<node_actor> {
public:
  node_impl(caf::actor_config& cfg, cluster_options options);
  /// For `start_cluster`, whose node runs until it is stopped.
  node_impl(caf::actor_config& cfg, cluster_options options, bool stops_with_program);
  ~node_impl() override;

  const char* name() const override;
  using node_actor::base::enqueue;
  compat::enqueued enqueue(caf::mailbox_element_ptr element, compat::executor* caller) override;

private:
  friend class actors::node_keeper;
  std::shared_ptr<actors::node_state> node_;
};

/// Returns the `tracker` of a local actor, for reads without a message and for blocking calls.
/// Never blocks. Errors: no_such_tracker, or the error of a start that has failed.
[[nodiscard]] expected<tracker> find_tracker(const tracker_actor& handle);

/// Waits until a local node listens, and returns it as a `cluster_node`. Errors: null_actor,
/// not_local, would_deadlock, or the error of a start that has failed.
[[nodiscard]] expected<cluster_node> find_node(const node_actor& handle);

} // namespace rollcall
