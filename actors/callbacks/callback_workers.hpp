// Keeps the actors of a tracker's callback subscriptions alive, and ends them with the tracker.
//
// Thread-safety: any thread.
#pragma once

#include "actors/callbacks/callback_set.hpp"
#include "actors/callbacks/callbacks.hpp"

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>

namespace rollcall::actors {

struct callback_worker {
  caf::actor actor; ///< null if the process can start no thread
  std::shared_ptr<callback_queue> queue;
};

class callback_workers : public std::enable_shared_from_this<callback_workers> {
public:
  callback_workers(std::string node, std::string tracker)
      : node_(std::move(node)), tracker_(std::move(tracker)) {}

  /// The actor is a normal subscriber. It passes its messages to the queue, and responds (which
  /// returns the credit) when the callback has run. It exits when the queue is closed.
  callback_worker spawn(caf::actor_system&, subscription_callbacks, event_callback);
  void remove(std::uint64_t id);
  /// Logs that a worker has exited although its subscription was open.
  void log_failure(const std::string& reason) const;
  /// No worker starts after this. With `is_failure`, each runs the callbacks for the messages that
  /// it has, and otherwise no callback begins.
  void end(bool is_failure);
  const callback_set& queues() const noexcept { return queues_; }

private:
  /// Returns false if the tracker has ended.
  bool add(std::uint64_t id, const callback_worker&);
  static void finish(const caf::actor&);

  const std::string node_;
  const std::string tracker_;
  mutable std::mutex mutex_;
  bool has_ended_ = false;
  std::map<std::uint64_t, caf::actor> workers_;
  callback_set queues_;
};

} // namespace rollcall::actors
