// Decides when to fetch the keys of an identity provider.
//
//     if (now >= schedule.due()) { schedule.begin(now); /* fetch */ schedule.end(ok, later); }
//
// Invariant: one fetch runs at a time, and clients cause at most one in each
// `timing::key_fetch_interval`.
//
// Pure.
#pragma once

#include "gateway/basics/instant.hpp"
#include "gateway/basics/timing.hpp"

#include <algorithm>
#include <chrono>

namespace rollcall::gateway {

class key_schedule {
public:
  /// A key that the provider has withdrawn is accepted for at most this long.
  static constexpr std::chrono::seconds refresh_interval{300};
  /// The delay after a failure doubles between these two.
  static constexpr std::chrono::seconds first_retry{1}, last_retry{30};

  /// Returns when the next fetch should begin; `instant::max()` while one runs.
  instant due() const noexcept {
    if (running_) return instant::max();
    return std::max(not_before_,
                    wanted_by_client_ ? std::min(planned_, clients_may_ask_) : planned_);
  }

  void begin(instant now) noexcept {
    if (wanted_by_client_) clients_may_ask_ = now + timing::key_fetch_interval;
    wanted_by_client_ = false;
    running_ = true;
    planned_ = instant::max();
  }

  /// `retry_after`: the provider's header of that name.
  void end(bool succeeded, instant now, std::chrono::seconds retry_after = {}) noexcept {
    not_before_ = now + std::min(retry_after, refresh_interval);
    running_ = false;
    planned_ = std::min(planned_, now + (succeeded ? refresh_interval : retry_delay_));
    retry_delay_ = succeeded ? first_retry : std::min(2 * retry_delay_, last_retry);
  }

  /// A token names an unknown key. A fetch that already runs may be too early for that key.
  void on_unknown_key() noexcept { wanted_by_client_ = true; }
  /// The operator asks for a fetch.
  void on_reload() noexcept { planned_ = not_before_ = {}; }

private:
  instant planned_{}, not_before_{};
  instant clients_may_ask_{};
  std::chrono::seconds retry_delay_ = first_retry;
  bool running_ = false;
  bool wanted_by_client_ = false;
};

} // namespace rollcall::gateway
