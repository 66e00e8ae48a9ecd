#include "cli/process/thread_limit.hpp"

#include "base/platform.hpp"
#include "cli/output/log.hpp"
#include "cli/settings/options.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <exception>
#include <mutex>
#include <pthread.h>
#include <vector>

namespace rollcall::tool {

namespace {

/// Returns how many further threads can run at once, up to `wanted`.
std::size_t count_startable_threads(std::size_t wanted) {
  std::vector<pthread_t> started;
  started.reserve(wanted);
  std::mutex barrier;
  const auto wait = [](void* x) -> void* {
    const std::lock_guard pass{*static_cast<std::mutex*>(x)};
    return nullptr;
  };
  {
    const std::lock_guard hold{barrier};
    pthread_t thread{};
    while (started.size() < wanted && ::pthread_create(&thread, nullptr, wait, &barrier) == 0)
      started.push_back(thread);
  }
  for (const auto thread : started) ::pthread_join(thread, nullptr);
  return started.size();
}

} // namespace

std::size_t scheduler_threads(std::size_t shards) {
  constexpr std::size_t min_threads = 4;  // as in CAF and in the library
  constexpr std::size_t other_actors = 7; // that may be busy at once, such as the endpoint
  return std::clamp(platform::usable_cpus(), min_threads, shards + other_actors);
}

std::size_t threads_at_start(bool companion, bool health, std::size_t shards) {
  const auto pools = 2 * scheduler_threads(shards); // CAF's scheduler, and our actors
  // Network, clock, signals, output, log, callbacks. The number depends on the version of CAF, so
  // this is a lower bound.
  constexpr std::size_t others = 11;
  return pools + others + (companion ? 2 : 0) + (health ? 2 : 0);
}

std::string too_few_threads(std::size_t wanted) {
  const auto possible = 1 + count_startable_threads(wanted - 1);
  if (possible >= wanted) return {};
  return fmt::format("this process can run only {} threads, but it needs at least {}; {}", possible,
                     wanted, platform::no_thread_message);
}

void exit_when_threads_run_out(const std::string& program) {
  static const auto message = program + ": " + platform::no_thread_message;
  static const std::terminate_handler previous = std::set_terminate([] {
    if (count_startable_threads(1) == 0) {
      log_end(message);
      std::_Exit(exit_bad_arguments);
    }
    previous();
  });
}

} // namespace rollcall::tool
