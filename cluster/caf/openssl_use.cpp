#include "cluster/caf/openssl_use.hpp"

#include "cluster/runtime/exit_barrier.hpp"

#include <atomic>
#include <chrono>
#include <cstdlib>
#include <dlfcn.h>
#include <openssl/crypto.h>
#include <openssl/ssl.h>
#include <pthread.h>
#include <thread>
#include <unistd.h>
#include <utility>

namespace rollcall::cluster {

namespace {

constinit exit_barrier openssl_barrier;
constinit std::atomic<bool> openssl_cleanup_has_ended{false};
thread_local int openssl_uses_of_thread = 0;
thread_local bool thread_has_used_openssl = false;
thread_local bool thread_cleans_up_openssl = false;

/// It keeps its OpenSSL state, because the application's exit handlers may still need that.
constinit pthread_t main_thread{};
[[gnu::constructor(101)]] void remember_main_thread() { main_thread = ::pthread_self(); }

[[maybe_unused]] void begin_openssl_cleanup() {
  thread_cleans_up_openssl = true;
  openssl_barrier.close();
  // A handler that is registered during `exit()` runs as soon as the current one has returned.
  static_cast<void>(std::atexit([] { openssl_cleanup_has_ended = true; }));
}

/// The cleanup takes milliseconds. Its end goes unnoticed if the application calls
/// `OPENSSL_cleanup` itself, so the wait is limited.
void wait_for_openssl_cleanup() {
  static const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds{1};
  while (!openssl_cleanup_has_ended && std::chrono::steady_clock::now() < deadline)
    std::this_thread::sleep_for(std::chrono::milliseconds{1});
}

/// OpenSSL frees a thread's state when the thread ends, which must not overlap with its cleanup.
/// This destructor runs earlier. It frees the state itself, or waits until the cleanup has done so.
struct openssl_thread_state {
  pid_t process = ::getpid(); ///< In a forked child, OpenSSL's locks may be held forever.

  ~openssl_thread_state() {
    if (thread_cleans_up_openssl || ::getpid() != process) return;
    if (const openssl_use in_use{})
      OPENSSL_thread_stop();
    else
      wait_for_openssl_cleanup();
  }
};

/// Returns false if OpenSSL has been cleaned up already.
bool watch_openssl_cleanup() {
  if (OPENSSL_init_ssl(OPENSSL_INIT_NO_ATEXIT, nullptr) != 1) return false;
#if OPENSSL_VERSION_MAJOR < 4 // Later versions have no exit handler.
  // OpenSSL cannot forget a handler, so a plugin that contains this code must stay loaded.
  if (Dl_info module{}; ::dladdr(&openssl_barrier, &module) != 0)
    static_cast<void>(::dlopen(module.dli_fname, RTLD_LAZY | RTLD_NOLOAD | RTLD_NODELETE));
  OPENSSL_atexit(begin_openssl_cleanup);
#endif
  return true;
}

bool enter_openssl() {
  if (!openssl_barrier.enter()) return false;
  static const bool is_initialized = watch_openssl_cleanup();
  if (!is_initialized) {
    openssl_barrier.leave();
  } else if (!std::exchange(thread_has_used_openssl, true)
             && ::pthread_equal(::pthread_self(), main_thread) == 0) {
    thread_local const openssl_thread_state state;
  }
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
