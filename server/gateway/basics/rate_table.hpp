// Rate limits of clients, each by its name, whatever connections it uses. Pure.
#pragma once

#include "gateway/basics/token_bucket.hpp"

#include <cstddef>
#include <string>
#include <unordered_map>

namespace rollcall::gateway {

class rate_table {
public:
  explicit rate_table(double rate, std::size_t most = 100'000)
      : rate_(rate), most_(most), others_(rate) {}

  /// Takes one token of `who`. Returns false if there is none. Clients for whom the table has no
  /// room share one bucket.
  bool take(const std::string& who, instant now) {
    auto found = buckets_.find(who);
    if (found == buckets_.end()) {
      if (buckets_.size() >= most_) forget(now);
      if (buckets_.size() >= most_) return others_.take(now);
      found = buckets_.emplace(who, token_bucket{rate_}).first;
    }
    return found->second.take(now);
  }
  std::size_t size() const noexcept { return buckets_.size(); }

private:
  /// A bucket that is full again is the same as a new one.
  void forget(instant now) {
    if (now < next_forget_) return; // it looks at all of them
    next_forget_ = now + std::chrono::seconds{1};
    std::erase_if(buckets_, [&](const auto& x) { return x.second.full(now); });
  }

  double rate_;
  std::size_t most_;
  token_bucket others_;
  std::unordered_map<std::string, token_bucket> buckets_;
  instant next_forget_{};
};

} // namespace rollcall::gateway
