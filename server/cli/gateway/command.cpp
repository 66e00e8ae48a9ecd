#include "cli/gateway/command.hpp"

#include "gateway/server_access.hpp"
#include "gateway/shell/options.hpp"
#include "cli/commands/session.hpp"
#include "gateway/auth/mistakes.hpp"
#include "cli/commands/departures.hpp"
#include "cli/monitoring/health.hpp"
#include "cli/output/log.hpp"
#include "cli/node.hpp"
#include "rollcall/gateway.hpp"

#include <algorithm>
#include <atomic>
#include <memory>
#include <optional>
#include <variant>

namespace rollcall::tool {

namespace {

constexpr const char* program = "rollcall gateway";
constexpr const char* intro =
    "Runs a node that browsers connect to. It serves Phoenix Channels at /socket, a dashboard, an\n"
    "HTTP API under /api, /health, /ready and /metrics. It also takes the options and the JSON\n"
    "Lines of a node.\n";

using form = option_form;
using gateway::gateway_options;

constexpr option_row<gateway_options> table[] = {
    {nullptr, "http", "HOST:PORT", "address to serve browsers on; port 0 picks a free port",
     [](gateway_options& x) -> option_value { return &x.http; }, form::listen_address},
    {nullptr, "http-cert", "FILE", "certificate for HTTPS (PEM)",
     [](gateway_options& x) -> option_value { return &x.http_cert; }, form::not_empty},
    {nullptr, "http-key", "FILE", "private key for HTTPS (PEM)",
     [](gateway_options& x) -> option_value { return &x.http_key; }, form::not_empty},
    {nullptr, "insecure-http", "", "allow plain HTTP on a non-loopback address",
     [](gateway_options& x) -> option_value { return &x.insecure_http; }},
    {nullptr, "no-tokens", "",
     "serve other hosts, or a proxy, without tokens; every client has all permissions",
     [](gateway_options& x) -> option_value { return &x.no_tokens; }},
    {nullptr, "jwt-secret-file", "FILE",
     "require JWTs signed with the secret in this file (HS256, HS384, HS512)",
     [](gateway_options& x) -> option_value { return &x.jwt_secret_file; }, form::not_empty},
    {nullptr, "jwt-key-file", "FILE",
     "require JWTs, and verify them with the public keys in this file (PEM or JSON Web Keys)",
     [](gateway_options& x) -> option_value { return &x.jwt_key_file; }, form::not_empty},
    {nullptr, "jwt-key-url", "URL",
     "require JWTs, and verify them with the JSON Web Key Set at this HTTPS address",
     [](gateway_options& x) -> option_value { return &x.jwt_key_url; }, form::not_empty},
    {nullptr, "jwt-ca-file", "FILE",
     "trust the CAs in this file (PEM) for --jwt-key-url, instead of the system's CAs",
     [](gateway_options& x) -> option_value { return &x.jwt_ca_file; }, form::not_empty},
    {nullptr, "jwt-issuer", "NAME", "accept only tokens whose iss claim names this issuer",
     [](gateway_options& x) -> option_value { return &x.jwt_issuers; }, form::not_empty},
    {nullptr, "jwt-audience", "NAME", "accept only tokens whose aud claim names this audience",
     [](gateway_options& x) -> option_value { return &x.jwt_audiences; }, form::not_empty},
    {nullptr, "allow", "RULE",
     "grant permissions with a rule, such as \"read, track on room:*, user:{sub}\"; a rule may end "
     "with \"if CLAIM=VALUE\" or \"for guests\"",
     [](gateway_options& x) -> option_value { return &x.allow; }},
    {nullptr, "event-sender", "",
     "identify the sender of each event by adding a phx_sender field to it",
     [](gateway_options& x) -> option_value { return &x.event_sender; }},
    {nullptr, "backend-event", "NAME",
     "let only the backend send events with this name; a trailing * matches any suffix",
     [](gateway_options& x) -> option_value { return &x.backend_events; }},
    {nullptr, "meta-claim", "[FIELD=]CLAIM",
     "copy this claim of the token into the client's metas, where the client cannot change it",
     [](gateway_options& x) -> option_value { return &x.meta_claims; }},
    {nullptr, "origin", "ORIGIN",
     "allow pages from this origin (CORS), for example https://example.org",
     [](gateway_options& x) -> option_value { return &x.origins; }},
    {nullptr, "trusted-proxy", "ADDRESS",
     "trust X-Forwarded-For from this proxy address or network",
     [](gateway_options& x) -> option_value { return &x.trusted_proxies; }},
    {nullptr, "state-directory", "DIR", "directory in which the gateway stores its bans",
     [](gateway_options& x) -> option_value { return &x.state_directory; }, form::not_empty, 0, 0,
     "$STATE_DIRECTORY, or ~/.local/state/rollcall"},
    {nullptr, "echo-events", "", "also deliver each event to the client that sent it",
     [](gateway_options& x) -> option_value { return &x.client.echo_events; }},
    {nullptr, "max-connections", "N", "limit on client connections",
     [](gateway_options& x) -> option_value { return &x.max_connections; }},
    {nullptr, "max-channels", "N", "limit on channels per connection, and on leases per user",
     [](gateway_options& x) -> option_value { return &x.client.max_channels; }},
    {nullptr, "max-message-bytes", "N", "size limit for a message from a client",
     [](gateway_options& x) -> option_value { return &x.max_message_bytes; }},
    {nullptr, "max-waiting-bytes", "N",
     "size limit for the send queue of a client; events are dropped while the queue is over the "
     "limit",
     [](gateway_options& x) -> option_value { return &x.max_waiting_bytes; }},
    {nullptr, "join-rate", "N", "per-client limit on joins, and on HTTP writes, per second",
     [](gateway_options& x) -> option_value { return &x.client.join_rate; }},
    {nullptr, "update-rate", "N",
     "limit on updates per second for each client, and on events per second for each channel",
     [](gateway_options& x) -> option_value { return &x.client.update_rate; }},
    {nullptr, "message-rate", "N",
     "per-client limit on messages per second; the gateway pauses reading from a client that "
     "exceeds it",
     [](gateway_options& x) -> option_value { return &x.message_rate; }},
    {nullptr, "max-listed", "N",
     "send counts instead of the presence list for topics with more than this many members",
     [](gateway_options& x) -> option_value { return &x.max_listed; }},
    {nullptr, "leave-grace", "TIME",
     "keep the presences of a closed connection for this long",
     [](gateway_options& x) -> option_value { return &x.leave_grace; }},
    {nullptr, "handshake-timeout", "TIME", "timeout for receiving an HTTP request or a TLS handshake",
     [](gateway_options& x) -> option_value { return &x.handshake_timeout; }},
    {nullptr, "idle-timeout", "TIME", "close clients that send nothing for this long",
     [](gateway_options& x) -> option_value { return &x.idle_timeout; }},
    {nullptr, "send-timeout", "TIME", "close clients that read nothing for this long",
     [](gateway_options& x) -> option_value { return &x.send_timeout; }},
};

} // namespace

void add_gateway_options(option_reader& all, gateway_options& to) {
  all.add<gateway_options>(table, to);
  all.keep_lines_whole("allow");
  all.check_comments("allow", gateway::cut_rule_mistake, gateway::cut_rule_doubt);
  for (const auto* flag : {"backend-event", "meta-claim"})
    all.check_comments(flag, gateway::cut_list_mistake, gateway::cut_list_doubt);
  for (const auto* flag : {"backend-event", "meta-claim", "origin", "trusted-proxy"})
    all.split_quoted(flag);
  for (const auto* flag : {"jwt-secret-file", "jwt-key-file", "jwt-key-url", "jwt-ca-file",
                           "jwt-issuer", "jwt-audience", "event-sender", "backend-event",
                           "meta-claim"})
    all.mark_as_guard(flag);
}

int run_gateway(const std::vector<std::string>& args) {
  gateway_options options;
  more_options more{program, intro,
                    [&](option_reader& all) { add_gateway_options(all, options); },
                    [&](const node_options&) { return gateway::validate(options).message; }};
  auto parsed = read_options(args, more);
  if (auto* end = std::get_if<early_end>(&parsed)) return say(*end);
  auto& node = std::get<node_options>(parsed);
  // Clients connect to another gateway within seconds. Until then others see them, as after a crash.
  if (!node.drain_on_terminate)
    node.drain_on_terminate = std::min(millis{10'000}, node.tracker.permdown_period);
  if (node.cluster.seeds.empty()) node.alone_after = millis{0}; // It admits its users at once.
  options.alone_after = node.alone_after;
  options.http_passphrase = node.tls.passphrase;
  options.warned = [](const std::string& what) {
    log_seldom(log_level::warning, "warning", {{"what", what}});
  };
  options.departed = record_departure;
  std::unique_ptr<gateway::server> server;
  std::atomic<const health*> state{nullptr}; // null while the node starts
  const auto unready = [&] {
    const auto* x = state.load();
    return x != nullptr ? x->unready() : std::string{"the node is starting"};
  };
  std::atomic<bool> waits_for_dns{node.wait_for_dns && !node.cluster.seeds.empty()};
  const auto missing_peers = [&]() -> std::string {
    return waits_for_dns ? "no seed's host name has been resolved yet, or no seed has answered "
                           "since: check the name and the name server"
                         : "";
  };
  options.unready = gateway::node_readiness{unready, missing_peers};
  options.more_metrics = [&] {
    const auto* x = state.load();
    return x != nullptr ? x->own_metrics() : std::string{};
  };
  companion beside;
  beside.watched_by = [&](const health& x) { state = &x; };
  beside.caught_up = [&] { waits_for_dns = false; };
  beside.metrics = [&] { return server->metrics(); };
  beside.start = [&](caf::actor_system& system, const tracker& t,
                     const cluster_node& n) -> caf::error {
    auto started = gateway::server::start(system, t, n, options);
    if (!started) return started.error();
    server = std::move(*started);
    log_line(log_level::info, "http", {{"listen", server->address()}});
    return {};
  };
  const auto done = [](const caf::error& why) {
    return why ? std::optional{to_refusal(why)} : std::nullopt;
  };
  const auto expel = gateway::server_access::expel;
  beside.operations["broadcast"] = [&](arguments& in, const defer_reply&) {
    const auto topic = in.text("topic"), event = in.text("event");
    const auto payload = in.meta("payload");
    return in.ok() ? done(server->broadcast(topic, event, payload)) : in.problem();
  };
  beside.operations["disconnect"] = [&](arguments& in, const defer_reply& defer) {
    const auto key = in.text("key");
    in.reject_others(); // With a topic, it would still disconnect from all topics.
    return in.ok() ? done(expel(*server, std::nullopt, key, defer)) : in.problem();
  };
  beside.operations["remove"] = [&](arguments& in, const defer_reply& defer) {
    const auto topic = in.text("topic"), key = in.text("key");
    in.reject_others();
    return in.ok() ? done(expel(*server, topic, key, defer)) : in.problem();
  };
  const auto ban = gateway::server_access::ban;
  beside.operations["ban"] = [&](arguments& in, const defer_reply& defer) {
    const auto topic = in.text_or_null("topic");
    const auto key = in.text("key");
    const auto ttl = in.maybe_time("ttl").value_or(millis{0}); // which is rejected
    in.maybe_integer("expires"); // An entry of GET /api/bans may be passed on as it is.
    in.reject_others(); // A misspelt topic must not ban from all topics.
    return in.ok() ? done(ban(*server, topic, key, ttl, defer)) : in.problem();
  };
  beside.operations["unban"] = [&](arguments& in, const defer_reply& defer) {
    const auto topic = in.text_or_null("topic");
    const auto key = in.text("key");
    in.maybe_integer("expires");
    in.reject_others();
    return in.ok() ? done(ban(*server, topic, key, std::nullopt, defer)) : in.problem();
  };
  beside.https_expiry = [&] { return server->certificate_expiry(); };
  beside.unready = [&] {
    const auto keys = server->missing_keys();
    return keys.empty() ? server->missing_presences() : keys;
  };
  beside.reload = [&] { return server->reload(); };
  beside.describe = [&](json_writer& out) { out.member("http", server->address()); };
  beside.stop = [&] { server->stop(); };
  beside.stop_waits_for_peers = true;
  return run_node(node, program, beside);
}

} // namespace rollcall::tool
