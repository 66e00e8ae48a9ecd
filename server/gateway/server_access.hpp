// What the CLI and the tests need of a server beyond its public interface.
#pragma once

#include "rollcall/gateway.hpp"

#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace rollcall::gateway {

struct server_access {
  using task = std::function<void(const std::vector<std::string>& unconfirmed, bool is_unsaved)>;

  /// Does what `server::remove` does, or without a topic `server::disconnect`. Unless it returns an
  /// error, it first calls `on_accepted`. The task that this returns runs in the gateway's thread,
  /// when the other gateways have confirmed the request or are overdue. With `on_accepted`, the
  /// names come from JSON, and may spell bytes.
  static caf::error expel(server&, const std::optional<std::string>& topic, const std::string& key,
                          const std::function<task()>& on_accepted = nullptr);
  /// The same for `server::ban`, or without a `ttl` for `server::unban`. The task also waits for
  /// the disk.
  static caf::error ban(server&, const std::optional<std::string>& topic, const std::string& key,
                        std::optional<millis> ttl,
                        const std::function<task()>& on_accepted = nullptr);
  /// Returns the gateway's own actors, so that a test can kill them.
  static std::vector<caf::actor> actors_of(const server&);
};

} // namespace rollcall::gateway
