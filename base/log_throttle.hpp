// Limits how often log messages repeat. Pure. Thread-safety: none.
#pragma once

#include "base/instant.hpp"

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>

namespace rollcall::cluster {

class log_throttle {
public:
  static constexpr std::size_t no_quota = SIZE_MAX;

  /// At most `quota` messages pass in each period. Over `max_subjects`, the oldest is forgotten.
  explicit log_throttle(instant period, std::size_t quota = no_quota,
                        std::size_t max_subjects = 256)
      : period_(period), quota_(quota), max_subjects_(max_subjects) {}

  /// Counts a message against the quota. Returns false if the quota is used up.
  bool allows(instant now) noexcept {
    if (used_ != 0 && now - period_start_ >= period_) used_ = 0;
    if (used_ == 0) period_start_ = now;
    return used_++ < quota_;
  }
  /// Also returns false if the subject's last message was equal, and passed less than a period ago.
  bool news(const std::string& subject, const std::string& message, instant now) {
    const auto i = last_.find(subject);
    const bool is_equal = i != last_.end() && i->second.message == message;
    if ((is_equal && now - i->second.at < period_) || !allows(now)) return false;
    if (i == last_.end() && last_.size() >= max_subjects_)
      last_.erase(std::ranges::min_element(last_, {}, [](auto& x) { return x.second.at; }));
    last_[subject] = {message, now};
    return true;
  }
  template <class Clock, class Duration>
  bool news(const std::string& text, std::chrono::time_point<Clock, Duration> now) {
    return news(text, {}, std::chrono::floor<instant>(now.time_since_epoch()));
  }
  /// Forgets the subjects that begin with the prefix.
  void forget(std::string_view prefix = {}) {
    std::erase_if(last_, [&](const auto& x) { return x.first.starts_with(prefix); });
  }

private:
  struct entry {
    std::string message;
    instant at;
  };

  instant period_, period_start_{0};
  std::size_t quota_, max_subjects_, used_ = 0;
  std::map<std::string, entry> last_;
};

} // namespace rollcall::cluster
