#include "cluster/caf/start.hpp"

#include "base/platform.hpp"
#include "cluster/caf/endpoint.hpp"
#include "cluster/caf/gate.hpp"
#include "cluster/caf/middleman.hpp"
#include "cluster/wire/basp_check.hpp"
#include "rollcall/version.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::cluster {

namespace {

problem check_names(const endpoint_config& config) {
  if (config.node_name.empty() || config.node_name.size() > max_hello_text)
    return {errc::bad_option, "a node name must have 1 to " + std::to_string(max_hello_text)
                                  + " bytes: give each node a unique name"};
  if (config.cluster_name.size() > max_hello_text)
    return {errc::bad_option, "a cluster name must have at most " + std::to_string(max_hello_text)
                                  + " bytes: shorten it"};
  return {};
}

problem check_loopback(const endpoint_config& config, const address& where, const char* what) {
  if (config.identity.any() || config.insecure_plain_tcp || is_loopback(where.host)) return {};
  return {
      errc::not_loopback,
      std::string{what} + " " + to_string(where)
          + " is not a loopback address, and plain TCP is for loopback only: set TLS certificate, "
            "key and CA, or allow insecure plain TCP in a network where every host is trusted"};
}

} // namespace

started_endpoint start_endpoint(caf::actor_system& system, const endpoint_config& config) {
  started_endpoint result;
  auto fail = [&](problem x) {
    result.problem = std::move(x);
    return result;
  };
  if (auto wrong = check_names(config)) return fail(std::move(wrong));
  auto listen = parse_address(config.listen, port_zero::allowed);
  if (!listen) return fail(std::move(listen.error()));
  if (auto wrong = check_loopback(config, *listen, "listening on"))
    return fail(std::move(wrong));
  auto advertise = listen;
  if (!config.advertise.empty()) {
    advertise = parse_address(config.advertise);
    if (!advertise) return fail(std::move(advertise.error()));
  } else if (is_any(listen->host)) {
    return fail({errc::bad_address, "the listen address is a wildcard: set advertise to the "
                                    "HOST:PORT that peers should dial"});
  }
  endpoint_setup setup;
  setup.mesh = config.mesh;
  setup.max_open_resolves = config.max_open_resolves;
  for (const auto& text : config.seeds) {
    auto seed = parse_address(text);
    if (!seed) return fail(std::move(seed.error()));
    if (is_numeric(seed->host))
      if (auto wrong = check_loopback(config, *seed, "the seed"))
        return fail(std::move(wrong));
    setup.mesh.seeds.push_back(std::move(*seed));
  }
  auto* const provider = find_transport_provider(system);
  if (provider == nullptr && !has_network(system))
    return fail({errc::bad_option,
                 "the actor system has no middleman: prepare its config with rollcall::load"});
  std::shared_ptr<tls_source> tls;
  if (config.identity.any()) tls = std::make_shared<tls_source>(config.identity, config.node_name);
  if (tls != nullptr && tls->problem()) return fail(tls->problem());

  auto& mesh = setup.mesh;
  mesh.cluster = config.cluster_name;
  mesh.node = config.node_name;
  mesh.inc = config.inc;
  mesh.caf = compat::caf_release();
  mesh.release = ROLLCALL_VERSION_STRING;
  mesh.wait_for_name = config.wait_for_name;
  mesh.passages = config.passages;
  mesh.times = mesh::failure_times{config.timeouts};
  const auto times = mesh.times;
  if (mesh.seed == 0) mesh.seed = config.inc.start_us ^ config.inc.salt;
  auto network = config.network ? config.network : network_executor::start(system);
  if (!network && provider == nullptr)
    return fail({errc::cannot_listen, "this process has no file descriptors left"});
  setup.broker = start_links(system, std::move(network), config.message_lost);
  result.broker = setup.broker;
  auto& how = setup.dialing;
  how.connect_timeout = times.connect;
  how.greeting_timeout = times.handshake;
  how.silence_timeout = times.silence;
  how.loopback_only = !config.identity.any() && !config.insecure_plain_tcp;
  how.ours = {compat::caf_release(), to_string(system.node()), config.node_name, config.inc,
              basp_version()};
  if (tls == nullptr && provider == nullptr) {
    how.ours.user = platform::comparable_user();
    how.ours.own_user_only = how.ours.user && !config.insecure_plain_tcp;
    if (!how.ours.user && !config.insecure_plain_tcp)
      setup.warnings.emplace_back(
          "this system does not name the owner of a socket, so every user of the host can join the "
          "cluster: set TLS certificate, key and CA, unless all of them are trusted");
  }
  if (config.insecure_plain_tcp && !config.identity.any())
    setup.warnings.push_back(
        "plain TCP is allowed on non-loopback addresses: any host or user that can reach the port "
        "can read and change everything, and stop this node; set TLS certificate, key and CA instead");
  const auto weak = std::make_shared<caf::weak_actor_ptr>(); // set before the gate opens
  gate_setup entry;
  entry.tls = tls;
  entry.ours = how.ours;
  entry.greeting_timeout = times.handshake;
  entry.silence_timeout = times.silence;
  entry.link_timeout = times.link_setup;
  entry.passing.connect_timeout = times.relay_connect;
  entry.passing.silence = times.relay_silence;
  entry.passing.link_silence = times.silence;
  entry.limits = config.limits;
  const auto refused = [weak](gate_refusal x) {
    if (const auto strong = weak->lock())
      compat::anon_send(caf::actor_cast<caf::actor>(strong),
                        endpoint_event{{cluster_event_kind::refused,
                                        {},
                                        std::move(x.from),
                                        x.why.code,
                                        std::move(x.why.message)}});
  };
  entry.refused = refused;
  entry.slow_end = config.slow_end;
  entry.warned = [weak](std::string text) {
    if (const auto strong = weak->lock())
      compat::anon_send(
          caf::actor_cast<caf::actor>(strong),
          endpoint_event{{cluster_event_kind::warning, {}, {}, errc::none, std::move(text)}});
  };
  entry.summon = [weak](const std::string& node, const std::string& asker, std::string ticket) {
    if (const auto strong = weak->lock())
      compat::anon_send(caf::actor_cast<caf::actor>(strong),
                        summon_node{node, asker, std::move(ticket)});
  };
  const auto listening = provider != nullptr
                             ? provider->make_transport(std::move(entry))
                             : make_socket_transport(system, std::move(entry), mesh);
  setup.network = listening;
  setup.tls = tls;
  const auto guard = std::make_shared<connection_guard>();
  guard->max_write_queue = config.limits.max_write_queue;
  guard->cut = [refused](const connection_state& x, const std::string& why) {
    refused({printable(x.node(), 64), {errc::limit_reached, why}});
  };
  guard->arriving = [weak](const connection_state& x) {
    if (const auto strong = weak->lock())
      compat::anon_send(caf::actor_cast<caf::actor>(strong), bytes_arriving{x.node()});
  };
  setup.guard = guard;

  result.endpoint = system.spawn<endpoint>(std::move(setup));
  *weak = caf::weak_actor_ptr{caf::actor_cast<caf::strong_actor_ptr>(result.endpoint).get()};
  auto rules = make_basp_rules(system, result.endpoint);
  rules.access = config.reachable;
  rules.max_message_bytes = config.limits.max_message_bytes;
  rules.max_remote_actors = config.limits.max_remote_actors;
  guard->rules = std::make_shared<const basp_rules>(std::move(rules));
  auto open = listening->listen(*listen, result.broker, result.endpoint, guard);
  if (open.problem) {
    compat::anon_send(result.endpoint, stop_endpoint{});
    result.endpoint = nullptr;
    result.broker = nullptr;
    return fail(std::move(open.problem));
  }
  listen->port = open.port;
  if (config.advertise.empty()) advertise->port = open.port;
  result.tls = std::move(tls);
  result.listen = to_string(*listen);
  result.advertise = to_string(*advertise);
  compat::anon_send(result.endpoint, endpoint_listens{open.port, result.advertise});
  return result;
}

} // namespace rollcall::cluster
