#include "gateway/shell/exit_guard.hpp"

#include <cstdlib>
#include <map>
#include <mutex>
#include <openssl/ssl.h>
#include <unistd.h>
#include <utility>

namespace rollcall::gateway {

namespace {

struct exit_registry {
  const pid_t process = ::getpid(); // a forked child has none of the threads
  std::mutex mutex;
  std::map<const exit_guard*, std::function<void()>> halts;

  static exit_registry& instance() {
    static auto* const all = [] { // never destroyed: guards may outlive static objects
      // Exit handlers run in reverse order, so OpenSSL's must be registered first.
      OPENSSL_init_ssl(0, nullptr);
      auto* x = new exit_registry;
      static_cast<void>(std::atexit([] { instance().halt_all(); }));
      return x;
    }();
    return *all;
  }

  void halt_all() {
    if (::getpid() != process) return;
    const std::lock_guard guard(mutex);
    for (const auto& [owner, halt] : halts) halt();
  }
};

} // namespace

exit_guard::exit_guard(std::function<void()> halt) {
  auto& all = exit_registry::instance();
  const std::lock_guard guard(all.mutex);
  all.halts.emplace(this, std::move(halt));
}

exit_guard::~exit_guard() {
  auto& all = exit_registry::instance();
  const std::lock_guard guard(all.mutex);
  all.halts.erase(this);
}

} // namespace rollcall::gateway
