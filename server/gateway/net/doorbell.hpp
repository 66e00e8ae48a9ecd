// Brings calls of other threads into the gateway's thread: answers of the application.
//
// Thread-safety: any thread.
#pragma once

#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>

#include <mutex>
#include <utility>

namespace rollcall::gateway {

/// Shared with the application, which may keep it longer than the gateway lives.
class doorbell {
public:
  explicit doorbell(boost::asio::io_context& io) : io_(&io) {}

  /// Runs `f` in the gateway's thread; never after `close`.
  template <class F>
  void post(F f) {
    std::lock_guard guard(mutex_);
    if (io_ != nullptr) boost::asio::post(*io_, std::move(f));
  }
  void close() {
    std::lock_guard guard(mutex_);
    io_ = nullptr;
  }

private:
  std::mutex mutex_;
  boost::asio::io_context* io_;
};

} // namespace rollcall::gateway
