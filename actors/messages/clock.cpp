#include "actors/messages/clock.hpp"

#include "cluster/runtime/own_threads.hpp"
#include "cluster/runtime/process_clock.hpp"
#include "cluster/runtime/simulator.hpp"

#include <caf/actor_clock.hpp>

#include <chrono>
#include <mutex>
#include <random>

namespace rollcall::actors {

namespace {

std::uint64_t draw() {
  if (auto* const simulation = cluster::simulator::current()) return simulation->random_bits();
  // std::random_device calls the system each time, which is fine since lives are rare. The
  // bits must differ between machines that start at the same moment.
  thread_local std::random_device source;
  return (std::uint64_t{source()} << 32) | source();
}

} // namespace

cluster::instant running_now() noexcept {
  if (cluster::own_threads::fixture_clock() != nullptr) return steady_now();
  return std::chrono::floor<cluster::instant>(cluster::process_clock::now().time_since_epoch());
}

cluster::instant running_now(const caf::actor_system& system) noexcept {
  const auto* const simulation = cluster::simulator::of(system);
  if (simulation == nullptr) return running_now();
  return std::chrono::floor<cluster::instant>(
      simulation->clock(system).read(simulation->now()).time_since_epoch());
}

cluster::instant frozen_time_of(const caf::actor_system& system) noexcept {
  const auto* const simulation = cluster::simulator::of(system);
  const auto running =
      simulation != nullptr ? simulation->clock(system) : cluster::process_clock::snapshot();
  return std::chrono::floor<cluster::instant>(running.frozen_time());
}

cluster::instant to_steady(cluster::instant running) noexcept {
  if (cluster::own_threads::fixture_clock() != nullptr) return running;
  return running + std::chrono::ceil<cluster::instant>(cluster::process_clock::frozen_time());
}

cluster::instant steady_now() noexcept {
  using std::chrono::duration_cast;
  // The clock of a fixture begins at about 0, which the machines take for "never".
  if (const auto* fixture = cluster::own_threads::fixture_clock())
    return duration_cast<cluster::instant>(fixture->now().time_since_epoch()
                                           + std::chrono::hours{1});
  return duration_cast<cluster::instant>(cluster::steady_time().time_since_epoch());
}

std::chrono::microseconds steady_now_us() noexcept {
  using std::chrono::duration_cast;
  return duration_cast<std::chrono::microseconds>(
      cluster::steady_time().time_since_epoch());
}

std::uint64_t wall_now_us() noexcept {
  if (auto* const simulation = cluster::simulator::current()) return simulation->wall_now_us();
  using std::chrono::duration_cast;
  const auto wall =
      duration_cast<std::chrono::microseconds>(std::chrono::system_clock::now().time_since_epoch())
          .count();
  return wall > 0 ? static_cast<std::uint64_t>(wall) : 1;
}

incarnation next_incarnation() {
  static std::mutex mutex;
  static std::uint64_t last_of_process = 0;
  const std::lock_guard guard{mutex};
  auto* const simulation = cluster::simulator::current();
  auto& last = simulation != nullptr ? simulation->last_start_us() : last_of_process;
  const auto start = std::max(wall_now_us(), last + 1);
  last = start;
  return {start, draw()};
}

std::uint64_t random_bits() { return draw(); }

std::uint64_t random_below(std::uint64_t below) {
  return below == 0 ? 0 : draw() % below; // the bias of % does not matter here
}

} // namespace rollcall::actors
