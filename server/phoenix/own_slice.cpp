#include "phoenix/own_slice.hpp"

#include <algorithm>
#include <iterator>

namespace rollcall::phoenix {

namespace {

constexpr std::size_t max_former = 32; ///< of one presence; replicas are not that many updates late

} // namespace

void own_slice::put(const std::string& id, term pid, term topic, term key, term meta) {
  std::vector<std::uint64_t> former;
  if (const auto x = by_id_.find(id); x != by_id_.end()) {
    if (auto before = former_.extract(x->second)) former = std::move(before.mapped());
    if (former.size() == max_former) former.erase(former.begin());
    former.push_back(x->second);
  }
  remove(id);
  const auto clock = ++clock_;
  if (!former.empty()) former_[clock] = std::move(former);
  by_id_[id] = clock;
  live_[clock] = {clock, std::move(pid), std::move(topic), std::move(key), std::move(meta)};
}

void own_slice::remove(const std::string& id) {
  const auto x = by_id_.find(id);
  if (x == by_id_.end()) return;
  ++clock_;
  if (x->second <= flushed_) ended_.push_back(x->second);
  live_.erase(x->second);
  former_.erase(x->second);
  by_id_.erase(x);
}

own_part own_slice::take_delta() {
  own_part x;
  x.what = own_part::form::delta;
  x.from = flushed_;
  x.to = clock_;
  x.cloud = std::move(ended_);
  ended_.clear();
  for (auto i = former_.upper_bound(flushed_); i != former_.end(); ++i)
    std::copy_if(i->second.begin(), i->second.end(), std::back_inserter(x.cloud),
                 [&](std::uint64_t clock) { return clock <= flushed_; });
  std::sort(x.cloud.begin(), x.cloud.end());
  x.cloud.erase(std::unique(x.cloud.begin(), x.cloud.end()), x.cloud.end());
  for (auto clock = flushed_ + 1; clock <= clock_; ++clock) x.cloud.push_back(clock);
  for (auto i = live_.upper_bound(flushed_); i != live_.end(); ++i) x.values.push_back(i->second);
  flushed_ = clock_;
  return x;
}

void own_slice::skip_delta() noexcept {
  ended_.clear();
  flushed_ = clock_;
}

own_part own_slice::full() const {
  own_part x;
  x.what = own_part::form::full;
  x.to = clock_;
  for (const auto& [clock, value] : live_) x.values.push_back(value);
  return x;
}

} // namespace rollcall::phoenix
