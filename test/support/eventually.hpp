// Waits for a condition that another thread or process brings about.
#pragma once

#include <chrono>
#include <thread>

namespace polling {

/// Returns false after the time limit, which is generous for the sake of busy machines.
template <class Condition>
bool eventually(Condition holds, std::chrono::milliseconds limit = std::chrono::seconds{60},
                std::chrono::milliseconds pause = std::chrono::milliseconds{1}) {
  const auto end = std::chrono::steady_clock::now() + limit;
  while (!holds()) {
    if (std::chrono::steady_clock::now() >= end) return false;
    std::this_thread::sleep_for(pause);
  }
  return true;
}

} // namespace polling
