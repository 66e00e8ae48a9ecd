// The functions of a `cluster_node`.
#include "actors/messages/access.hpp"
#include "actors/messages/call.hpp"
#include "actors/state/node_state.hpp"
#include "actors/state/own_shard.hpp"
#include "actors/node/node_keeper.hpp"
#include "actors/shard/handler_host.hpp"
#include "rollcall/cluster.hpp"

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace rollcall {

using namespace std::chrono_literals;

namespace {

constexpr auto patience = 5s;

caf::error no_node() {
  return make_error(errc::bad_option, "this handle has no node: call start_cluster first");
}

caf::error node_stopped() {
  return make_error(errc::shutting_down, "the node has been stopped: start it again");
}

/// Calls `f(node_keeper&, reply)` in the node's actor, and waits. If the endpoint has just ended by
/// itself, waits for its restart. That is rare, so polling is fine.
template <class Reply, class F>
expected<Reply> ask_keeper(const std::shared_ptr<actors::node_state>& x, const F& f) {
  if (!x) return no_node();
  if (actors::handler_scope::inside(x->system)) return make_error(errc::would_deadlock);
  const auto until = actors::deadline_after(patience);
  for (; cluster::steady_time() < until; cluster::sleep_for(5ms)) {
    const auto keeper = x->actor();
    if (!keeper) return node_stopped();
    if (const auto why = x->refusal(); why.code == errc::endpoint_failed)
      return make_error(why.code, why.message);
    const auto result = std::make_shared<actors::call_result<Reply>>();
    const actors::to_result<Reply> caller{result, errc::shutting_down};
    actors::run_in<actors::node_keeper>(
        keeper, [f, result, done = actors::shared_reply{caller}](auto& self) {
          if (!result->begins()) return;
          f(self, done);
          result->ends();
        });
    auto reply = result->wait_until(until);
    if (reply || code_of(reply.error()) != errc::shutting_down) return reply;
  }
  return make_error(errc::timed_out);
}

template <class Reply, class Message>
expected<Reply> ask(const std::shared_ptr<actors::node_state>& x, const Message& message) {
  return ask_keeper<Reply>(x, [message](actors::node_keeper& keeper, const auto& reply) {
    keeper.ask_endpoint<Reply>(message, reply);
  });
}

} // namespace

const std::string& cluster_node::name() const noexcept {
  static const std::string local{"local"};
  return state_ ? state_->name : local;
}

const std::string& cluster_node::listen() const noexcept {
  static const std::string none;
  return state_ ? state_->listen : none;
}

const std::string& cluster_node::advertise() const noexcept {
  static const std::string none;
  return state_ ? state_->advertise : none;
}

expected<std::vector<cluster_peer>> cluster_node::peers() const {
  if (state_)
    if (const auto why = state_->refusal()) return make_error(why.code, why.message);
  auto all = ask<cluster::peer_list>(state_, cluster::get_peers{});
  if (!all) return std::move(all.error());
  return std::move(all->peers);
}

expected<cluster_stats> cluster_node::stats() const {
  auto x = ask<cluster::endpoint_stats>(state_, cluster::get_endpoint_stats{});
  if (!x) return std::move(x.error());
  return x->stats;
}

expected<reader_actor> cluster_node::find_reader(const std::string& node,
                                                 const std::string& tracker) const {
  auto x = ask_keeper<reader_reply>(
      state_, [query = find_reader_msg{node, tracker}](actors::node_keeper& keeper,
                                                       const auto& reply) {
        keeper.find_reader(query, reply);
      });
  if (!x) return std::move(x.error());
  return std::move(x->reader);
}

node_actor cluster_node::as_actor() const {
  return state_ ? caf::actor_cast<node_actor>(state_->actor()) : node_actor{};
}

expected<void> cluster_node::block(const std::string& peer, block_direction x) const {
  return ask<void>(state_,
                   cluster::block_peer{peer, x != block_direction::out, x != block_direction::in});
}

expected<void> cluster_node::unblock(const std::string& peer) const {
  return ask<void>(state_, cluster::block_peer{peer, false, false});
}

expected<subscription>
cluster_node::observe(std::function<void(const cluster_event&)> callback) const {
  if (!state_) return no_node();
  static std::atomic<std::uint64_t> last{0};
  const auto id = ++last;
  auto queue = state_->add_observer(id, std::move(callback));
  if (!queue) return make_error(errc::limit_reached, actors::no_callback_thread);
  const std::lock_guard guard{state_->mutex};
  if (state_->ended) return node_stopped();
  return actors::access::make_subscription(id, std::move(queue));
}

expected<void> cluster_node::reload_tls() const {
  std::shared_ptr<cluster::tls_source> files;
  if (state_) {
    const std::lock_guard guard{state_->mutex};
    files = state_->tls;
  }
  if (files == nullptr)
    return make_error(errc::bad_option,
                      "this node does not use TLS, so there are no files to read again");
  if (const auto wrong = files->reload()) return make_error(wrong.code, wrong.message);
  return {};
}

expected<void> cluster_node::stop() const {
  if (!state_) return no_node();
  if (actors::handler_scope::inside(state_->system)) return make_error(errc::would_deadlock);
  const auto until = actors::deadline_after(patience);
  const bool stops_own_shard = std::ranges::any_of(state_->all_trackers(), [](const auto& home) {
    return home->spawned() && actors::own_shard(*home);
  });
  actors::run_in<actors::node_keeper>(state_->actor(), [](actors::node_keeper& keeper) {
    keeper.stop({actors::stop_order::kind::node_only});
  });
  if (stops_own_shard) return actors::runs_later();
  if (!actors::wait_for_gate(state_->closed, until))
    return make_error(errc::timed_out, "the node has not stopped yet: call stop again");
  if (!state_->callbacks.close(until))
    return make_error(errc::timed_out, "a callback has not returned yet: call stop again");
  return {};
}

} // namespace rollcall
