#include "gateway/rooms/recent_changes.hpp"

namespace rollcall::gateway {

namespace {

std::size_t count_of(const gatherer::changes& x) { return x.joins.size() + x.leaves.size(); }

} // namespace

void recent_changes::add(const gatherer::changes& x, bool keep, std::size_t most) {
  ++newest_;
  if (!keep) {
    kept_.clear();
    size_ = 0;
    return;
  }
  kept_.push_back(x);
  size_ += count_of(x);
  while (size_ > most) {
    size_ -= count_of(kept_.front());
    kept_.pop_front();
  }
}

std::optional<gatherer::changes> recent_changes::since(number last) const {
  if (newest_ - last > kept_.size()) return std::nullopt;
  gatherer sum;
  for (auto i = kept_.size() - static_cast<std::size_t>(newest_ - last); i < kept_.size(); ++i)
    sum.add(kept_[i]);
  return sum.take();
}

void recent_changes::clear() noexcept {
  kept_.clear();
  size_ = 0;
  ++newest_;
}

} // namespace rollcall::gateway
