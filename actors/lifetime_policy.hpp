// Decides what happens to a tracker or a node that is the last thing to run in its actor system.
//
// One that was spawned stops with the program. One that was started must be stopped by the program,
// so a forgotten `stop` is reported. Pure: lifetime.hpp makes the observations.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

namespace rollcall::actors {

class lifetime_policy {
public:
  struct observation {
    bool program_has_actors = false;
    bool program_has_handle = false;
    /// Whether a thread waits for the actor system to finish. Empty if that cannot be seen.
    std::optional<bool> system_is_awaited{};
  };
  enum class verdict : std::uint8_t {
    keep,
    stop,
    report_lost_handle,   ///< the program cannot call `stop` any more
    report_blocked_system ///< the actor system waits for a `stop` that comes too late
  };

  explicit lifetime_policy(bool stops_with_program) : stops_with_program_(stops_with_program) {}

  bool stops_with_program() const noexcept { return stops_with_program_; }

  verdict step(const observation& now) noexcept {
    idle_steps_ = now.program_has_actors ? 0 : idle_steps_ + 1;
    const bool awaited = now.system_is_awaited.value_or(false);
    const bool abandoned = stops_with_program_
                               ? now.system_is_awaited.value_or(!now.program_has_handle)
                               : awaited || !now.program_has_handle;
    if (now.program_has_actors || !abandoned) {
      abandoned_steps_ = 0;
      return verdict::keep;
    }
    ++abandoned_steps_;
    // One observation is not enough: a thread that waits briefly for a lock of the actor system
    // looks the same as one that waits for its end.
    if (stops_with_program_) return abandoned_steps_ >= 2 ? verdict::stop : verdict::keep;
    if (abandoned_steps_ != 3) return verdict::keep;
    return now.program_has_handle ? verdict::report_blocked_system : verdict::report_lost_handle;
  }

  /// Returns the time until the next observation. A program should exit promptly after its last
  /// actor, but one that has had no actor for a while should not pay for frequent observations.
  std::chrono::milliseconds interval() const noexcept {
    if (!stops_with_program_) return std::chrono::seconds{2};
    if (abandoned_steps_ != 0) return std::chrono::milliseconds{10};
    return std::chrono::milliseconds{idle_steps_ < 20 ? 50 : 250};
  }

private:
  bool stops_with_program_;
  std::uint64_t idle_steps_ = 0;      ///< observations in a row without an actor of the program
  std::uint64_t abandoned_steps_ = 0; ///< observations in a row that speak for an end
};

} // namespace rollcall::actors
