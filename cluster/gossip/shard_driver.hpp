// Owns the state machine of a shard, its inbox and their wake-ups. The shard's actor and the
// simulations are its hosts: they supply time and input, and carry out the actions.
//
// Pure: no actor, no clock. Thread-safety: none.
#pragma once

#include "cluster/gossip/inbox.hpp"
#include "cluster/gossip/timer_table.hpp"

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

class shard_driver {
public:
  struct host {
    std::function<instant()> now;
    std::function<std::uint64_t()> wall_us;
    std::function<std::list<arrival>()> take_arrivals;
    /// Must call `shard_driver::step`. The host can thus observe each step.
    std::function<actions(const event&)> step;
    /// Passes published steps to the handler and the subscribers.
    std::function<void(std::span<const unpublished_step>)> report;
    /// Sends the frames, events and replies of a reported step.
    std::function<void(actions&)> carry_out;
    std::function<void(const dispatch_order::released&)> deliver;
    /// Must pass the wake-up to `on` of that shard, after this call has returned.
    std::function<void(std::uint32_t shard, wake_up)> wake;
    /// Follows each commit of the inbox. It is the time for `note_backlog`.
    std::function<void()> on_input_reported = [] {};
    std::function<void()> on_inbox_served = [] {};
  };

  shard_driver(std::uint32_t number, const tracker_options& options,
               const dispatch_order::progress_lookup& progress)
      : number_(number),
        progress_(progress(number)),
        inbox_({number, options.pool_size, progress}, options) {}

  /// Replaces the state machine. The inbox keeps its contents.
  void set_machine(gossip);
  void drop_machine() noexcept { machine_.reset(); }
  bool has_machine() const noexcept { return machine_ != nullptr; }
  /// Requires a state machine, and that the wake-ups of the previous host no longer arrive.
  void start(host);
  /// Makes `run`, `on` and `receive_all` do nothing until the next `start`.
  void stop() noexcept { is_running_ = false; }
  /// Takes all input, sends the changes that wait for the next flush, and stops.
  void shut_down(bool bye);

  /// The caller must commit the step. Tracks may share one commit.
  actions step(const event&, instant now);
  void commit(actions&&, const meta* known = nullptr);
  void commit(std::span<unpublished_step>);
  /// Takes a step through the host, and commits it.
  void run(const event&);
  /// Frees a bounded amount of what readers have released.
  void free_memory() { machine_->publish(); }

  /// The host also calls it with `receive` when it has new arrivals.
  void on(wake_up);
  /// Call it every `broadcast_period`.
  void heartbeat();
  /// Serves the inbox without waiting for the end of its window.
  void receive_all();
  /// Returns the stamp of a message to these nodes, and has the changes sent that it names.
  std::string stamp_for(std::span<const std::string> nodes);
  void note_backlog(std::size_t diffs, instant wait, instant now) noexcept {
    inbox_.note_backlog(diffs, wait, now);
  }

  const gossip& machine() const noexcept { return *machine_; }
  const inbox& input() const noexcept { return inbox_; }
  bool will_proceed() const noexcept { return will_proceed_; }
  /// Returns true if an exception has interrupted the state machine.
  bool is_broken() const noexcept { return is_mid_step_; }

private:
  void receive();
  void publish(std::span<unpublished_step>);
  void schedule(const actions&);

  std::uint32_t number_;
  shard_progress& progress_;
  inbox inbox_;
  std::unique_ptr<gossip> machine_;
  host host_;
  timer_table<wake_up::kind> timers_;
  bool is_running_ = false;
  bool is_mid_step_ = false;
  bool will_proceed_ = false;
};

} // namespace rollcall::cluster
