// What an operator sees of a bridge: its metrics, and the presences that it rejects.
#pragma once

#include "base/log_throttle.hpp"
#include "phoenix/counters.hpp"

#include <chrono>
#include <mutex>
#include <string>
#include <string_view>

namespace rollcall::tool {

/// Returns the metrics in the text format of Prometheus.
std::string bridge_metrics(const std::string& node, const phoenix::phoenix_counters&);

/// Names rejected presences in the log, at a limited rate. Thread-safety: any thread.
class rejection_log {
public:
  void write(std::string_view topic, std::string_view key, std::string_view why);

private:
  std::mutex mutex_;
  cluster::log_throttle logged_{std::chrono::minutes{1}, 100};
};

} // namespace rollcall::tool
