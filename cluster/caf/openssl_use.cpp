#include "cluster/caf/openssl_use.hpp"

#include "runtime/exit_barrier.hpp"

#include <openssl/crypto.h>
#include <openssl/ssl.h>

namespace rollcall::cluster {

namespace {

constinit exit_barrier openssl_barrier;
thread_local int openssl_uses_of_thread = 0;

/// Returns false if OpenSSL has been cleaned up already.
bool watch_openssl_cleanup() {
  if (OPENSSL_init_ssl(OPENSSL_INIT_NO_ATEXIT, nullptr) != 1) return false;
#if OPENSSL_VERSION_MAJOR < 4 // Later versions have no exit handler.
  OPENSSL_atexit([] { openssl_barrier.close(); });
#endif
  return true;
}

bool enter_openssl() {
  if (!openssl_barrier.enter()) return false;
  static const bool is_initialized = watch_openssl_cleanup();
  if (!is_initialized) openssl_barrier.leave();
  return is_initialized;
}

} // namespace

openssl_use::openssl_use() noexcept : is_allowed_(openssl_uses_of_thread != 0 || enter_openssl()) {
  if (is_allowed_) ++openssl_uses_of_thread;
}

openssl_use::~openssl_use() {
  if (is_allowed_ && --openssl_uses_of_thread == 0) openssl_barrier.leave();
}

} // namespace rollcall::cluster
