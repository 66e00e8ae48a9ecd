// What an operator sees of a bridge: its metrics, and the presences that it rejects.
#pragma once

#include "phoenix/counters.hpp"

#include <chrono>
#include <mutex>
#include <set>
#include <string>
#include <string_view>
#include <utility>

namespace rollcall::tool {

/// Returns the metrics in the text format of Prometheus.
std::string bridge_metrics(const std::string& node, const phoenix::phoenix_counters&);

/// Names rejected presences in the log, at a limited rate. Thread-safety: any thread.
class rejection_log {
public:
  void write(std::string_view topic, std::string_view key, std::string_view why);

private:
  std::mutex mutex_;
  std::chrono::steady_clock::time_point end_of_minute_{};
  std::set<std::pair<std::string, std::string>> logged_; ///< Topics and keys of this minute.
};

} // namespace rollcall::tool
