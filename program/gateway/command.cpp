#include "program/gateway/command.hpp"

#include "gateway/options.hpp"
#include "rollcall/gateway.hpp"
#include "program/monitoring/health.hpp"
#include "program/monitoring/log.hpp"
#include "program/node.hpp"
#include "program/commands/session.hpp"

#include <algorithm>
#include <atomic>
#include <memory>
#include <optional>
#include <variant>

namespace rollcall::tool {

namespace {

constexpr const char* program = "rollcall gateway";
constexpr const char* intro =
    "A node that browsers connect to: Phoenix Channels V2 at /socket, a page, HTTP under /api,\n"
    "/health and /metrics. It takes the options and the JSON Lines of a node, too.\n";

using form = option_form;
using gateway::gateway_options;

constexpr option_row<gateway_options> table[] = {
    {nullptr, "http", "HOST:PORT", "address for browsers; port 0: any free port",
     [](gateway_options& x) -> option_value { return &x.http; }, form::listen_address},
    {nullptr, "http-cert", "FILE", "certificate for HTTPS (PEM)",
     [](gateway_options& x) -> option_value { return &x.http_cert; }, form::not_empty},
    {nullptr, "http-key", "FILE", "its key (PEM)",
     [](gateway_options& x) -> option_value { return &x.http_key; }, form::not_empty},
    {nullptr, "insecure-http", "", "allow plain HTTP, and clients without tokens, beyond loopback",
     [](gateway_options& x) -> option_value { return &x.insecure_http; }},
    {nullptr, "jwt-secret-file", "FILE",
     "require tokens, signed by HS256, HS384 or HS512 with the secret in this file",
     [](gateway_options& x) -> option_value { return &x.jwt_secret_file; }, form::not_empty},
    {nullptr, "jwt-key-file", "FILE",
     "require tokens; the public keys to check them: PEM, also certificates, or JSON Web Keys",
     [](gateway_options& x) -> option_value { return &x.jwt_key_file; }, form::not_empty},
    {nullptr, "jwt-audience", "NAME",
     "accept only tokens that are for NAME (claim aud); any number of times",
     [](gateway_options& x) -> option_value { return &x.jwt_audiences; }},
    {nullptr, "origin", "ORIGIN",
     "pages of this origin may connect, too: https://example.org; any number of times",
     [](gateway_options& x) -> option_value { return &x.origins; }},
    {nullptr, "trusted-proxy", "ADDRESS",
     "a proxy, or a network of them, whose X-Forwarded-For names the client; any number of times",
     [](gateway_options& x) -> option_value { return &x.trusted_proxies; }},
    {nullptr, "echo-events", "", "events of clients go to their sender, too",
     [](gateway_options& x) -> option_value { return &x.client.echo_events; }},
    {nullptr, "max-connections", "N", "limit of connections; more are refused",
     [](gateway_options& x) -> option_value { return &x.max_connections; }},
    {nullptr, "max-channels", "N", "channels of a connection",
     [](gateway_options& x) -> option_value { return &x.client.max_channels; }},
    {nullptr, "max-message-bytes", "N", "longest message of a client",
     [](gateway_options& x) -> option_value { return &x.max_message_bytes; }},
    {nullptr, "max-waiting-bytes", "N", "limit of bytes that wait to be sent to one client",
     [](gateway_options& x) -> option_value { return &x.max_waiting_bytes; }},
    {nullptr, "join-rate", "N", "joins of a client in a second",
     [](gateway_options& x) -> option_value { return &x.client.join_rate; }},
    {nullptr, "update-rate", "N",
     "updates of a client in a second, and as many events; of more updates the newest waits",
     [](gateway_options& x) -> option_value { return &x.client.update_rate; }},
    {nullptr, "message-rate", "N", "messages of a client in a second; more are read later",
     [](gateway_options& x) -> option_value { return &x.message_rate; }},
    {nullptr, "max-listed", "N", "a topic with more members is sent as counts and pages",
     [](gateway_options& x) -> option_value { return &x.max_listed; }},
    {nullptr, "leave-grace", "TIME",
     "time between the end of a connection and the leaves of its presences",
     [](gateway_options& x) -> option_value { return &x.leave_grace; }},
    {nullptr, "handshake-timeout", "TIME", "time limit for a request and an upgrade",
     [](gateway_options& x) -> option_value { return &x.handshake_timeout; }},
    {nullptr, "idle-timeout", "TIME", "close clients that send nothing for this time",
     [](gateway_options& x) -> option_value { return &x.idle_timeout; }},
    {nullptr, "send-timeout", "TIME", "close clients that read nothing for this time",
     [](gateway_options& x) -> option_value { return &x.send_timeout; }},
};

} // namespace

int run_gateway(const std::vector<std::string>& args) {
  gateway_options options;
  more_options more{program, intro,
                    [&](option_reader& all) { all.add<gateway_options>(table, options); },
                    [&](const node_options&) { return gateway::validate(options).message; }};
  auto parsed = read_options(args, more);
  if (auto* end = std::get_if<early_end>(&parsed)) return say(*end);
  auto& node = std::get<node_options>(parsed);
  // Clients connect to another gateway within seconds. Until then others see them, as after a crash.
  if (!node.drain_on_terminate)
    node.drain_on_terminate = std::min(millis{10'000}, node.tracker.permdown_period);
  options.http_passphrase = node.tls.passphrase;
  options.warned = [](const std::string& what) {
    log_seldom(log_level::warning, "warning", {{"what", what}});
  };
  std::unique_ptr<gateway::server> server;
  std::atomic<const health*> state{nullptr}; // null while the node starts
  options.unready = [&] {
    const auto* x = state.load();
    return x != nullptr ? x->unready() : std::string{"the node is starting"};
  };
  options.more_metrics = [&] {
    const auto* x = state.load();
    return x != nullptr ? x->own_metrics() : std::string{};
  };
  companion beside;
  beside.watched_by = [&](const health& x) { state = &x; };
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
  beside.operations["broadcast"] = [&](arguments& in) -> std::optional<refusal> {
    const auto topic = in.text("topic"), event = in.text("event");
    const auto payload = in.meta("payload");
    return in.ok() ? done(server->broadcast(topic, event, payload)) : in.problem();
  };
  beside.operations["disconnect"] = [&](arguments& in) -> std::optional<refusal> {
    const auto key = in.text("key");
    return in.ok() ? done(server->disconnect(key)) : in.problem();
  };
  beside.reload = [&] { return server->reload(); };
  beside.describe = [&](json_writer& out) { out.member("http", server->address()); };
  beside.stop = [&] { server->stop(); };
  return run_node(node, program, beside);
}

} // namespace rollcall::tool
