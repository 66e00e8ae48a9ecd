// The tracks of realtime-js that have not succeeded yet. That library never repeats one, so the
// gateway does.
//
// Pure.
#pragma once

#include "gateway/basics/timing.hpp"
#include "gateway/basics/token_bucket.hpp"
#include "rollcall/meta.hpp"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

namespace rollcall::gateway {

class pending_tracks {
public:
  /// Retries have their own rate, so that they cannot keep the client from joining.
  explicit pending_tracks(double rate) : rate_(rate) {}

  /// Requires that the topic has none. `data`: as the client sent it.
  void add(const std::string& topic, meta data) { tracks_.emplace(topic, track{std::move(data)}); }
  bool contains(const std::string& topic) const { return tracks_.contains(topic); }
  const meta& meta_of(const std::string& topic) const { return tracks_.at(topic).data; }
  void forget(const std::string& topic) {
    if (const auto x = tracks_.extract(topic)) retries_.erase({x.mapped().retry_at, topic});
  }
  void clear() noexcept {
    tracks_.clear();
    retries_.clear();
  }

  void retry_later(const std::string& topic, instant now) {
    auto& x = tracks_.at(topic);
    x.retry_at = now + x.backoff;
    x.backoff = std::min(2 * x.backoff, timing::max_client_backoff);
    retries_.emplace(x.retry_at, topic);
  }
  instant wake_time() const {
    return retries_.empty() ? instant::max() : std::max(retries_.begin()->first, paused_until_);
  }
  /// Returns the topic of a track to repeat now.
  std::optional<std::string> take_due(instant now) {
    if (retries_.empty() || retries_.begin()->first > now) return std::nullopt;
    if (rate_.take(now)) return retries_.extract(retries_.begin()).value().second;
    paused_until_ = rate_.next();
    return std::nullopt;
  }

private:
  struct track {
    meta data;
    std::chrono::seconds backoff{1};
    instant retry_at{};
  };

  std::map<std::string, track> tracks_; ///< by topic
  std::set<std::pair<instant, std::string>> retries_;
  token_bucket rate_;
  instant paused_until_{};
};

} // namespace rollcall::gateway
