// The seam through which a virtual cluster (rollcall/testing.hpp) replaces clocks, randomness and
// threads. cluster/caf/transport.hpp is the seam for the network.
//
// Code that reads the time or waits must use the functions of this file, unless it only ever runs
// with real sockets or in a thread of its own.
#pragma once

#include "base/running_clock.hpp"
#include "rollcall/presence.hpp"

#include <caf/fwd.hpp>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

namespace rollcall::cluster {

/// While it exists, it is `current` in the thread that has created it.
class simulator {
public:
  using time_point = std::chrono::steady_clock::time_point;
  /// `is_cancelled`: the simulation is ending, so the task must not call the application.
  using task = std::function<void(bool is_cancelled)>;

  /// A blocking call gives up after this time, whatever its timeout is.
  static constexpr std::chrono::hours longest_wait{1};

  /// Returns null in production.
  static simulator* current() noexcept;
  /// Returns the current simulator if it runs that actor system, or else null.
  static simulator* of(const caf::actor_system&) noexcept;

  simulator(const simulator&) = delete;
  simulator& operator=(const simulator&) = delete;

  virtual time_point now() const noexcept = 0;
  /// Returns the running clock of the process whose code runs.
  virtual running_clock clock() const noexcept = 0;
  /// The same for the process of that system. Requires that this simulator runs it.
  virtual running_clock clock(const caf::actor_system&) const noexcept = 0;
  /// Returns the wall clock of the node whose code runs, in microseconds since 1970.
  virtual std::uint64_t wall_now_us() const noexcept = 0;
  /// The same for the node of that system. Requires that this simulator runs it.
  virtual std::uint64_t wall_now_us(const caf::actor_system&) const noexcept = 0;
  /// Returns the start time of the latest incarnation in that node's process.
  virtual std::uint64_t& last_start_us() noexcept = 0;
  virtual std::uint64_t random_bits() noexcept = 0;

  /// Takes the place of `own_threads`.
  virtual void execute(caf::actor_system&, caf::resumable*) = 0;
  /// Takes the place of a thread that may block or call the application.
  virtual void post(std::chrono::milliseconds delay, task) = 0;
  /// Takes the place of a wait. Returns false at the deadline, or after `longest_wait`.
  virtual bool wait_until(const std::function<bool()>& condition, time_point deadline) = 0;
  /// Returns the number of jobs on the stack. Each of them stands for a thread.
  virtual std::size_t depth() const noexcept = 0;
  /// Returns false if the process of that system is paused or has ended.
  virtual bool is_running(const caf::actor_system&) const = 0;
  /// Ends the run with that error. Nothing runs any more.
  virtual void fail(const std::string& why) = 0;

  virtual void trace(std::string_view line) = 0;
  virtual void trace(std::string_view tracker, const diff&) = 0;
  /// Traces an ask or a dispatch.
  virtual void trace_message(std::string_view line) = 0;
  /// Traces and prints an exception that code of the application has thrown.
  virtual void report_exception(std::string_view where, std::string_view message) = 0;

  /// Returns true if the running job is an actor that would occupy a worker of CAF's scheduler.
  virtual bool occupies_worker() const noexcept = 0;
  /// Returns the flag of the process whose code runs.
  virtual std::atomic_flag& has_warned_of_blocking() noexcept = 0;

protected:
  /// Requires that this thread has no simulator.
  simulator() noexcept;
  virtual ~simulator();

private:
  virtual bool runs(const caf::actor_system&) const noexcept = 0;
};

/// Returns the steady clock, or the virtual time.
std::chrono::steady_clock::time_point steady_time() noexcept;
/// Blocks this thread, or runs the simulation for that long.
void sleep_for(std::chrono::milliseconds);

} // namespace rollcall::cluster
