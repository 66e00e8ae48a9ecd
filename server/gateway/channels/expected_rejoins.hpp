// The channels that one client will join again by itself, because their join was rejected or has
// timed out, or because they got `phx_error`. A removal must reach them between their attempts.
//
// A removal closes the next attempt, by its `join_ref`. A `phx_close` without one could hit a newer
// channel, and the page would then think a channel closed that the gateway has admitted.
//
// phoenix.js sends the same `phx_leave` when its user leaves and when a join times out. It retries
// only in the second case. So a leave that may be a timeout counts once no retry has followed it.
// A retry can be very late, as from a hidden tab. So after a failed renewal, a user whose leave may
// be a timeout is expected for as long as she is connected.
//
// Pure.
#pragma once

#include "gateway/basics/instant.hpp"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::gateway {

class expected_rejoins {
public:
  enum class phase : std::uint8_t {
    waiting,
    removed, ///< Its next join is closed for good.
    settled, ///< It has joined, left or been closed. Its grace may still run.
  };
  struct channel {
    std::string topic, join_ref;
    std::string key;   ///< It is empty if the channel has none, or the user has changed.
    instant joined_at; ///< the time of its first attempt
  };
  struct entry : channel {
    phase state = phase::settled;
    bool renewal_failed = false;
    std::string key_in_grace{}; ///< A refusal ends the grace of this presence.
    bool may_time_out = false;  ///< If not, a `phx_leave` comes from the user.
    instant settles_at = instant::max();

    phase state_at(instant now) const noexcept { return now < settles_at ? state : phase::settled; }
  };

  /// At the limit, settled entries make room first, and those of failed renewals last.
  explicit expected_rejoins(std::size_t limit) : limit_(limit) {}

  void on_attempt(std::string_view topic, const std::string& join_ref, instant now);
  /// `is_timeout`: the gateway has given up, so the client may do so at the same moment.
  void on_rejection(channel, instant now, bool is_timeout = false);
  /// The channel gets `phx_error`. `may_time_out`: the reply to its join may still be on its way.
  void on_failure(channel, bool may_time_out, instant now);
  void on_failed_renewal(channel, bool may_time_out, bool has_grace);
  void on_leave_before_reply(channel, instant now);
  void on_leave(std::string_view topic, std::string_view join_ref, instant now);
  void settle(std::string_view topic);
  void forget_keys();

  entry* find(std::string_view topic);
  const std::vector<entry>& all() const noexcept { return all_; }

private:
  /// Call `enforce_limit` when the entry is complete.
  entry& expect(channel);
  void enforce_limit();

  std::size_t limit_;
  std::vector<entry> all_;
};

} // namespace rollcall::gateway
