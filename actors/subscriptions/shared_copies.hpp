// Accounts for diffs that may be as large as a state: first diffs, or those of a catch-up.
//
// Followers that need such a diff at different moments need different copies. If they are slow to
// read, these copies pile up in their mailboxes. So no copy is made while too many are unread.
//
// Pure: no CAF, no clock. Thread-safety: none.
#pragma once

#include "actors/subscriptions/diff_batch.hpp"

#include <cstddef>
#include <memory>
#include <utility>

namespace rollcall::actors {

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
    if (!unread_) unread_ = std::make_shared<std::size_t>(0);
    *unread_ += latest_bytes_;
    std::shared_ptr<void> receipt{
        unread_.get(), [unread = unread_, bytes = latest_bytes_](void*) { *unread -= bytes; }};
    latest_receipt_ = receipt;
    return receipt;
  }
  std::size_t unread_bytes() const noexcept { return unread_ ? *unread_ : 0; }

private:
  shared_diff latest_;
  std::size_t latest_bytes_ = 0;
  std::weak_ptr<void> latest_receipt_;
  std::shared_ptr<std::size_t> unread_;
};

} // namespace rollcall::actors
