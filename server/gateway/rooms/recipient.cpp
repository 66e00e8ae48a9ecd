#include "gateway/rooms/recipient.hpp"

namespace rollcall::gateway {

bool recipient::takes_event() const noexcept {
  if (to_ == nullptr) return false;
  const auto x = to_->waiting();
  return x.all == 0 || x.all - x.states < slow_.allowance();
}

bool recipient::takes_diff() const noexcept {
  if (to_ == nullptr) return false;
  const auto x = to_->waiting();
  return x.all == 0 || (!x.line_is_full && x.diffs_and_replies() < slow_.allowance());
}

bool recipient::takes_state() const noexcept {
  return to_ != nullptr && to_->waiting().states < context_.options.max_waiting_bytes;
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
