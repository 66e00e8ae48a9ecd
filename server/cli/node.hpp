// `rollcall node`: one node, driven by JSON Lines on stdin and stdout.
#pragma once

#include "json/writer.hpp"
#include "rollcall/cluster.hpp"
#include "rollcall/tracker.hpp"
#include "cli/settings/options.hpp"
#include "cli/commands/session.hpp"
#include "cli/monitoring/http_server.hpp"

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <variant>
#include <vector>

namespace rollcall::tool {

class health;

/// An additional part of a program, beside its node: a gateway, a bridge.
struct companion {
  /// Called when the node listens. An error ends the program.
  std::function<caf::error(caf::actor_system&, const tracker&, const cluster_node&)> start{};
  /// Reads its files again, at SIGHUP. An error changes nothing.
  std::function<caf::error()> reload{};
  /// Adds members to the `ready` line.
  std::function<void(json_writer&)> describe{};
  /// Gets a function that writes a line to stdout, after the `ready` line. The function is
  /// valid until `stop` has returned.
  std::function<void(std::function<void(std::string)>)> told_by{};
  /// Gets what says whether the node is ready, once there is one. It is valid until `stop` has
  /// returned.
  std::function<void(const health&)> watched_by{};
  /// Called once, in another thread, when the node has the presences of its cluster. Like `metrics`
  /// and `unready`, it may be called during or after `stop`.
  std::function<void()> caught_up{};
  /// Returns further metrics, in the text format of Prometheus.
  std::function<std::string()> metrics{};
  /// Returns when the certificate of HTTPS expires, if there is one.
  std::function<std::optional<std::chrono::sys_seconds>()> https_expiry{};
  /// Says why this part is not ready; empty if it is. Must not block.
  std::function<std::string()> unready{};
  /// Adds members to the answer of `stats`.
  std::function<void(json_writer&)> count{};
  /// Operations beside those of a node.
  more_operations operations{};
  /// Called before the tracker stops.
  std::function<void()> stop{};
  /// Its waits and the closing of the links share the time that a peer may add to the shutdown.
  bool stop_waits_for_peers = false;
};

/// Runs a node until its session ends. `program`: its name in messages. Returns the exit code.
int run_node(const node_options&, const std::string& program, const companion&,
             http_server_factory = serve_http);
/// Reads the options from the arguments, the environment and the settings file.
std::variant<node_options, early_end> read_options(const std::vector<std::string>& args,
                                                   const more_options& more = {});
/// Prints why the program ends. Returns its exit code.
int say(const early_end&);

/// The whole program. `args`: the arguments after `rollcall node`.
int run_node(const std::vector<std::string>& args, http_server_factory = serve_http);

} // namespace rollcall::tool
