// Decides how long a gateway keeps working after it has closed its port.
//
// Each request that it reads gets a response. It therefore stops reading before it exits.
//
// The limits count real time, because a supervisor's does. Only the leases get one more attempt if
// a freeze has used up their time, since the peers' responses may be waiting in the sockets.
//
// Pure.
#pragma once

#include "gateway/basics/instant.hpp"
#include "rollcall/options.hpp"

#include <cstdint>

namespace rollcall::gateway {

class stop_sequence {
public:
  enum class phase : std::uint8_t {
    reading,   ///< Open connections may bring further requests.
    answering, ///< The requests that have been read are served.
    writing,   ///< Any that still wait are rejected, and the last responses leave.
    done,
  };
  struct status {
    std::uint64_t proxy_requests = 0; ///< so far; 0 unless a proxy has another gateway
    bool has_clients = false;
    bool is_reading = false; ///< A connection may still bring a request.
    bool owes_responses = false;
    bool awaits_application = false;
    bool awaits_cluster = false;
    millis max_cluster_wait{0}; ///< It begins after the application's last answer.
    bool hands_over_leases = false;
    instant::duration frozen_time{0}; ///< the length of all freezes of the process so far
  };

  stop_sequence(instant now, millis answer_timeout, instant::duration frozen_time = {}) noexcept;

  /// Returns the time at which all open questions to the application must fail.
  instant answer_deadline() const noexcept { return answer_deadline_; }
  /// Call this every few milliseconds. It skips no phase. After `done`, the gateway must read no
  /// further message of a peer.
  phase step(const status&, instant now) noexcept;

private:
  instant answer_deadline_, reading_deadline_;
  instant last_request_, last_answer_, last_response_;
  instant::duration frozen_time_;
  instant handover_deadline_ = instant::min();
  bool is_overdue_ = false; ///< The time for the cluster has passed.
  std::uint64_t proxy_requests_ = 0;
  phase phase_ = phase::reading;
};

} // namespace rollcall::gateway
