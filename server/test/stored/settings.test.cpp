// The settings files in server/test/data/stored. Each case checks every value of its file, except
// clock-sample-periods, which has no effect and is only skipped.
#include "cli/gateway/command.hpp"
#include "cli/settings/options.hpp"
#include "rollcall/config.hpp"
#include "test/support/catch.hpp"

#include <filesystem>

using namespace std::chrono_literals;

namespace {

using strings = std::vector<std::string>;

/// The files name the file `passphrase` by a relative path.
void enter_stored_files() {
  std::filesystem::current_path(ROLLCALL_SOURCE_DIR "/server/test/data/stored");
}

rollcall::tool::node_options open_in_cli(const std::string& file,
                                         const rollcall::tool::more_options& more = {}) {
  enter_stored_files();
  const auto result = rollcall::tool::parse_node_options({"--config", file}, more);
  if (const auto* end = std::get_if<rollcall::tool::early_end>(&result)) FAIL(end->text);
  const auto& options = std::get<rollcall::tool::node_options>(result);
  CHECK(options.warnings.empty());
  return options;
}

template <class T>
T required(const caf::expected<T>& result) {
  if (!result) FAIL(rollcall::render(result.error()));
  return *result;
}

struct library_options {
  rollcall::tracker_options tracker;
  rollcall::cluster_options cluster;
  rollcall::tls_options tls;
};

library_options open_in_caf(const std::string& release) {
  enter_stored_files();
  const auto* const file = CAF_MAJOR_VERSION < 1 ? "/caf-application.ini" : "/caf-application.conf";
  rollcall::config cfg;
  if (const auto why = cfg.parse({"--config-file=" + release + file})) FAIL(rollcall::render(why));
  return {required(rollcall::read_tracker_options(cfg)),
          required(rollcall::read_cluster_options(cfg)), required(rollcall::read_tls_options(cfg))};
}

void check_tls(const rollcall::tls_options& tls, const std::string& directory) {
  CHECK(tls.certificate == directory + "a.pem");
  CHECK(tls.key == directory + "a.key");
  CHECK(tls.ca == directory + "ca.pem");
  CHECK(tls.crl == directory + "crl.pem");
  CHECK(tls.any_name);
  CHECK(tls.passphrase == "secret");
}

// All settings files of 0.17.0 have the same values for the tracker and the cluster.

void check_0_17_0(const rollcall::tracker_options& x) {
  CHECK(x.name == "people");
  CHECK(x.pool_size == 3);
  CHECK(x.broadcast_period == 1250ms);
  CHECK(x.max_silent_periods == 11);
  CHECK(x.down_period == 40s);
  CHECK(x.permdown_period == 1h);
  CHECK(x.flush_interval == 30ms);
  CHECK(x.max_frames_per_second == 600);
  CHECK(x.link_grace == 6s);
  CHECK(x.journal_file == "people.journal");
  CHECK_FALSE(x.permdown_on_shutdown);
  CHECK(x.limits.max_presences == 5000);
  CHECK(x.limits.max_presences_per_replica == 4000);
  CHECK(x.limits.max_bytes_per_replica == 9'000'000);
  CHECK(x.limits.max_presences_per_actor == 100);
  CHECK(x.limits.max_presences_per_topic == 3000);
  CHECK(x.limits.max_leases == 2000);
  CHECK(x.limits.max_subscriptions == 1500);
  CHECK(x.limits.max_replicas == 50);
  CHECK(x.limits.max_dispatch_bytes == 65'536);
  CHECK(x.limits.max_dispatch_backlog == 1'048'576);
}

void check_0_17_0(const rollcall::cluster_options& x) {
  CHECK(x.node_name == "a");
  CHECK(x.cluster_name == "the shop");
  CHECK(x.listen == "127.0.0.1:4000");
  CHECK(x.advertise == "localhost:4000");
  CHECK(x.seeds == strings{"127.0.0.1:4002", "127.0.0.1:4003", "[::1]:4004"});
  CHECK(x.tls);
  CHECK(x.insecure_plain_tcp);
  CHECK(x.wait_for_name);
  CHECK_FALSE(x.passages);
  CHECK(x.timeouts.silence == 9s);
  CHECK(x.timeouts.keepalive == 1500ms);
  CHECK(x.timeouts.connect == 4s);
  CHECK(x.timeouts.handshake == 7s);
  CHECK(x.reachable == rollcall::remote_actors::none);
  CHECK(x.limits.max_unfinished == 65);
  CHECK(x.limits.max_connections_per_node == 17);
  CHECK(x.limits.max_connections_per_certificate == 33);
  CHECK(x.limits.max_message_bytes == 8'388'609);
  CHECK(x.limits.max_write_queue == 16'777'217);
  CHECK(x.limits.max_remote_actors == 1001);
}

void check_0_17_0(const rollcall::gateway::gateway_options& x) {
  CHECK(x.http == "127.0.0.1:4080");
  CHECK(x.http_cert == "web.pem");
  CHECK(x.http_key == "web.key");
  CHECK(x.insecure_http);
  CHECK(x.jwt_secret_file == "secret");
  CHECK(x.jwt_key_file == "keys.pem");
  CHECK(x.jwt_key_url == "https://127.0.0.1:4443/keys");
  CHECK(x.jwt_ca_file == "issuer-ca.pem");
  CHECK(x.jwt_issuers == strings{"https://id.example.org"});
  CHECK(x.jwt_audiences == strings{"chat", "admin"});
  CHECK(x.allow == strings{"read, track on room:*, user:{sub}", "read on hall for guests"});
  CHECK(x.event_sender);
  CHECK(x.backend_events == strings{"news", "alert*"});
  CHECK(x.meta_claims == strings{"role", "name=nickname"});
  CHECK(x.origins == strings{"https://example.org", "https://example.com"});
  CHECK(x.trusted_proxies == strings{"127.0.0.0/8"});
  CHECK(x.client.echo_events);
  CHECK(x.max_connections == 900);
  CHECK(x.client.max_channels == 12);
  CHECK(x.max_message_bytes == 4096);
  CHECK(x.max_waiting_bytes == 262'144);
  CHECK(x.client.join_rate == 2.5);
  CHECK(x.client.update_rate == 20);
  CHECK(x.message_rate == 80);
  CHECK(x.max_listed == 250);
  CHECK(x.leave_grace == 3s);
  CHECK(x.handshake_timeout == 11s);
  CHECK(x.idle_timeout == 2min);
  CHECK(x.send_timeout == 45s);
}

} // namespace

TEST_CASE("the CLI opens a settings file of 0.1.0 with all its values") {
  const auto x = open_in_cli("0.1.0/node.conf");
  CHECK(x.cluster.node_name == "a");
  CHECK(x.cluster.cluster_name == "released");
  CHECK(x.cluster.listen == "127.0.0.1:0");
  CHECK(x.cluster.seeds == strings{"127.0.0.1:4002"});
  check_tls(x.tls, "tls/");
  CHECK_FALSE(x.cluster.insecure_plain_tcp);
  CHECK(x.cluster.wait_for_name);
  CHECK(x.tracker.name == "people");
  CHECK(x.tracker.pool_size == 2);
  CHECK(x.tracker.broadcast_period == 1500ms);
  CHECK(x.tracker.max_silent_periods == 10);
  CHECK(x.tracker.down_period == 30s);
  CHECK(x.tracker.permdown_period == 20min);
  CHECK(x.tracker.flush_interval == 25ms);
  CHECK(x.tracker.max_frames_per_second == 1000);
  CHECK(x.tracker.link_grace == 3s);
  CHECK(x.tracker.journal_file == "people.journal");
  CHECK(x.tracker.permdown_on_shutdown);
  CHECK(x.drain_on_terminate == 1s);
  CHECK(x.log_level == "debug");
}

TEST_CASE("the CLI opens a settings file of 0.2.0 that was saved on Windows") {
  const auto x = open_in_cli("0.2.0/node.conf");
  CHECK(x.cluster.node_name == "a");
  CHECK(x.cluster.cluster_name == "released");
  CHECK(x.cluster.listen == "127.0.0.1:0");
  CHECK(x.tracker.name == "people");
  CHECK(x.no_input);
  CHECK(x.log_level == "debug");
}

// The file of 1.0.0 has the same values, and also `state-directory`.
TEST_CASE("the CLI opens a gateway's settings file of 0.17.0 or 1.0.0 with all its values") {
  const std::string release = GENERATE("0.17.0", "1.0.0");
  rollcall::gateway::gateway_options gateway;
  rollcall::tool::more_options more;
  more.add = [&](rollcall::tool::option_reader& all) { add_gateway_options(all, gateway); };
  const auto x = open_in_cli(release + "/gateway.conf", more);
  CHECK(gateway.state_directory == (release == "1.0.0" ? "state" : ""));
  check_0_17_0(x.tracker);
  check_0_17_0(x.cluster);
  check_0_17_0(gateway);
  check_tls(x.tls, "");
  CHECK(x.drain_on_terminate == 2s);
  CHECK(x.health == "127.0.0.1:4100");
  CHECK(x.alone_after == 8s);
  CHECK(x.wait_for_dns);
  CHECK(x.stop_delay == 1s);
  CHECK(x.log_level == "warning");
  CHECK(x.log_format == "json");
  CHECK(x.no_input);
}

TEST_CASE("the CLI opens the settings file of a gateway of 1.0.0 without tokens") {
  rollcall::gateway::gateway_options gateway;
  rollcall::tool::more_options more;
  more.add = [&](rollcall::tool::option_reader& all) { add_gateway_options(all, gateway); };
  CHECK(open_in_cli("1.0.0/no-tokens.conf", more).cluster.node_name == "a");
  CHECK(gateway.http == "127.0.0.1:4080");
  CHECK(gateway.trusted_proxies == strings{"127.0.0.0/8"});
  CHECK(gateway.no_tokens);
  CHECK(gateway.state_directory == "my state");
}

TEST_CASE("a program opens a CAF configuration of 0.1.0 with all its values") {
  const auto x = open_in_caf("0.1.0");
  CHECK(x.tracker.name == "lobby");
  CHECK(x.tracker.pool_size == 8);
  CHECK(x.tracker.broadcast_period == 750ms);
  CHECK(x.tracker.max_silent_periods == 12);
  CHECK(x.tracker.down_period == 25s);
  CHECK(x.tracker.permdown_period == 15min);
  CHECK(x.tracker.flush_interval == 10ms);
  CHECK(x.tracker.max_frames_per_second == 500);
  CHECK(x.tracker.link_grace == 2s);
  CHECK(x.tracker.journal_file == "lobby.journal");
  CHECK(x.tracker.permdown_on_shutdown);
  CHECK(x.cluster.node_name == "a");
  CHECK(x.cluster.cluster_name == "released");
  CHECK(x.cluster.listen == "127.0.0.1:0");
  CHECK(x.cluster.advertise == "127.0.0.1:4001");
  CHECK(x.cluster.seeds == strings{"127.0.0.1:4002", "127.0.0.1:4003"});
  check_tls(x.tls, "");
  CHECK(x.cluster.insecure_plain_tcp);
  CHECK(x.cluster.wait_for_name);
  CHECK(x.cluster.reachable == rollcall::remote_actors::all);
  CHECK(x.cluster.limits.max_unfinished == 64);
  CHECK(x.cluster.limits.max_connections_per_node == 16);
  CHECK(x.cluster.limits.max_connections_per_certificate == 32);
  CHECK(x.cluster.limits.max_message_bytes == 8'388'608);
  CHECK(x.cluster.limits.max_write_queue == 16'777'216);
  CHECK(x.cluster.limits.max_remote_actors == 1000);
}

TEST_CASE("a program opens the output of --dump-config of 0.17.0 with all its values") {
  const auto x = open_in_caf("0.17.0");
  check_0_17_0(x.tracker);
  check_0_17_0(x.cluster);
  check_tls(x.tls, "");
}
