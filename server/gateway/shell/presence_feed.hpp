// A subscription to the tracker that delivers server-sent events.
//
// The events are encoded in the tracker's threads for callbacks, so a large state does not keep the
// gateway's other clients waiting.
//
// Thread-safety: the gateway's thread only. The receivers run there, too.
#pragma once

#include "gateway/follow/events.hpp"
#include "gateway/follow/request.hpp"
#include "gateway/shell/core.hpp"

#include <cstdint>
#include <functional>
#include <memory>

namespace rollcall::gateway {

class presence_feed {
public:
  /// None is called before the constructor returns, or after the destructor has begun.
  struct receivers {
    std::function<void(std::uint32_t shard, event_text)> state;
    std::function<void(event_text)> changes;
    std::function<void()> gap; ///< changes were skipped, and no more follow
    std::function<void(errc)> refused;
    std::function<void(std::string_view error, std::string_view message)> failed;
  };

  /// Changes that wait for the gateway's thread have the same limits as those that wait for a
  /// reader. Beyond them there is a gap. If a `reader` is given, `joins` decides which topics it
  /// gets.
  presence_feed(core&, const followed_topics&, bool backend, const grant* reader, receivers);
  ~presence_feed(); // NOLINT(bugprone-exception-escape): std::bad_alloc only
  presence_feed(const presence_feed&) = delete;
  presence_feed& operator=(const presence_feed&) = delete;

private:
  struct channel;

  core& core_;
  std::shared_ptr<channel> channel_;
  std::shared_ptr<scoped_subscription> subscription_; ///< used by the thread for blocking calls
};

} // namespace rollcall::gateway
