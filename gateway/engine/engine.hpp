// The logic of a gateway: sessions, rooms, long polls, leases and the relay to other gateways.
//
// It has no sockets, actors, threads or clock. Its inputs are calls, and all its effects go through
// an `environment` or a `transport`, so the same inputs give the same outputs (sim/gateway).
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/basics/counters.hpp"
#include "gateway/basics/environment.hpp"
#include "gateway/basics/timers.hpp"
#include "gateway/channels/version_1.hpp"
#include "gateway/load/deferred_step.hpp"
#include "gateway/load/load_control.hpp"
#include "gateway/load/slow_clients.hpp"
#include "gateway/sessions/lingering.hpp"
#include "gateway/sessions/update_queue.hpp"

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>

namespace rollcall::gateway {

class backend_queue;
class followers;
class lease_desk;
class long_polls;
class relay;
class rooms;
class session;

struct engine {
  /// `gateway_name`: 16 random hexadecimal digits. The constructor does not call the environment.
  engine(gateway_options, environment&, std::string gateway_name, instant now,
         const load_limits& = {});
  ~engine();
  engine(const engine&) = delete;
  engine& operator=(const engine&) = delete;

  // -- from the environment
  /// The presences of the other nodes have arrived, so lists may be sent.
  void on_caught_up();
  void on_diff(const diff&);
  void on_message(peer_message);
  void on_link_lost(const std::string& node);
  void on_link_restored(const std::string& node);

  /// Asks all clients to reconnect, and hands the HTTP leases to another gateway. `draining`: the
  /// tracker keeps the presences visible until another node takes them over. Idempotent.
  void retire(bool draining);

  /// Logs why a client was rejected. Each text is logged once a day, and only a few for each
  /// `code`, because clients can vary them.
  void report_refusal(std::string_view code, const std::string& why);
  /// Logs that the gateway is overloaded, once until it has not been for a minute.
  void report_overload(const char* what);
  void warn(const std::string& text) const;
  /// Calls a handler of the application. Returns false if it has thrown, and logs that once.
  bool call_handler(const char* handler, const std::function<void()>& call);
  /// Tells the application why presences of a member are about to leave.
  void report_departure(member_id, std::string_view reason);
  /// Keeps the presences of a closed connection for `leave_grace`. Requires that their topics were
  /// retained in `topics`.
  void linger(member_id, const std::vector<lingering_members::place>&);
  std::array<backend_queue*, 3> backend_queues() const noexcept {
    return {application_events.get(), http_events.get(), user_events.get()};
  }
  /// Returns true if an event of the backend may be delivered now. Otherwise use `load.defer`.
  /// `urgent`: a disconnect or a removal waits behind it, so it does not wait for long polls.
  bool admits_backend_event(const std::string& topic, std::size_t bytes, bool urgent);
  /// Passes waiting updates of clients on to the tracker, now or when the load allows it.
  void start_waiting_updates();
  /// Calls `followers::tick` once a second for as long as there are streams. Idempotent.
  void watch_streams();

  const gateway_options options;
  const load_limits capacity;
  environment& env;
  const std::string name;
  const instant started;
  counters count;
  timer_queue timers;
  slow_clients slow;
  update_queue updates;
  load_control load;
  bool stopping = false;  ///< `retire` was called
  bool caught_up = false; ///< `on_caught_up` was called
  std::uint64_t last_session_id = 0;
  std::unordered_map<std::uint64_t, session*> sessions; ///< by their ids
  lingering_members lingering;
  version_1_copies version_1;
  std::unique_ptr<rooms> topics;
  std::unique_ptr<relay> others;
  /// Calls of the application do not wait behind large HTTP requests, and requests of the backend
  /// do not wait behind those of users.
  std::unique_ptr<backend_queue> application_events, http_events, user_events;
  std::unique_ptr<lease_desk> leases;
  std::unique_ptr<long_polls> polls;
  std::unique_ptr<followers> streams;

private:
  void end_lingering(member_id);
  void start_next_updates();

  deferred_step later_updates_{load, [this] { return start_next_updates(), false; }};
  std::map<member_id, timer> grace_timers_;
  timer stream_timer_{timers};
  std::map<std::string, std::set<std::string>, std::less<>> refusals_; ///< logged today, by code
  instant refusals_expire_{};
  std::set<std::string> logged_exceptions_;
  std::map<std::string_view, instant> overloads_; ///< when each text last applied
};

} // namespace rollcall::gateway
