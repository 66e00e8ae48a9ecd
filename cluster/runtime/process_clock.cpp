#include "cluster/runtime/process_clock.hpp"

#include "cluster/runtime/simulator.hpp"

#include <atomic>
#include <mutex>

namespace rollcall::cluster {

namespace {

struct shared_clock {
  std::mutex mutex;
  running_clock clock;
  unsigned tickers = 0;
  // With these copies, nearly all readings of a busy process need no lock.
  std::atomic<process_clock::duration> frozen{};
  std::atomic<process_clock::time_point> last_read{};

  /// Requires the mutex.
  process_clock::time_point read() noexcept {
    const auto real = std::chrono::steady_clock::now();
    if (tickers == 0) clock.skip_to(real);
    const auto running = clock.read(real);
    frozen = clock.frozen_time();
    last_read = real;
    return running;
  }
};

/// It is never destroyed, because our threads may outlive `main`.
constinit union clock_storage {
  shared_clock shared{};
  ~clock_storage() {} // NOLINT(modernize-use-equals-default)
} of_process;

} // namespace

process_clock::time_point process_clock::now() noexcept {
  if (const auto* const simulation = simulator::current())
    return simulation->clock().read(simulation->now());
  auto& shared = of_process.shared;
  // In this order, a freeze between any two of these lines shows as a gap.
  const auto last_read = shared.last_read.load();
  const auto frozen = shared.frozen.load();
  const auto real = std::chrono::steady_clock::now();
  if (real - last_read <= running_clock::resolution) return real - frozen;
  const std::lock_guard guard{shared.mutex};
  return shared.read();
}

process_clock::duration process_clock::frozen_time() noexcept {
  const auto* const simulation = simulator::current();
  return simulation != nullptr ? simulation->clock().frozen_time()
                               : of_process.shared.frozen.load();
}

running_clock process_clock::snapshot() noexcept {
  if (const auto* const simulation = simulator::current()) return simulation->clock();
  const std::lock_guard guard{of_process.shared.mutex};
  of_process.shared.read();
  return of_process.shared.clock;
}

process_clock::ticker::ticker() noexcept {
  const std::lock_guard guard{of_process.shared.mutex};
  of_process.shared.read();
  ++of_process.shared.tickers;
}

process_clock::ticker::~ticker() {
  const std::lock_guard guard{of_process.shared.mutex};
  --of_process.shared.tickers;
}

} // namespace rollcall::cluster
