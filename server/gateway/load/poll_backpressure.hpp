// Lets events of the backend wait for long-poll clients whose queues are nearly full.
//
// A long-poll client takes at most one queue of messages in each round trip, which is far less than
// a gateway can publish. Without waiting, even a client on a fast network would miss most of a
// burst. Two limits keep slow clients from slowing down the others: `timing::poll_round_trip` for
// each client, and `max_wait` for all of them together.
//
// Pure.
#pragma once

#include "gateway/basics/instant.hpp"

#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace rollcall::gateway {

class poll_backpressure {
public:
  /// After waiting for this long, the backend waits for at most a fifth of the time.
  static constexpr std::chrono::seconds max_wait{10};

  /// The state of one long-poll client.
  class entry {
  public:
    explicit entry(poll_backpressure& all) : all_(all) {}
    ~entry() { release(); }
    entry(const entry&) = delete;
    entry& operator=(const entry&) = delete;

    void on_response(instant now) noexcept;
    /// The client has polled, and has acknowledged all responses. This releases its hold.
    void on_acknowledged(instant now) noexcept;
    /// Returns true if the client is healthy, and holds nothing back yet.
    bool may_hold(instant now) const noexcept;
    /// Holds back the events of these topics until the client acknowledges, or is late.
    /// Requires `may_hold`.
    void hold(std::vector<std::string> topics, instant now);
    void release() noexcept;

  private:
    poll_backpressure& all_;
    std::vector<std::string> topics_;
    instant holds_until_{};
    std::optional<instant> due_; ///< when the oldest unacknowledged response makes the client late
    bool was_in_time_ = false;   ///< with its last acknowledgement
  };

  bool empty() const noexcept { return holds_.empty(); }
  /// Returns true if an event of that topic must wait. Ask again after
  /// `load_control::retry_interval`.
  bool delays(const std::string& topic, instant now) noexcept;

private:
  std::map<std::string, std::multiset<instant>, std::less<>> holds_; ///< when they end, by topic
  instant last_delay_{};
  instant repaid_at_{}; ///< when the waits so far will have taken no more than their share
};

} // namespace rollcall::gateway
