// Tells sessions that their token has expired, even if they send nothing.
//
// Each token has a timer. Nothing reports a jump of the wall clock, so the token that expires first
// is also checked once a second.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/auth/token_expiry.hpp"
#include "gateway/basics/context.hpp"

#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <utility>

namespace rollcall::gateway {

class expiry_watch {
public:
  class entry;
  explicit expiry_watch(context& c) : context_(c), round_(c.real_timers) {}

private:
  using entry_map = std::multimap<std::chrono::seconds, entry*>;

  token_expiry::clocks now() const { return {context_.real_now(), context_.env.wall_time()}; }
  void schedule_round();

  context& context_;
  entry_map by_wall_deadline_;
  timer round_;
};

/// The token of one session.
class expiry_watch::entry {
public:
  /// `on_expiry` may destroy the entry.
  entry(expiry_watch& owner, std::function<void()> on_expiry)
      : owner_(owner), on_expiry_(std::move(on_expiry)), timer_(owner.context_.real_timers) {}
  ~entry() { cancel(); }
  entry(const entry&) = delete;
  entry& operator=(const entry&) = delete;

  /// Replaces the earlier token.
  void set(std::optional<std::chrono::seconds> since_1970);
  void cancel() noexcept;
  /// Calls `on_expiry`, and returns true, if the token has expired.
  bool expire_if_due();

private:
  expiry_watch& owner_;
  const std::function<void()> on_expiry_;
  token_expiry expiry_;
  timer timer_;
  std::optional<entry_map::iterator> position_;
};

} // namespace rollcall::gateway
