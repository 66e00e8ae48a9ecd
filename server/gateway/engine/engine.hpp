// The logic of a gateway: sessions, rooms, long polls, leases and the relay to other gateways.
//
// It has no sockets, actors, threads or clock. Its inputs are calls, and all its effects go through
// an `environment` or a `transport`, so the same inputs give the same outputs (server/sim/gateway).
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/basics/context.hpp"
#include "gateway/events/http_access.hpp"
#include "gateway/load/load_control.hpp"
#include "gateway/load/request_gate.hpp"
#include "gateway/load/slow_clients.hpp"
#include "gateway/peers/ban_exchange.hpp"
#include "gateway/peers/recent_removals.hpp"
#include "gateway/peers/relay.hpp"
#include "gateway/peers/successor_watch.hpp"

#include <array>
#include <functional>
#include <memory>
#include <string>

namespace rollcall::gateway {

class backend_queue;
class followers;
class lease_desk;
class long_polls;
class rooms;
class session_table;
struct follow_request;

struct engine : context {
  engine(gateway_options, environment&, std::string gateway_name, instant now,
         const load_limits& = {});
  ~engine();
  engine(const engine&) = delete;
  engine& operator=(const engine&) = delete;

  // -- from the environment
  /// Reports what a starting gateway has by now. Call it until the gate is open.
  /// `nodes`: the peers and seeds that its node knows of.
  void on_start_progress(start_stage, bool has_keys, std::vector<std::string> nodes = {});
  /// Retires if the tracker has exited. Call it once a second.
  void check_tracker();
  void on_diff(const diff&);
  void on_message(peer_message);
  void on_link_lost(const std::string& node);
  void on_link_restored(const std::string& node);

  /// Closes the connections, streams and leases of a key on all gateways. `done`, if given, gets
  /// the nodes that have not confirmed it; they are logged in any case.
  void disconnect_key(const std::string& key, relay::confirmation done = nullptr);
  /// The same, on this gateway only. `id`: see `msg::past_removal`.
  void disconnect_here(const std::string& key, const std::string& id = {});
  /// Like `disconnect_key`, but only for the key's channels, streams and leases in one topic.
  void remove_key(const std::string& topic, const std::string& key,
                  relay::confirmation done = nullptr);
  /// The same, on this gateway only.
  void remove_here(const std::string& topic, const std::string& key, const std::string& id = {});
  /// Excludes from a new stream the topics for which a recent removal holds. Returns false if
  /// nothing is left.
  bool apply_removals(follow_request&) const;
  /// The same for bans. If nothing is left, it returns when they end.
  std::optional<millis> apply_bans(follow_request&) const;

  /// Asks all clients to reconnect, and hands the HTTP leases to another gateway. `draining`: the
  /// tracker keeps the presences visible until another node takes them over. Idempotent.
  void retire(bool draining);
  /// Returns true while other gateways have yet to confirm events, leases or bans, or the disk has
  /// yet to take a ban.
  bool waits_for_peers() const;
  /// Returns for how long a stop may wait for the peers, one of which may hang.
  millis max_stop_time() const;
  /// Tells the other gateways that this one has stopped, and logs the leases that nobody has taken.
  void say_bye();

  std::array<backend_queue*, 3> backend_queues() const noexcept {
    return {application_events.get(), http_events.get(), user_events.get()};
  }
  /// Calls `followers::tick` once a second for as long as there are streams. Idempotent.
  void watch_streams();

  // The driver passes requests to these parts. Each part uses only parts that are declared above
  // it.
  request_gate gate{*this, verifies_tokens(options) || options.authorize != nullptr};
  recent_removals removals;
  slow_clients slow;
  load_control load;
  std::unique_ptr<rooms> topics;
  std::unique_ptr<relay> others;
  successor_watch successors{*this, *others};
  ban_exchange banning{*this, *others, std::bind_front(&engine::enforce_ban, this)};
  std::unique_ptr<broadcaster> events;
  application handlers{*this, *events};
  http_access access{*this, handlers, *events};
  /// Calls of the application do not wait behind large HTTP requests, and requests of the backend
  /// do not wait behind those of users.
  std::unique_ptr<backend_queue> application_events, http_events, user_events;
  std::unique_ptr<lease_desk> leases;
  std::unique_ptr<session_table> sessions;
  std::unique_ptr<long_polls> polls;
  std::unique_ptr<followers> streams;

private:
  relay_targets targets_of_relay();
  /// Ends what the key began in the topic by that time. An empty topic stands for all, and for its
  /// connections. Returns true if the key had a session.
  bool expel(const std::string& topic, const std::string& key, instant before);
  /// Ends all that the key has open in the topic. An empty topic stands for all.
  void enforce_ban(const std::string& topic, const std::string& key);
  void apply_bans_to_streams();
  /// Returns handlers that log the nodes which have not confirmed, and then call `done`.
  relay::confirmation_handlers finishing_removal(const std::string& topic, const std::string& key,
                                                 relay::confirmation done);

  timer stream_timer_{real_timers}; ///< It lets the tokens of streams expire.
};

} // namespace rollcall::gateway
