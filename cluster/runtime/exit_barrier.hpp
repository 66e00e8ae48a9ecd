// Keeps our threads away from another library's global state while `exit()` destroys it.
//
// Thread-safety: any thread.
#pragma once

#include <atomic>
#include <sys/types.h>

namespace rollcall::cluster {

/// It has no destructor, since it is used while the process exits.
class exit_barrier {
public:
  /// Returns false after `close`. Otherwise the caller must call `leave`.
  bool enter() noexcept;
  void leave() noexcept { --inside_; }
  /// Waits for the threads that are inside, for at most five seconds.
  void close() noexcept;

private:
  std::atomic<int> inside_{0};
  std::atomic<bool> is_closed_{false};
  std::atomic<pid_t> process_{0};
};

/// Must exist while CAF reads a handshake or deserializes a message, which uses its global tables.
/// It protects a CAF that is a shared library.
class caf_use {
public:
  caf_use() noexcept;
  ~caf_use();
  caf_use(const caf_use&) = delete;
  caf_use& operator=(const caf_use&) = delete;

  /// False if those tables are about to be destroyed.
  explicit operator bool() const noexcept { return is_allowed_; }

private:
  bool is_allowed_;
};

} // namespace rollcall::cluster
