// A rate limit: `rate` actions a second, with bursts of the same number.
#pragma once

#include "gateway/basics/instant.hpp"

#include <algorithm>
#include <chrono>

namespace rollcall::gateway {

class token_bucket {
public:
  /// `first_burst` may exceed the rate. The excess is granted only once.
  explicit token_bucket(double rate, double first_burst = 1)
      : rate_(rate), tokens_(std::max(rate, first_burst)) {}

  /// Takes one token. Returns false if there is none.
  bool take(instant now) {
    if (now > last_) {
      const auto most = std::max({tokens_, rate_, 1.0});
      if (last_ != instant{}) tokens_ += rate_ * std::chrono::duration<double>(now - last_).count();
      tokens_ = std::min(tokens_, most);
      last_ = now;
    }
    if (tokens_ < 1.0) return false;
    tokens_ -= 1.0;
    return true;
  }

  /// Also refills it for a time that its clock has left out.
  void add_time(instant::duration time) noexcept {
    if (last_ != instant{}) last_ -= time;
  }

  /// Returns when there is a token. That time is in the past if there is one already.
  instant next() const {
    const std::chrono::duration<double> wait{std::clamp((1.0 - tokens_) / rate_, 0.0, 3600.0)};
    return last_ + std::chrono::ceil<std::chrono::milliseconds>(wait);
  }

  /// Returns true if it has as many tokens as a new one.
  bool full(instant now) const {
    return tokens_ + rate_ * std::chrono::duration<double>(now - last_).count()
           >= std::max(rate_, 1.0);
  }

private:
  double rate_;
  double tokens_;
  instant last_{};
};

} // namespace rollcall::gateway
