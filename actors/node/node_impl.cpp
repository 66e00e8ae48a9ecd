// The node as a CAF actor, and the functions that start and find nodes. `node_keeper` does the work
// of that actor.
#include "actors/callbacks/notices.hpp"
#include "actors/messages/access.hpp"
#include "actors/messages/clock.hpp"
#include "actors/messages/type_registration.hpp"
#include "actors/messages/unread_options.hpp"
#include "actors/node/node_keeper.hpp"
#include "actors/shard/handler_host.hpp"
#include "base/option_table.hpp"
#include "cluster/caf/openssl_use.hpp"
#include "cluster/runtime/caf_system.hpp"
#include "rollcall/config.hpp"

#include <memory>
#include <utility>

namespace rollcall {

namespace {

bool is_own_seed(const cluster_options& options) {
  const auto where = parse_address(options.listen, port_zero::allowed);
  return options.seeds.empty() && where && where->port != 0;
}

expected<cluster::endpoint_config> make_endpoint_config(caf::actor_system& system,
                                                        cluster_options options) {
  if (auto wrong = actors::check_can_start(system)) return wrong;
  if (const auto wrong = validate(options)) return make_error(wrong.code, wrong.message);
  if (compat::is_deterministic(system))
    return make_error(errc::bad_option,
                      "a node needs threads and sockets, which a deterministic test fixture does "
                      "not have: start the tracker without a node");
  if (options.tls && cluster::simulator::current() != nullptr)
    return make_error(errc::bad_option, "a virtual cluster has no TLS: set tls to false");
  cluster::endpoint_config config;
  static_cast<cluster_options&>(config) = std::move(options);
  config.inc = actors::next_incarnation();
  config.network = cluster::network_executor::start(system);
  config.slow_end = [node = config.node_name](std::string text) {
    actors::notify({notice_level::warning, "slow_end", errc::none, node, {}, std::move(text)});
  };
  config.message_lost = [node = config.node_name](errc code, std::string text) {
    actors::notify({notice_level::warning, "message_lost", code, node, {}, std::move(text)});
  };
  if (config.tls) {
    const cluster::openssl_use first_use; // in this thread, since it may call exit() next
    auto tls = read_tls_options(system.config());
    if (!tls) return std::move(tls.error());
    if (!tls->any())
      return make_error(errc::bad_tls, "TLS is on, but no TLS files are set: pass the certificate, "
                                       "the key and the CA to rollcall::load");
    config.identity = std::move(*tls);
  }
  // Two clusters with the default name may meet by chance.
  config.mesh.islands_merge = config.cluster_name != cluster_options{}.cluster_name;
  config.mesh.is_own_seed = is_own_seed(config);
  return config;
}

} // namespace

node_impl::node_impl(caf::actor_config& cfg, cluster_options options)
    : node_impl(cfg, std::move(options), true) {
  node_->start.wait([node = node_->name](const caf::error& failure) {
    actors::report_failed_start(node, {}, failure);
  });
}

node_impl::node_impl(caf::actor_config& cfg, cluster_options options, bool stops_with_program)
    : hosting_actor(cfg, false), node_(std::make_shared<actors::node_state>()) {
  auto& system = home_system();
  node_->system = &system;
  node_->name = options.node_name;
  node_->cluster_name = options.cluster_name;
  node_->max_message_bytes = options.limits.max_message_bytes;
  node_->max_write_queue = options.limits.max_write_queue;
  node_->has_seeds = !options.seeds.empty();
  node_->expects_peers = node_->has_seeds || is_own_seed(options);
  node_->link_timeout = options.timeouts.silence;
  node_->frozen_before = actors::frozen_time_of(system);
  actors::warn_of_unread_options(system.config(), options);
  auto config = make_endpoint_config(system, std::move(options));
  if (config && !actors::nodes::add(system, node_)) config = make_error(errc::cluster_exists);
  if (!config) {
    node_->ended = true;
    node_->start.finish(config.error());
    set_failure(std::move(config.error()));
    return;
  }
  set_work(
      std::make_unique<actors::node_keeper>(*this, node_, std::move(*config), stops_with_program));
}

node_impl::~node_impl() = default;

const char* node_impl::name() const { return "rollcall.node"; }

// The node starts before it reads its mailbox, so early requests need no queue of their own.
compat::enqueued node_impl::enqueue(caf::mailbox_element_ptr element, compat::executor* caller) {
  if (!node_->start.is_open() && element->mid.is_request())
    if (const auto failure = node_->start.failure()) {
      compat::reject(*element, failure);
      return compat::enqueued(false);
    }
  return put_in_mailbox(std::move(element), caller);
}

actors::node_keeper& actors::node_keeper::of(caf::abstract_actor& actor) {
  return static_cast<node_keeper&>(*dynamic_cast<node_impl&>(actor).work());
}

expected<std::shared_ptr<actors::node_state>>
actors::node_keeper::state_of(const node_actor& handle) {
  if (!handle) return make_error(errc::null_actor, "the node");
  const auto* actor = dynamic_cast<node_impl*>(caf::actor_cast<caf::abstract_actor*>(handle));
  if (actor == nullptr) return make_error(errc::not_local, "the node");
  return actor->node_;
}

expected<cluster_node> find_node(const node_actor& handle) {
  const auto node = actors::node_keeper::state_of(handle);
  if (!node) return node.error();
  if (!(*node)->start.is_open() && actors::handler_scope::inside((*node)->system))
    return make_error(errc::would_deadlock);
  const auto started = actors::wait_for_gate((*node)->start, actors::deadline_after(millis::max()));
  if (!started) return started.error();
  return actors::access::make_node((*node)->make_value());
}

expected<cluster_node> start_cluster(caf::actor_system& system, cluster_options options) {
  if (actors::handler_scope::inside(&system)) return make_error(errc::would_deadlock);
  const compat::caller_thread caller;
  return find_node(system.spawn<node_impl>(std::move(options), false));
}

} // namespace rollcall
