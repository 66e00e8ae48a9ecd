// A gateway, which connects browsers to a tracker of this process: Phoenix Channels and HTTP, as
// docs/web/browsers.md describes them. An optional component:
//
//     find_package(rollcall REQUIRED COMPONENTS gateway)
//     target_link_libraries(program PRIVATE rollcall::gateway)
//
//     rollcall::gateway::gateway_options o;
//     o.http = "127.0.0.1:8080";
//     auto g = rollcall::gateway::server::start(system, tracker, node, o);
//     if (!g) return fail(rollcall::render(g.error()));
//     fmt::print("http://{}\n", (*g)->address());
//     if (auto why = (*g)->broadcast("room:1", "news", {{"text", "tea is ready"}}))
//       return fail(rollcall::render(why));
//
// A gateway runs in one thread of its own. Thread-safety: any thread.
#pragma once

#include "rollcall/cluster.hpp"
#include "rollcall/gateway_options.hpp"
#include "rollcall/tracker.hpp"

#include <chrono>
#include <memory>
#include <optional>
#include <string>

namespace rollcall::gateway {

class server {
public:
  /// Raises the soft limit of the process on file descriptors (RLIMIT_NOFILE) to the hard limit.
  /// With `jwt_key_url`, waits for the first response of the provider.
  /// Errors: bad_option (also if the file of the bans exists, but cannot be read), bad_address,
  /// not_loopback, cannot_listen, bad_tls, other_system, limit_reached.
  [[nodiscard]] static expected<std::unique_ptr<server>> start(caf::actor_system&, tracker,
                                                               cluster_node, gateway_options);
  /// Calls `stop`. The destructor of the actor system waits for that, and reports the notice
  /// `forgotten`.
  ~server();
  server(const server&) = delete;
  server& operator=(const server&) = delete;

  /// HOST:PORT, the real port.
  const std::string& address() const noexcept;

  /// Sends an event to all clients that listen to the topic, on all gateways of the tracker, in the
  /// order of the calls. While the gateways are behind with earlier events, the call waits for up
  /// to 3 s; in a handler it never waits. Errors: bad_topic, bad_meta, too_large, bad_option (the
  /// name of the event), limit_reached (they are still behind), shutting_down (after `stop`).
  [[nodiscard]] caf::error broadcast(const std::string& topic, const std::string& event,
                                     const meta& payload);
  /// The same, for a payload of any size in JSON text. Errors also: bad_frame (it is not JSON).
  [[nodiscard]] caf::error broadcast_json(const std::string& topic, const std::string& event,
                                          const std::string& payload);
  /// Ends the connections of all clients that use this key, on all gateways of the tracker. Their
  /// presences leave at once. This ends only what is open, and a page that misses the notice may
  /// join again. To keep a user out, `ban` her. The call returns at once, and the gateway waits for
  /// the others, also while it starts. One that does not confirm it is reported to `warned`.
  /// Errors: bad_key, shutting_down.
  [[nodiscard]] caf::error disconnect(const std::string& key);
  /// The same for one topic: closes the channels in which clients use this key, and leaves their
  /// connections and other channels open. Errors: bad_topic (also for a pattern such as "room:*"),
  /// bad_key, shutting_down.
  [[nodiscard]] caf::error remove(const std::string& topic, const std::string& key);

  /// Keeps the user with this key or subject out of all topics for `ttl`, from 100 ms to 24 hours.
  /// Until the ban expires or is lifted, no gateway that knows of it lets her join, read, send or
  /// be present, and each ends what she has open. A later ban of the key replaces this one. Each
  /// gateway saves it in its `state_directory`, or tells `warned` why it cannot. The call returns
  /// at once, like `disconnect`. Errors: bad_key, bad_option (the ttl), too_large (for
  /// `max_dispatch_bytes`), limit_reached (there are too many bans), shutting_down.
  [[nodiscard]] caf::error ban(const std::string& key, millis ttl);
  /// The same for one topic. Errors also: bad_topic (also for a pattern such as "room:*").
  [[nodiscard]] caf::error ban(const std::string& topic, const std::string& key, millis ttl);
  /// Lifts the ban from all topics, if there is one. Bans from single topics stay.
  /// Errors: bad_key, too_large, shutting_down.
  [[nodiscard]] caf::error unban(const std::string& key);
  /// Lifts the ban from one topic. Errors also: bad_topic.
  [[nodiscard]] caf::error unban(const std::string& topic, const std::string& key);

  /// Reads the certificate, the key and those of tokens again, for later connections. If they
  /// cannot be used, returns why and changes nothing. Otherwise it also starts a fetch of
  /// `jwt_key_url`. Errors: bad_tls, bad_option.
  [[nodiscard]] caf::error reload();
  /// Returns when the HTTPS certificate in use expires; nothing without HTTPS.
  std::optional<std::chrono::sys_seconds> certificate_expiry() const noexcept;
  /// Returns why the keys of `jwt_key_url` are missing, for a readiness probe; empty if they are
  /// not.
  std::string missing_keys() const;
  /// Returns why a starting gateway sends no lists yet, for a readiness probe; empty once it does.
  /// Unlike `ready_check`, it also waits until presences that its peers list but cannot send, such
  /// as those of a node that has just crashed, have moved or expired, and for the peers' bans.
  std::string missing_presences() const;
  /// Returns the counters of the gateway, in the text format of Prometheus.
  std::string metrics() const;
  /// Closes the port and asks the clients to reconnect. Returns when all connections and threads
  /// have ended. In a handler it returns at once, and another thread has to call it, too. Stop the
  /// gateway before the tracker. It first serves the HTTP requests that it has read, and waits for
  /// their answers of `joins` and for all of `events`, at most for `answer_timeout` in all.
  /// Whatever gives those answers must still run.
  void stop();

private:
  friend struct server_access;
  struct impl;
  explicit server(std::unique_ptr<impl>);
  std::unique_ptr<impl> impl_;
};

} // namespace rollcall::gateway
