#include "cluster/runtime/simulator.hpp"

#include <thread>

namespace rollcall::cluster {

namespace {

thread_local simulator* simulator_of_thread = nullptr;

} // namespace

simulator::simulator() noexcept { simulator_of_thread = this; }

simulator::~simulator() { simulator_of_thread = nullptr; }

simulator* simulator::current() noexcept { return simulator_of_thread; }

simulator* simulator::of(const caf::actor_system& system) noexcept {
  auto* const found = simulator_of_thread;
  return found != nullptr && found->runs(system) ? found : nullptr;
}

std::chrono::steady_clock::time_point steady_time() noexcept {
  const auto* const simulation = simulator_of_thread;
  return simulation != nullptr ? simulation->now() : std::chrono::steady_clock::now();
}

void sleep_for(std::chrono::milliseconds duration) {
  if (auto* const simulation = simulator_of_thread)
    simulation->wait_until([] { return false; }, simulation->now() + duration);
  else
    std::this_thread::sleep_for(duration);
}

} // namespace rollcall::cluster
