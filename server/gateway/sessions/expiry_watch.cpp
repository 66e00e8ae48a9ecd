#include "gateway/sessions/expiry_watch.hpp"

namespace rollcall::gateway {

void expiry_watch::schedule_round() {
  if (by_wall_deadline_.empty() || round_.pending()) return;
  round_.set(context_.real_now() + std::chrono::seconds{1}, [this] {
    schedule_round(); // first, in case a session runs out of memory
    while (!by_wall_deadline_.empty())
      if (!by_wall_deadline_.begin()->second->expire_if_due()) break;
  });
}

void expiry_watch::entry::set(std::optional<std::chrono::seconds> since_1970) {
  cancel();
  if (!since_1970) return;
  expiry_ = {since_1970, owner_.now()};
  position_ = owner_.by_wall_deadline_.emplace(*since_1970, this);
  timer_.set(expiry_.steady_deadline(), [this] { expire_if_due(); });
  owner_.schedule_round();
}

void expiry_watch::entry::cancel() noexcept {
  timer_.cancel();
  if (position_) owner_.by_wall_deadline_.erase(*position_);
  position_.reset();
}

bool expiry_watch::entry::expire_if_due() {
  if (!position_ || !expiry_.has_passed(owner_.now())) return false;
  const auto notify = on_expiry_;
  cancel();
  notify();
  return true;
}

} // namespace rollcall::gateway
