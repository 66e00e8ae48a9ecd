// The tables of options, and the rules that a row cannot say: of a tracker, then of a node.
#include "rollcall/options.hpp"

#include "base/down_period.hpp"
#include "base/option_table.hpp"
#include "base/user_file.hpp"

#include <algorithm>
#include <cstdint>
#include <limits>
#include <string_view>

namespace rollcall {

namespace {

constexpr std::int64_t an_hour = 3'600'000, a_year = 365 * 24 * an_hour;

// Rules between the periods are in validate.
constexpr option_row<tracker_options> tracker_rows[] = {
    {"name", "tracker", "NAME", "tracker name; must be the same on every node",
     [](tracker_options& x) -> option_value { return &x.name; }, option_form::not_empty},
    {"pool-size", "pool-size", "N", "number of shards; must be the same on every node",
     [](tracker_options& x) -> option_value { return &x.pool_size; }, option_form::any, 1, 4096},
    {"broadcast-period", "broadcast-period", "TIME", "gossip interval",
     [](tracker_options& x) -> option_value { return &x.broadcast_period; }, option_form::any, 1,
     an_hour},
    {"max-silent-periods", "max-silent-periods", "N",
     "an idle node sends a heartbeat after this many broadcast periods, or sooner if down-period "
     "requires it",
     [](tracker_options& x) -> option_value { return &x.max_silent_periods; }, option_form::any, 0,
     10'000},
    {"down-period", "down-period", "TIME",
     "how long a replica may be silent before its presences are hidden",
     [](tracker_options& x) -> option_value { return &x.down_period; }, option_form::any, 0, 0,
     "broadcast-period * max-silent-periods * 2, or more to cover a link-grace that you set"},
    {"permdown-period", "permdown-period", "TIME",
     "how long a replica may be silent before it is forgotten",
     [](tracker_options& x) -> option_value { return &x.permdown_period; }, option_form::any, 1,
     a_year},
    {"flush-interval", "flush-interval", "TIME",
     "how long a shard collects changes for a peer that is behind. With a value above the "
     "default, it does so for all peers. The first change after a quiet time never waits",
     [](tracker_options& x) -> option_value { return &x.flush_interval; }, option_form::any, 0,
     an_hour},
    {"max-frames-per-second", "max-frames-per-second", "N",
     "a shard collects changes so that it sends about N frames per second at most. With up to "
     "three peers, only a value below the default applies. A dispatch or a sync never waits",
     [](tracker_options& x) -> option_value { return &x.max_frames_per_second; }, option_form::any,
     1, 1'000'000},
    {"link-grace", "link-grace", "TIME",
     "how long a link may be down before the presences of that node are hidden",
     [](tracker_options& x) -> option_value { return &x.link_grace; }, option_form::any, 0, a_year},
    {"journal", "journal", "FILE",
     "write all changes of visible presences to this file, for rollcall why",
     [](tracker_options& x) -> option_value { return &x.journal_file; }, option_form::not_empty},
    {"permdown-on-shutdown", "permdown-on-shutdown", "",
     "when this node stops, all nodes remove its presences immediately instead of waiting for "
     "link-grace",
     [](tracker_options& x) -> option_value { return &x.permdown_on_shutdown; }},
    // Their bounds are in check_limits.
    {"max-presences", "max-presences", "N", "limit on the presences of all nodes, per shard",
     [](tracker_options& x) -> option_value { return &x.limits.max_presences; }},
    {"max-presences-per-replica", "max-presences-per-replica", "N",
     "limit on the presences of one node, per shard",
     [](tracker_options& x) -> option_value { return &x.limits.max_presences_per_replica; }},
    {"max-bytes-per-replica", "max-bytes-per-replica", "N",
     "size limit for the presences of one node, per shard; a presence counts as its key, its "
     "metadata and 64 more bytes",
     [](tracker_options& x) -> option_value { return &x.limits.max_bytes_per_replica; }},
    {"max-presences-per-actor", "max-presences-per-actor", "N",
     "limit on the presences of one actor, per shard",
     [](tracker_options& x) -> option_value { return &x.limits.max_presences_per_actor; }},
    {"max-presences-per-topic", "max-presences-per-topic", "N",
     "limit on the presences in one topic",
     [](tracker_options& x) -> option_value { return &x.limits.max_presences_per_topic; }},
    {"max-leases", "max-leases", "N", "limit on leases, per shard",
     [](tracker_options& x) -> option_value { return &x.limits.max_leases; }},
    {"max-subscriptions", "max-subscriptions", "N", "limit on subscriptions, per shard",
     [](tracker_options& x) -> option_value { return &x.limits.max_subscriptions; }},
    {"max-replicas", "max-replicas", "N", "limit on known replicas, per shard",
     [](tracker_options& x) -> option_value { return &x.limits.max_replicas; }},
    {"max-dispatch-bytes", "max-dispatch-bytes", "N", "size limit of one message to a topic",
     [](tracker_options& x) -> option_value { return &x.limits.max_dispatch_bytes; }},
    {"max-dispatch-backlog", "max-dispatch-backlog", "N",
     "size limit for the dispatched messages that were sent to a peer but are not yet delivered",
     [](tracker_options& x) -> option_value { return &x.limits.max_dispatch_backlog; }},
};

problem bad(std::string message) { return {errc::bad_option, std::move(message)}; }

problem check_name(const std::string& name) {
  if (name.empty())
    return bad("name must not be empty: give the tracker a name, the same on every node");
  if (name.size() > max_name_bytes)
    return bad("name must not be longer than " + std::to_string(max_name_bytes)
               + " bytes: shorten it");
  return {};
}

problem check_limits(const limits& x) {
  constexpr limits most; // limits of one presence can be lowered, not raised
  constexpr std::size_t million = 1'000'000;
  struct {
    std::string_view what;
    std::size_t value, min, max;
  } const rules[] = {
      {"max_topic_bytes", x.max_topic_bytes, 1, most.max_topic_bytes},
      {"max_key_bytes", x.max_key_bytes, 1, most.max_key_bytes},
      {"max_meta_bytes", x.max_meta_bytes, 2, most.max_meta_bytes},
      {"max_meta_depth", x.max_meta_depth, 1, most.max_meta_depth},
      {"max_presences", x.max_presences, 1, 4'000 * million},
      {"max_presences_per_actor", x.max_presences_per_actor, 1, 4'000 * million},
      {"max_presences_per_topic", x.max_presences_per_topic, 1, 4'000 * million},
      {"max_leases", x.max_leases, 0, 100 * million},
      {"max_presences_per_replica", x.max_presences_per_replica, 1, 4'000 * million},
      {"max_bytes_per_replica", x.max_bytes_per_replica, 1, 1'000'000 * million},
      {"max_replicas", x.max_replicas, 1, 65'536},
      {"max_ended", x.max_ended, 1, million},
      {"max_frame_bytes", x.max_frame_bytes, 1, 16 * 1024 * 1024},
      {"max_frame_presences", x.max_frame_presences, 1, million},
      {"max_removal_log", x.max_removal_log, 0, 100 * million},
      {"max_beyond", x.max_beyond, 1, million},
      {"max_outstanding_bytes", x.max_outstanding_bytes, 1, 4'000 * million},
      {"batch", x.batch, 1, million},
      {"max_subscriptions", x.max_subscriptions, 1, 100 * million},
      {"subscriber_credit", x.subscriber_credit, 1, million},
      {"max_dispatch_bytes", x.max_dispatch_bytes, 1, 64 * 1024 * 1024},
      {"max_dispatch_backlog", x.max_dispatch_backlog, 1, 4'000 * million},
      {"max_journal_entries", x.max_journal_entries, 0, 100 * million},
      {"max_journal_bytes", x.max_journal_bytes, 0, 4'000 * million},
      {"max_journal_file_bytes", x.max_journal_file_bytes, 1, 1'000'000 * million},
      {"max_journal_backlog", x.max_journal_backlog, 1, 4'000 * million},
      {"subscriber_credit_bytes", x.subscriber_credit_bytes, 1, 4'000 * million},
  };
  for (auto& rule : rules) {
    auto name = "limits." + std::string{rule.what};
    if (auto p = check_count(name, rule.value, rule.min, rule.max)) return p;
  }
  // One kilobyte for names, clocks and refs.
  auto largest = x.max_topic_bytes + x.max_key_bytes + x.max_meta_bytes + 1024;
  if (x.max_frame_bytes < largest)
    return bad("limits.max_frame_bytes must fit the largest allowed presence, which takes "
               + std::to_string(largest) + " bytes, but the limit is "
               + std::to_string(x.max_frame_bytes)
               + ": raise it, or lower max_topic_bytes, max_key_bytes or max_meta_bytes");
  return {};
}

} // namespace

std::span<const option_row<tracker_options>> tracker_option_table() noexcept {
  return tracker_rows;
}

std::string member_name(std::string_view key) {
  std::string result{key};
  std::replace(result.begin(), result.end(), '-', '_');
  return result;
}

std::string describe_limit(const tracker_options& x, std::string_view name) {
  auto copy = x; // the table has non-const pointers
  for (const auto& r : tracker_rows) {
    if (member_name(r.key) != name) continue;
    const auto value = r.at(copy);
    const auto* count = std::get_if<std::size_t*>(&value);
    if (count == nullptr) break;
    return std::string{name} + " is " + std::to_string(**count) + ": raise it (--" + r.flag
           + "), or track less";
  }
  return std::string{name};
}

problem check_count(std::string_view what, std::size_t x, std::size_t least, std::size_t most) {
  if (x >= least && x <= most) return {};
  return bad(std::string{what} + " must be " + std::to_string(least) + " to " + std::to_string(most)
             + ", but is " + std::to_string(x) + ": use a value in that range");
}

problem check_period(std::string_view what, millis x, millis least, millis most) {
  if (x >= least && x <= most) return {};
  return bad(std::string{what} + " must be " + std::to_string(least.count()) + " to "
             + std::to_string(most.count()) + " ms, but is " + std::to_string(x.count())
             + " ms: use a value in that range");
}

millis shortest_down_period(const tracker_options& x) noexcept {
  if (x.down_period) return *x.down_period;
  // Also called for options that are not validated, so it must not overflow.
  constexpr auto most = std::numeric_limits<millis::rep>::max();
  auto period = x.broadcast_period.count();
  if (period <= 0 || x.max_silent_periods == 0) return millis{0};
  if (x.max_silent_periods > static_cast<std::uint64_t>(most / 2 / period)) return millis{most};
  return millis{period * static_cast<millis::rep>(x.max_silent_periods) * 2};
}

namespace {

/// The default does not count: whoever sets only short periods wants a short down period.
bool has_chosen_grace(const tracker_options& x) noexcept {
  return x.link_grace && x.link_grace != tracker_options{}.link_grace;
}

} // namespace

millis tracker_options::effective_down_period() const noexcept {
  const auto shortest = shortest_down_period(*this);
  if (down_period || !has_chosen_grace(*this) || shortest == millis{0} || permdown_period <= shortest)
    return shortest;
  // Silence counts from the last heartbeat, which may be this old when the link is closed.
  const auto margin = shortest / 2;
  return std::max(shortest, std::min(*link_grace, permdown_period - millis{1} - margin) + margin);
}

std::string describe_capped_grace(const tracker_options& x) {
  const auto down = x.effective_down_period();
  if (!has_chosen_grace(x) || *x.link_grace <= down) return {};
  return "link_grace is " + std::to_string(x.link_grace->count())
         + " ms, but a lost node's presences are already hidden after the down period of "
         + std::to_string(down.count()) + " ms: shorten link_grace, or "
         + (x.down_period ? "leave down_period unset" : "raise permdown_period");
}

problem validate_down_period(millis down_period, millis broadcast_period) {
  if (down_period / 2 >= broadcast_period)
    return {}; // correct for odd values, and does not overflow
  return bad("down_period must be at least twice as large as the broadcast_period");
}

problem validate_permdown_period(millis permdown_period, millis down_period) {
  if (permdown_period > down_period) return {};
  return bad("permdown_period must be at least larger than the down_period");
}

problem validate(const tracker_options& x) {
  if (auto p = check_name(x.name)) return p;
  auto copy = x; // the table has non-const pointers
  for (const auto& r : tracker_rows) {
    if (r.at(copy) == option_value{&copy.permdown_period}) {
      const auto down = x.effective_down_period();
      if (auto p = validate_down_period(down, x.broadcast_period)) return p;
      // So the upper bound of permdown_period applies to down_period, too.
      if (auto p = validate_permdown_period(x.permdown_period, down)) return p;
    }
    if (auto p = check_row(r, copy)) return p;
  }
  return check_limits(x.limits);
}

// -- a node -------------------------------------------------------------------

namespace {

using form = option_form;

constexpr std::int64_t mib = 1024 * 1024;

constexpr option_row<node_settings> rows[] = {
    {"node-name", "name", "NAME",
     "name of this node, unique in the cluster; reuse the same name after a restart",
     [](node_settings& x) -> option_value { return &x.cluster.node_name; }, form::not_empty},
    {"cluster-name", "cluster-name", "NAME",
     "cluster name; nodes with a different cluster name are rejected",
     [](node_settings& x) -> option_value { return &x.cluster.cluster_name; }, form::not_empty},
    {"listen", "listen", "HOST:PORT", "address to listen on; port 0 picks a free port",
     [](node_settings& x) -> option_value { return &x.cluster.listen; }, form::listen_address},
    {"advertise", "advertise", "HOST:PORT",
     "address that other nodes dial, if it is not the listen address",
     [](node_settings& x) -> option_value { return &x.cluster.advertise; }, form::address, 0, 0,
     "where it listens"},
    {"seeds", "seed", "HOST:PORT",
     "address of a node in the cluster to join; this node never stops trying to connect to it",
     [](node_settings& x) -> option_value { return &x.cluster.seeds; }, form::address},
    {"tls-cert", "tls-cert", "FILE", "certificate of this node (PEM)",
     [](node_settings& x) -> option_value { return &x.tls.certificate; }, form::not_empty},
    {"tls-key", "tls-key", "FILE", "private key of this node (PEM)",
     [](node_settings& x) -> option_value { return &x.tls.key; }, form::not_empty},
    {"tls-ca", "tls-ca", "FILE", "the cluster's own CA (PEM)",
     [](node_settings& x) -> option_value { return &x.tls.ca; }, form::not_empty},
    {"tls-crl", "tls-crl", "FILE",
     "certificate revocation list (PEM, signed by the CA); the file is reloaded when it changes",
     [](node_settings& x) -> option_value { return &x.tls.crl; }, form::not_empty},
    {"tls-any-name", "tls-any-name", "",
     "allow certificates that do not contain the name of their node",
     [](node_settings& x) -> option_value { return &x.tls.any_name; }},
    {"tls-passphrase-file", "tls-passphrase-file", "FILE",
     "file whose first line is the passphrase of the key",
     [](node_settings& x) -> option_value { return &x.passphrase_file; }, form::not_empty},
    {"insecure-plain-tcp", "insecure", "",
     "allow plain TCP with other hosts and other users: whoever can reach the port is trusted",
     [](node_settings& x) -> option_value { return &x.cluster.insecure_plain_tcp; }},
    {"wait-for-name", "wait-for-name", "",
     "if another node uses this node's name, retry until the name is free instead of exiting",
     [](node_settings& x) -> option_value { return &x.cluster.wait_for_name; }},
    {"passages", "passages", "",
     "act as a relay for nodes that cannot reach each other, and use other nodes as relays",
     [](node_settings& x) -> option_value { return &x.cluster.passages; }},
    {"link-timeout", "link-timeout", "TIME",
     "close a link after this long without a received byte",
     [](node_settings& x) -> option_value { return &x.cluster.timeouts.silence; }, form::any, 200,
     an_hour},
    {"link-keepalive", "link-keepalive", "TIME",
     "interval between keepalives on a link; at most half of link-timeout",
     [](node_settings& x) -> option_value { return &x.cluster.timeouts.keepalive; }, form::any, 100,
     an_hour},
    {"link-connect-timeout", "link-connect-timeout", "TIME",
     "time limit for a TCP connection to a peer",
     [](node_settings& x) -> option_value { return &x.cluster.timeouts.connect; }, form::any, 100,
     an_hour},
    {"link-handshake-timeout", "link-handshake-timeout", "TIME",
     "time limit for the handshake with a peer, including TLS",
     [](node_settings& x) -> option_value { return &x.cluster.timeouts.handshake; }, form::any, 100,
     an_hour},
    {"reachable", "reachable", "WHICH", "local actors that peers may send messages to: none, handed-out or all",
     [](node_settings& x) -> option_value { return &x.reachable; }, form::any, 0, 0, "handed-out"},
    {"max-unfinished", "max-unfinished", "N", "limit on incoming connections that have not finished their handshake",
     [](node_settings& x) -> option_value { return &x.cluster.limits.max_unfinished; }, form::any,
     1, 1'000'000},
    {"max-connections-per-node", "max-connections-per-node", "N", "limit on the connections of one peer",
     [](node_settings& x) -> option_value { return &x.cluster.limits.max_connections_per_node; },
     form::any, 2, 1'000'000},
    {"max-connections-per-certificate", "max-connections-per-certificate", "N", "limit on the connections that use the same certificate",
     [](node_settings& x) -> option_value {
       return &x.cluster.limits.max_connections_per_certificate;
     },
     form::any, 2, 1'000'000},
    {"max-message-bytes", "max-link-message-bytes", "N", "size limit of one message from a peer; a larger one closes the link",
     [](node_settings& x) -> option_value { return &x.cluster.limits.max_message_bytes; },
     form::any, mib, 4'000 * mib},
    {"max-write-queue", "max-write-queue", "N", "limit on the bytes that are queued for one peer",
     [](node_settings& x) -> option_value { return &x.cluster.limits.max_write_queue; }, form::any,
     1, 1'000'000 * mib},
    {"max-remote-actors", "max-remote-actors", "N",
     "per-link limit on the remote actors that this node has resolved or got messages from",
     [](node_settings& x) -> option_value { return &x.cluster.limits.max_remote_actors; },
     form::any, 1, 1'000'000'000},
};

} // namespace

std::span<const option_row<node_settings>> node_option_table() noexcept { return rows; }

problem validate(const cluster_options& x) {
  node_settings all;
  all.cluster = x;
  for (const auto& r : rows)
    if (auto wrong = check_row(r, all)) return wrong;
  if (x.timeouts.silence < 2 * x.timeouts.keepalive)
    return bad("link-timeout must be at least twice link-keepalive, but they are "
               + std::to_string(x.timeouts.silence.count()) + " ms and "
               + std::to_string(x.timeouts.keepalive.count())
               + " ms: raise link-timeout, or lower link-keepalive");
  return {};
}

problem read_passphrase(const std::string& file, tls_options& to) {
  if (file.empty()) return {};
  const auto read = read_user_file(file, 64 * 1024);
  const auto text = read ? without_mark(*read) : "";
  to.passphrase = text.substr(0, text.find_first_of("\r\n"));
  if (!to.passphrase.empty()) return {};
  std::string message = "cannot read a passphrase from ";
  append_json_string(message, file);
  message += ": ";
  message += read.error_or("its first line has to be the passphrase of the key");
  return {errc::bad_tls, std::move(message)};
}

} // namespace rollcall
