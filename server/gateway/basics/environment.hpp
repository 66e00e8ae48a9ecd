// Everything that the gateway's logic needs from outside: time, randomness, the tracker, the other
// gateways and the disk. gateway/shell implements it with Asio and CAF, and server/sim/gateway on
// virtual time.
//
// No operation delivers its result before it returns. Thread-safety: the gateway's thread only.
#pragma once

#include "base/running_clock.hpp"
#include "gateway/basics/ban_list.hpp"
#include "gateway/basics/instant.hpp"
#include "gateway/basics/tracker_answer.hpp"
#include "rollcall/lease.hpp"
#include "rollcall/options.hpp"
#include "rollcall/presence_list.hpp"

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace rollcall::gateway {

/// The number of the actor that is tracked for a client: `pid::actor` of its presences. 0: none.
using member_id = std::uint64_t;

/// The tracker. Operations on one topic are carried out in the order of the calls.
class tracker_port {
public:
  using answer = std::function<void(const tracker_answer&)>;
  using lease_answer = std::function<void(const lease&, const tracker_answer&)>;
  /// Gets the presence, or the error; `no_such_lease` if the lease has expired.
  using lease_lookup = std::function<void(const presence&, const tracker_answer&)>;

  tracker_port() = default;
  tracker_port(const tracker_port&) = delete;
  tracker_port& operator=(const tracker_port&) = delete;
  virtual ~tracker_port() = default;

  virtual const std::string& node_name() const = 0;
  /// Returns false once the tracker has exited. Its lists are then empty.
  virtual bool is_running() const noexcept = 0;
  virtual presence_list list(const std::string& topic) const = 0;

  /// Returns how many operations have yet to be sent to the tracker.
  virtual std::size_t waiting_operations() const noexcept = 0;

  virtual member_id add_member() = 0;
  /// Ends the member's actor, which removes its presences.
  virtual void end_member(member_id) = 0;
  virtual void track(member_id, std::string topic, std::string key, meta, answer) = 0;
  virtual void update(member_id, std::string topic, std::string key, meta, answer) = 0;
  virtual void untrack(member_id, std::string topic, std::string key) = 0;

  /// Results arrive by `rooms::on_state`, `engine::on_diff` and `rooms::on_refused`.
  virtual void subscribe(std::string topic, std::uint64_t id) = 0;
  virtual void unsubscribe(std::string topic, std::uint64_t id) = 0;

  virtual void track_lease(std::string topic, std::string key, meta, millis ttl, lease_answer) = 0;
  virtual void find_lease(const lease&, lease_lookup) = 0;
  /// Renews the lease for its own ttl, or for the given one.
  virtual void renew_lease(const lease&, std::optional<millis> ttl, answer) = 0;
  virtual void update_lease(const lease&, meta, answer) = 0;
  virtual void untrack_lease(const lease&, answer) = 0;
};

/// A message from one gateway to another. server/gateway/peers/messages.hpp encodes and decodes it.
struct peer_message {
  std::string from;
  std::string what;
  std::uint64_t id = 0;
  std::string token{};
  std::string text{};
};

struct peer_gateway {
  std::string name;
  std::string node;
  bool up = true;                      ///< false while its node is down
  rollcall::incarnation incarnation{}; ///< of its node; it grows when the node restarts
  bool open = true;                    ///< false while it starts, and may reject clients
  bool has_bans = false;               ///< a starting gateway waits for them
};

/// The other gateways. Messages to one gateway arrive in order, but any of them may be lost.
class peer_port {
public:
  peer_port() = default;
  peer_port(const peer_port&) = delete;
  peer_port& operator=(const peer_port&) = delete;
  virtual ~peer_port() = default;

  /// Returns all other gateways. `relay::on_peers_changed` is called when the result changes.
  virtual std::vector<peer_gateway> all() const = 0;
  /// Returns the gateway that a long-poll token names, if it is up.
  virtual std::optional<peer_gateway> find(const std::string& name) const = 0;
  virtual void send(const std::string& gateway, peer_message) = 0;
  /// Makes `peer_gateway::open` true for this gateway.
  virtual void announce_open() = 0;
  /// Sets `peer_gateway::has_bans` for this gateway.
  virtual void announce_bans(bool /*has_some*/) {}
  /// The size limit of a message. Thread-safety: any thread.
  virtual std::size_t max_bytes() const noexcept = 0;
};

/// The file of the bans (ban_file.hpp). Only one operation runs at a time, and it may never end.
class disk_port {
public:
  /// Gets why the operation has failed; empty if it has not.
  using result = std::function<void(const std::string& error)>;

  disk_port() = default;
  disk_port(const disk_port&) = delete;
  disk_port& operator=(const disk_port&) = delete;
  virtual ~disk_port() = default;

  /// The error of `append` if the file has been removed.
  static constexpr const char* file_is_gone = "the file is gone";

  /// Creates a missing file only if these are its first lines. They do not continue a torn one.
  virtual void append(std::string lines, bool are_first, result) = 0;
  /// Replaces the file as by `ban_file::compact`, or removes it if nothing is left.
  virtual void compact(std::size_t max_bytes, forgotten_bans, result) = 0;
};

class environment {
public:
  using task = std::function<void()>;

  environment() = default;
  environment(const environment&) = delete;
  environment& operator=(const environment&) = delete;
  virtual ~environment() = default;

  /// Returns the running time, which leaves out the freezes of this process.
  virtual instant now() const = 0;
  /// Returns the clock of `now`, to convert from and to real time.
  virtual cluster::running_clock clock() const = 0;
  /// Returns how far the latest `now` was behind real time.
  virtual instant::duration frozen_time() const { return clock().frozen_time(); }
  /// The time since 1970, against which tokens expire.
  virtual std::chrono::milliseconds wall_time() const = 0;
  /// Returns unpredictable hexadecimal digits.
  virtual std::string random_hex(std::size_t digits) = 0;
  /// Runs the task after the input that has already arrived.
  virtual void post(task) = 0;
  /// Returns a `post` that any thread may call, even after the gateway has been destroyed.
  virtual std::function<void(task)> remote_post() = 0;
  /// Asks for a call of `context::run_timers` at that real time or earlier.
  virtual void wake_at(instant) = 0;
  /// Calls code of the application now. Returns the message of the exception if it throws.
  virtual std::optional<std::string> call_application(const task&) = 0;

  virtual tracker_port& presences() = 0;
  virtual peer_port& peers() = 0;
  virtual disk_port& disk() = 0;
};

} // namespace rollcall::gateway
