#include "cluster/caf/openssl_use.hpp"

#include <atomic>
#include <chrono>
#include <openssl/crypto.h>
#include <openssl/ssl.h>
#include <thread>
#include <unistd.h>

namespace rollcall::cluster {

namespace {

// These have no destructors, since they are used while the process exits.
std::atomic<int> threads_in_openssl{0};
std::atomic<bool> openssl_is_closed{false};
thread_local int openssl_uses_of_thread = 0;

/// Returns false if OpenSSL has been cleaned up already.
bool watch_openssl_cleanup() {
  if (OPENSSL_init_ssl(OPENSSL_INIT_NO_ATEXIT, nullptr) != 1) return false;
#if OPENSSL_VERSION_MAJOR < 4 // Later versions have no exit handler.
  static const pid_t process = ::getpid();
  OPENSSL_atexit([] {
    openssl_is_closed = true;
    if (::getpid() != process) return; // A forked child has none of our threads.
    // A thread that reads a certificate from a hung file system must not block the exit.
    constexpr std::chrono::seconds timeout{5};
    constexpr std::chrono::milliseconds interval{1};
    for (auto left = timeout / interval; left > 0 && threads_in_openssl != 0; --left)
      std::this_thread::sleep_for(interval);
  });
#endif
  return true;
}

bool enter_openssl() {
  ++threads_in_openssl;
  static const bool is_initialized = watch_openssl_cleanup();
  if (is_initialized && !openssl_is_closed) return true;
  --threads_in_openssl;
  return false;
}

} // namespace

openssl_use::openssl_use() noexcept : is_allowed_(openssl_uses_of_thread != 0 || enter_openssl()) {
  if (is_allowed_) ++openssl_uses_of_thread;
}

openssl_use::~openssl_use() {
  if (is_allowed_ && --openssl_uses_of_thread == 0) --threads_in_openssl;
}

} // namespace rollcall::cluster
