// Events of the backend that wait until this gateway and the others can take them.
//
// They are published in order, and only as fast as the sockets are written, healthy long-poll
// clients poll, and healthy gateways acknowledge. The caller learns when that has happened, and so
// is slowed down.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/events/broadcaster.hpp"
#include "gateway/load/deferred_step.hpp"

#include <chrono>
#include <cstddef>
#include <deque>
#include <functional>
#include <string>
#include <vector>

namespace rollcall::gateway {

/// The user who has posted a batch. The backend has no key here.
struct batch_sender {
  std::string key{};
  respond on_banned{}; ///< replaces `done` if a ban has overtaken the batch
};

class backend_queue {
public:
  static constexpr const char* full_text =
      "the backend sends events faster than the gateways can deliver them: wait and send them "
      "again, or add gateways";

  backend_queue(context& c, load_control& load, broadcaster& events)
      : context_(c), load_(load), events_(events) {}

  /// Returns the memory that an event takes while it waits.
  static std::size_t memory_of(const backend_event&) noexcept;

  /// Returns true if the caller should reject further events. This counts the rejection.
  bool rejects();
  /// Calls `done` when these events and all earlier ones are published, which may be at once.
  void publish(std::vector<backend_event>, std::function<void()> done, batch_sender = {});
  /// Calls `task` after the events so far, unless it would have to wait for more than a few.
  void after_accepted(std::function<void()> task);
  /// The other gateways may be able to take more.
  void resume();
  /// Publishes everything now, because the gateway stops.
  void flush();
  bool empty() const noexcept { return batches_.empty(); }

private:
  struct batch {
    std::vector<backend_event> events;
    std::size_t published = 0;
    std::function<void()> done;
    instant since{};
    batch_sender sender{};
  };

  /// Publishes as much as is allowed, or with `all` everything. Returns true if the rest waits for
  /// this gateway's own clients.
  bool advance(bool all);
  std::optional<http_reply> ban_rejection(const batch&) const;
  void drop_first_batch(const http_reply& why);

  context& context_;
  load_control& load_;
  broadcaster& events_;
  std::deque<batch> batches_;
  std::size_t bytes_ = 0;
  std::size_t tasks_ = 0;  ///< batches without events
  bool advancing_ = false; ///< `advance` runs, and may be calling a `done`
  deferred_step later_{load_, [this] { return advance(false); }};
};

} // namespace rollcall::gateway
