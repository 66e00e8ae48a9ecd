// Halts a gateway's threads when the process calls `exit()` without having stopped the gateway.
// Otherwise they would go on using OpenSSL while its own exit handler frees its state.
//
// Thread-safety: any thread.
#pragma once

#include <functional>

namespace rollcall::gateway {

class exit_guard {
public:
  /// `halt` runs in the thread that calls `exit()`, unless the guard was destroyed before.
  explicit exit_guard(std::function<void()> halt);
  ~exit_guard();
  exit_guard(const exit_guard&) = delete;
  exit_guard& operator=(const exit_guard&) = delete;
};

} // namespace rollcall::gateway
