// The work of a node's actor: it starts the endpoint, passes its events on to observers, stops it
// gracefully, and restarts it if it exits in any other way.
//
// Thread-safety: none. It runs in its actor.
#pragma once

#include "actors/lifecycle/actor_work.hpp"
#include "actors/messages/call.hpp"
#include "actors/node/link_pacer.hpp"
#include "actors/node/node_watch.hpp"
#include "actors/state/node_state.hpp"
#include "actors/subscriptions/observers.hpp"
#include "cluster/caf/start.hpp"
#include "rollcall/spawn.hpp"

#include <chrono>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

namespace rollcall::actors {

class node_keeper final : public actor_work {
public:
  node_keeper(node_impl& self, std::shared_ptr<node_state>, cluster::endpoint_config,
              bool stops_with_program);

  static node_keeper& of(caf::abstract_actor&);
  /// Returns the state of a local node, whether it has started or not.
  static expected<std::shared_ptr<node_state>> state_of(const node_actor&);

  caf::behavior make_behavior() override;
  void start() override;

  /// Sends a request to the endpoint. The error is `shutting_down` while there is no endpoint.
  template <class Reply, class Message>
  void ask_endpoint(Message message, const reply_to<Reply>& reply) {
    const auto endpoint = caf::actor_cast<caf::actor>(endpoint_);
    if (!endpoint) return reply(make_error(errc::shutting_down));
    auto request = compat::request(&self_, endpoint, caf::infinite, std::move(message));
    const auto failed = [reply](const caf::error& why) { reply(why); };
    if constexpr (std::is_void_v<Reply>)
      std::move(request).then([reply] { reply({}); }, failed);
    else
      std::move(request).then([reply](Reply& result) { reply(std::move(result)); }, failed);
  }
  void find_reader(const find_reader_msg&, const reply_to<reader_reply>&);
  /// Sends a message of a reader when the link to that peer has room. See `link_pacer::push`.
  [[nodiscard]] bool send_paced(const caf::node_id& peer, link_pacer::message);

private:
  void publish_handle() override;
  void stop_children() override;
  void release() override;
  void share_with_callbacks(const std::shared_ptr<void>& token) override {
    node_->callbacks.keep_until_finished(token);
  }
  void abandon() override;
  bool has_value() const override { return node_->has_value(); }

  /// Returns a function that responds to the current message, now or later.
  template <class Reply>
  reply_to<Reply> responder();
  void watch();
  void measure_link(const caf::node_id& peer);
  void handle_queue_length(const caf::node_id& peer, std::size_t bytes);
  /// `all_down` is destroyed when those trackers are down.
  void stop_trackers(const stop_order&, bool spawned_only, const std::shared_ptr<void>& all_down);
  expected<void> add_observer(const caf::strong_actor_ptr&);
  void tell_observers(const cluster_event&);
  problem open_endpoint(const cluster::endpoint_config&);
  void publish_endpoint(caf::actor);
  void forward_event(const cluster_event&);
  void handle_endpoint_exit(const caf::actor_addr&, const caf::error& reason);
  void restart_endpoint(std::chrono::steady_clock::time_point give_up_at);
  void give_up(const std::string& reason);

  node_impl& self_;
  std::shared_ptr<node_state> node_;
  cluster::endpoint_config config_;
  compat::down_handler on_down_;
  caf::actor_addr endpoint_;
  std::deque<std::chrono::steady_clock::time_point> restarts_;
  bool closes_endpoint_ = false;
  observer_list observers_{max_listeners({})};
  std::map<caf::node_id, link_pacer> pacers_;
  node_watch watch_{*node_};
};

} // namespace rollcall::actors
