#include "cluster/runtime/exit_barrier.hpp"

#include <chrono>
#include <thread>
#include <unistd.h>

namespace rollcall::cluster {

namespace {

constinit exit_barrier caf_barrier;

/// This runs after the destructors of the application's static objects, which may still use links,
/// and before those of the shared libraries that rollcall depends on.
[[gnu::destructor(101)]] void close_caf_barrier() { caf_barrier.close(); }

} // namespace

bool exit_barrier::enter() noexcept {
  if (process_ == 0) process_ = ::getpid();
  ++inside_;
  if (!is_closed_) return true;
  leave();
  return false;
}

void exit_barrier::close() noexcept {
  is_closed_ = true;
  if (::getpid() != process_) return; // A forked child has none of our threads.
  // A thread that reads a certificate from a hung file system must not block the exit.
  constexpr std::chrono::seconds timeout{5};
  constexpr std::chrono::milliseconds interval{1};
  for (auto left = timeout / interval; left > 0 && inside_ != 0; --left)
    std::this_thread::sleep_for(interval);
}

caf_use::caf_use() noexcept : is_allowed_(caf_barrier.enter()) {}

caf_use::~caf_use() {
  if (is_allowed_) caf_barrier.leave();
}

} // namespace rollcall::cluster
