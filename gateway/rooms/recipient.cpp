#include "gateway/rooms/recipient.hpp"

namespace rollcall::gateway {

bool recipient::behind(bool for_a_state) const noexcept {
  if (to_ == nullptr) return true;
  const auto x = to_->waiting();
  if (x.all == 0) return false;
  const auto limit = context_.options.max_waiting_bytes;
  return x.all - x.states >= slow_.allowance() || (for_a_state && x.all >= limit);
}

void recipient::send(const outgoing& x) {
  if (to_ == nullptr) return;
  const auto pass_on = [this](const outgoing& frame) {
    ++context_.count.messages_out;
    context_.count.bytes_out += frame.size();
    to_->send(frame);
  };
  form() == serializer::v1 ? pass_on(version_1_.of(x)) : pass_on(x);
}

} // namespace rollcall::gateway
