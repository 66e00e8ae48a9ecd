// The liveness of links: sends keepalives, and finds the links that have fallen silent.
//
// Pure. Thread-safety: none.
#pragma once

#include "base/instant.hpp"
#include "cluster/mesh/actions.hpp"
#include "cluster/mesh/failure_times.hpp"

#include <map>
#include <string_view>
#include <vector>

namespace rollcall::cluster::mesh {

class link_liveness {
public:
  explicit link_liveness(const failure_times& times) : times_(times) {}

  void link_up(channel_id, instant now);
  void link_down(channel_id channel) { links_.erase(channel); }

  /// Records that bytes have arrived. Returns false if the channel has no link.
  bool record_activity(channel_id, instant now) noexcept;
  /// Applies the interval that a keepalive promises. Returns false if the body is malformed.
  bool on_keepalive(channel_id, std::string_view body);
  /// Makes the keepalives due that much earlier.
  void advance_keepalives(millis) noexcept;
  /// The driver was blocked for `pause`, which must not count as silence of its peers.
  void discount_pause(millis pause, instant now) noexcept;

  /// Sends the keepalives that are due, and returns the links that have timed out.
  std::vector<channel_id> tick(instant now, action_list& out);
  instant next_due() const noexcept;

  /// These two require a link on the channel.
  instant last_activity(channel_id channel) const { return links_.at(channel).last_activity; }
  millis timeout(channel_id channel) const { return links_.at(channel).timeout; }
  bool has_activity_after(instant) const noexcept;

private:
  struct link_timers {
    instant last_activity;
    instant next_keepalive;
    millis timeout; ///< The silence that ends this link.
  };

  millis keepalive_interval() const noexcept;

  failure_times times_;
  std::map<channel_id, link_timers> links_;
};

} // namespace rollcall::cluster::mesh
