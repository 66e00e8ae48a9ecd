// What a `shard_driver` needs of the shard's actor, or of a simulation.
#pragma once

#include "cluster/gossip/inbox.hpp"

namespace rollcall::cluster {

/// A step of the state machine that is still to be published.
struct unpublished_step {
  cluster::actions actions;
  const meta* known = nullptr; ///< The operation's meta, which a diff shares instead of copying.
};

/// A message of a driver to itself, or to another shard of its tracker.
struct wake_up {
  enum class kind : std::uint8_t { proceed, flush, receive, push };

  kind what = kind::receive;
  std::optional<instant> at{}; ///< Without a time, it follows the messages that wait now.
};

class shard_host {
public:
  virtual ~shard_host() = default;

  // -- input

  virtual instant now() = 0;
  /// Returns how far `now` is behind the steady clock, because this process was frozen.
  virtual instant frozen_time() { return instant{0}; }
  /// Returns how long a drain that has ended during a freeze may last after it.
  virtual instant grace_after_freeze() { return instant{0}; }
  virtual std::uint64_t wall_us() = 0;
  virtual std::list<arrival> take_arrivals() = 0;
  /// These return how many actors the shard has, and how many of them get a topic's messages.
  virtual std::size_t local_actors() { return 0; }
  virtual std::size_t local_receivers(std::string_view /*topic*/) { return 0; }

  // -- output

  /// Passes published steps to the handler and the subscribers.
  virtual void report(std::span<const unpublished_step>) = 0;
  /// Sends the frames, events and replies of a reported step.
  virtual void carry_out(actions&) = 0;
  virtual void deliver(const dispatch_order::released&) = 0;
  /// Must pass the wake-up to `shard_driver::on` of that shard, after this call has returned.
  virtual void wake(std::uint32_t shard, wake_up) = 0;

  // -- notifications, in their order

  /// The inbox takes this frame next.
  virtual void before_frame(const frame_in&) {}
  virtual void before_step(const event&) {}
  /// The step was taken at that time, and is not published yet.
  virtual void after_step(const event&, const actions&, instant) {}
  /// Follows each commit of the inbox. It is the time for `shard_driver::note_backlog`.
  virtual void on_input_reported() {}
  virtual void on_inbox_served() {}
};

} // namespace rollcall::cluster
