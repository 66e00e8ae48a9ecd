// Turns the steps of a shard into diffs and events. It owns the user's handler, which gets each
// diff before the subscribers. An exception of the handler becomes an event.
//
// Thread-safety: none.
#pragma once

#include "actors/shard/handler_host.hpp"
#include "actors/shard/shard_subscribers.hpp"
#include "cluster/gossip/diff_builder.hpp"
#include "cluster/gossip/shard_host.hpp"

#include <span>

namespace rollcall::actors {

class shard_reporter {
public:
  shard_reporter(const std::shared_ptr<tracker_state>& home, std::uint32_t number,
                 shard_subscribers& subscribers)
      : tracker_(*home), number_(number), subscribers_(subscribers), handler_(home) {}

  /// Makes the handler, and calls its `init`.
  init_result start_handler(caf::actor_addr self) {
    return handler_.start(number_, std::move(self));
  }
  void ask_first_and_last() { report_failure(handler_.ask_first_and_last()); }
  void run_continuation(const std::function<void()>& next) { report_failure(handler_.run(next)); }
  /// The exception of an updater concerns only its caller, so it is returned.
  handler_host::failure run_updater(const std::function<void()>& next) {
    return handler_.run(next);
  }
  void handle_info(const info&);
  void stop_handler() noexcept { handler_.end(); }

  /// Calls `handle_diff`, then feeds the subscribers. A diff is built only if somebody wants it.
  void report(const crdt::store&, std::span<const cluster::unpublished_step>);
  /// Gives a new handler all presences, with one diff for each node in each batch.
  void report_state(const crdt::presence_table&);
  /// Tells the observers and the handler, after all earlier diffs.
  void emit(const cluster::replica_event&);

  std::uint64_t handler_failures() const noexcept { return handler_failures_; }

private:
  void report_failure(const handler_host::failure&);

  tracker_state& tracker_;
  std::uint32_t number_;
  shard_subscribers& subscribers_;
  diff_builder diffs_;
  handler_host handler_;
  std::uint64_t handler_failures_ = 0;
};

} // namespace rollcall::actors
