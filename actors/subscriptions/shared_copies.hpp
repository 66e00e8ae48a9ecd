// Accounts for diffs that may be as large as a state: first diffs, or those of a catch-up.
//
// Followers that need such a diff at different moments need different copies. If they are slow to
// read, these copies pile up in their mailboxes. So no copy is made while too many are unread.
//
// Pure: no CAF, no clock. Thread-safety: none.
#pragma once

#include "actors/messages/message_size.hpp"

#include <cstddef>
#include <memory>
#include <utility>

namespace rollcall::actors {

class unread_account {
public:
  /// The bytes count for as long as somebody holds the result, which may outlive the account.
  std::shared_ptr<void> add(std::size_t count) {
    if (!sum_) sum_ = std::make_shared<std::size_t>(0);
    *sum_ += count;
    return {sum_.get(), [sum = sum_, count](void*) { *sum -= count; }};
  }
  std::size_t bytes() const noexcept { return sum_ ? *sum_ : 0; }

private:
  std::shared_ptr<std::size_t> sum_;
};

class shared_copies {
public:
  /// The last copy, until `forget_latest`.
  const shared_diff& latest() const noexcept { return latest_; }
  void forget_latest() noexcept { latest_ = nullptr; }

  /// Makes it the latest copy. It counts as unread for as long as somebody holds the result.
  std::shared_ptr<void> hand_out(const shared_diff& copy) {
    if (std::exchange(latest_, copy) != copy) {
      latest_bytes_ = memory_of(*copy);
    } else if (auto shared = latest_receipt_.lock()) {
      return shared;
    }
    auto receipt = unread_.add(latest_bytes_);
    latest_receipt_ = receipt;
    return receipt;
  }
  std::size_t unread_bytes() const noexcept { return unread_.bytes(); }

private:
  shared_diff latest_;
  std::size_t latest_bytes_ = 0;
  std::weak_ptr<void> latest_receipt_;
  unread_account unread_;
};

} // namespace rollcall::actors
