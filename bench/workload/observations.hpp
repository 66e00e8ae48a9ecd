// What the users of one server see: counts, delays, and the order of messages.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <vector>

namespace workload {

/// All processes of a host share this clock.
inline std::int64_t now_us() {
  return std::chrono::steady_clock::now().time_since_epoch() / std::chrono::microseconds{1};
}

/// Counts delays by whole milliseconds. Thread-safety: any thread.
class delay_histogram {
public:
  void add_since(std::int64_t start_us) {
    const auto ms = std::clamp<std::int64_t>((now_us() - start_us) / 1000, 0, longest_ms);
    ++counts_[static_cast<std::size_t>(ms)];
  }

  std::int64_t percentile(std::int64_t percent) const {
    std::int64_t total = 0;
    for (const auto& count : counts_) total += count;
    std::int64_t ms = 0;
    std::int64_t seen = 0;
    for (const auto& count : counts_) {
      if ((seen += count) * 100 >= total * percent) break;
      ++ms;
    }
    return ms;
  }

private:
  static constexpr std::int64_t longest_ms = 30'000;
  std::array<std::atomic<std::int64_t>, longest_ms + 1> counts_{};
};

/// The first four bytes of each chat message.
struct message_header {
  static constexpr std::uint32_t max_sender = (1U << 20) - 1;
  static constexpr std::uint32_t max_number = (1U << 12) - 1;

  std::uint32_t sender : 20;
  std::uint32_t number : 12; ///< Only a session's first message has 0. Later ones wrap around to 1.
};

/// Thread-safety: any thread, if all messages of one sender go to one actor.
class order_check {
public:
  /// Returns false for a message that is repeated, or was overtaken. Gaps are counted elsewhere.
  bool in_order(message_header header) {
    auto& latest = latest_[header.sender];
    const auto ahead =
        (static_cast<std::uint32_t>(header.number) - latest) & message_header::max_number;
    latest = header.number;
    return header.number == 0 || (ahead != 0 && ahead < message_header::max_number / 2);
  }

private:
  std::vector<std::uint32_t> latest_ = std::vector<std::uint32_t>(message_header::max_sender + 1);
};

/// Thread-safety: any thread.
class observations {
public:
  using counter = std::atomic<std::int64_t>;

  counter unfinished{0};        ///< Operations that were begun and have no reply yet.
  counter start_us{INT64_MAX};  ///< Delays count from here on, after the set-up.
  counter rejected_sessions{0}; ///< Those that still run, although their `track` has failed.
  counter dispatched{0};
  counter promised{0}; ///< The sum of the nodes that replies to `dispatch` have named.
  counter received{0};
  counter misordered{0};
  counter handler_calls{0};
  delay_histogram list_age, request_delay, message_delay, subscriber_delay;
  order_check order;

  /// Counts a rare event, such as an error or a log message.
  void note(const std::string& name) {
    const std::lock_guard guard{mutex_};
    ++notes_[name];
  }
  std::map<std::string, std::int64_t> notes() const {
    const std::lock_guard guard{mutex_};
    return notes_;
  }

private:
  mutable std::mutex mutex_;
  std::map<std::string, std::int64_t> notes_;
};

} // namespace workload
