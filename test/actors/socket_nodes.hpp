// Real nodes on loopback, for tests about threads and about what shards send to their endpoint.
#pragma once

#include "actors/messages/access.hpp"
#include "actors/state/node_state.hpp"
#include "cluster/wire/dispatch.hpp"
#include "test/support/fixture.hpp"

#include <atomic>

namespace fixture {

/// Must outlive the actor systems.
class socket_nodes {
public:
  /// Starts a node, and waits for its links. Its shards reach the endpoint through a `tap`.
  rollcall::cluster_node join(test_system& system, const std::string& name) {
    rollcall::cluster_options options{.node_name = name, .seeds = addresses_};
    options.limits.max_write_queue = std::size_t{1} << 30; // A pause may end in a large burst.
    options.timeouts.silence = patience;
    auto node = *rollcall::find_node(system.get().spawn<rollcall::node_impl>(options));
    REQUIRE(eventually([&] { return node.stats()->links_up == addresses_.size(); }));
    addresses_.push_back(node.listen());
    auto& state = *rollcall::actors::access::state_of(node);
    const std::lock_guard guard{state.mutex};
    state.endpoint = system.get().spawn<tap>(this, state.endpoint);
    system.adopt(state.endpoint);
    return node;
  }

  /// The endpoints get nothing from their shards until the result is unlocked.
  std::unique_lock<std::mutex> pause() { return std::unique_lock{mutex_}; }
  /// Returns the number of requests that dispatches and syncs have sent to the endpoints.
  std::size_t requests() const { return requests_; }
  /// Returns the number of dispatches to that node.
  std::size_t dispatches(const std::string& node) {
    const std::lock_guard guard{mutex_};
    return dispatches_[node];
  }

private:
  class tap : public caf::event_based_actor {
  public:
    tap(caf::actor_config& cfg, socket_nodes* net, caf::actor endpoint)
        : event_based_actor(cfg), net_(*net), endpoint_(std::move(endpoint)) {}

    using event_based_actor::enqueue;
    rollcall::compat::enqueued enqueue(caf::mailbox_element_ptr element,
                                       rollcall::compat::executor* context) override {
      if (!element->content().match_elements<caf::exit_msg>()) {
        const auto held = std::make_shared<caf::mailbox_element_ptr>(std::move(element));
        element = rollcall::compat::make_element(
            nullptr, caf::make_message_id(),
            rollcall::actors::call_msg{[this, held] { pass_on(std::move(*held)); }});
      }
      return event_based_actor::enqueue(std::move(element), context);
    }
    caf::behavior make_behavior() override {
      return {[](const rollcall::actors::call_msg& call) { call.run(); }};
    }

  private:
    void pass_on(caf::mailbox_element_ptr element) {
      using rollcall::cluster::send_dispatch;
      const std::lock_guard guard{net_.mutex_};
      if (element->mid.is_request()) ++net_.requests_;
      if (element->content().match_elements<send_dispatch>())
        for (const auto& route : element->content().get_as<send_dispatch>(0).routes)
          net_.dispatches_[route.node] += route.messages.size();
      endpoint_->enqueue(std::move(element), nullptr);
    }

    socket_nodes& net_;
    caf::actor endpoint_;
  };

  std::vector<std::string> addresses_;
  std::mutex mutex_;
  std::atomic<std::size_t> requests_{0};
  std::map<std::string, std::size_t> dispatches_;
};

struct two_socket_nodes {
  explicit two_socket_nodes(const rollcall::tracker_options& options = patient(),
                            const rollcall::handler_factory& of_b = {})
      : a(sa.started(options, {}, links.join(sa, "a"))),
        b(sb.started(options, of_b, links.join(sb, "b"))) {}

  socket_nodes links;
  test_system sa, sb;
  rollcall::tracker a, b;
};

/// Returns what an endpoint passes to a shard for one dispatched message.
inline rollcall::cluster::dispatches_received arrival(std::string_view topic,
                                                      std::string_view content) {
  rollcall::cluster::dispatches_received result{{}, 1};
  rollcall::cluster::append_dispatch(result.batch, topic, content);
  return result;
}

} // namespace fixture
