// The channels that one client will join again by itself, because their join was rejected or has
// timed out, or because they got `phx_error`. A removal must reach them between their attempts.
//
// Only the client knows whether such a channel still exists, because phoenix.js sends the same
// `phx_leave` when its user leaves and when a join times out. So a removal is announced with a
// `phx_close` that ends any channel of the topic. It must go out at once, or it would end a channel
// that the user has created since. The next join may have crossed that message, and gets a
// temporary error. Only a new channel repeats it.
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
    announced, ///< The client was sent its removal. The next join gets a temporary error.
    settled,   ///< It has joined, left or been closed. Its grace may still run.
  };
  struct channel {
    std::string topic, join_ref;
    std::string key;   ///< It is empty if the channel has none, or the user has changed.
    instant joined_at; ///< the time of its first attempt
    /// If not, a `phx_leave` comes from the user. A rejection can cross the timeout.
    bool may_time_out = true;
  };
  struct entry : channel {
    phase state = phase::settled;
    bool was_member = false;
    std::string key_in_grace{}; ///< A refusal ends the grace of this presence.
  };

  /// At the limit, settled entries make room first, and those of former members last.
  explicit expected_rejoins(std::size_t limit) : limit_(limit) {}

  void on_attempt(std::string_view topic, const std::string& join_ref);
  void on_rejection(channel);
  /// The channel gets `phx_error`.
  void on_failure(channel, bool has_grace);
  void on_leave_before_reply(channel);
  void on_leave(std::string_view topic, std::string_view join_ref);
  /// The first join after an announcement has got its error.
  void on_deferral(channel);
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
