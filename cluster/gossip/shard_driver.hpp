// Owns the state machine of a shard, its inbox and their wake-ups. The shard's actor and the
// simulations are its hosts: they supply time and input, and carry out the actions.
//
// Pure: no actor, no clock. Thread-safety: none.
#pragma once

#include "cluster/gossip/arrival_pacer.hpp"
#include "cluster/gossip/shard_host.hpp"
#include "cluster/gossip/timer_table.hpp"

namespace rollcall::cluster {

class shard_driver final : private inbox::driver {
public:
  shard_driver(std::uint32_t number, const tracker_options& options,
               const dispatch_order::progress_lookup& progress)
      : number_(number),
        progress_(progress(number)),
        inbox_({number, options.pool_size, progress}, options) {}

  /// Replaces the state machine. The inbox keeps its contents.
  void set_machine(gossip);
  void drop_machine() noexcept { machine_.reset(); }
  bool has_machine() const noexcept { return machine_ != nullptr; }
  /// Requires a state machine, and that the wake-ups of the previous host no longer arrive. The
  /// host must exist whenever the driver takes a step or sends a wake-up.
  void start(shard_host&);
  /// Makes `run`, `on` and `receive_all` do nothing until the next `start`.
  void stop() noexcept { is_running_ = false; }
  /// Takes all input, sends the changes that wait for the next flush, and stops.
  void shut_down(bool bye);

  /// The caller must commit the step. Tracks may share one commit.
  actions step(const event&);
  void commit(actions&&, const meta* known = nullptr);
  void commit(std::span<unpublished_step>);
  /// Takes a step, and commits it.
  void run(const event&);
  /// Frees a bounded amount of what readers have released.
  void free_memory() { machine_->publish(); }

  /// The host also calls it with `receive` when it has new arrivals.
  void on(wake_up);
  /// Call it every `broadcast_period`.
  void heartbeat();
  /// Takes all input, without pacing it or waiting for the end of the inbox's window.
  void receive_all();
  /// Returns the stamp of a message to these nodes, and has the changes sent that it names.
  std::string stamp_for(std::span<const std::string> nodes);
  void note_backlog(std::size_t diffs, instant wait, instant now) noexcept {
    inbox_.note_backlog(diffs, wait, now);
  }

  const gossip& machine() const noexcept { return *machine_; }
  const inbox& input() const noexcept { return inbox_; }
  /// Returns the time of the oldest arrival that the inbox does not have yet, or the maximum.
  instant paced_since() const noexcept { return pacer_.waits_since(); }
  bool will_proceed() const noexcept { return will_proceed_; }
  /// Returns true if an exception has interrupted the state machine.
  bool is_broken() const noexcept { return is_mid_step_; }

private:
  instant now() override { return host_->now(); }
  actions step_input(event) override;
  void commit_input(actions) override;
  void deliver(const dispatch_order::released& messages) override { host_->deliver(messages); }

  void receive();
  void serve(std::list<arrival>);
  void publish(std::span<unpublished_step>);
  void schedule(const actions&);

  std::uint32_t number_;
  shard_progress& progress_;
  arrival_pacer pacer_;
  inbox inbox_;
  std::unique_ptr<gossip> machine_;
  shard_host* host_ = nullptr;
  timer_table<wake_up::kind> timers_;
  bool is_running_ = false;
  bool is_mid_step_ = false;
  bool will_proceed_ = false;
};

} // namespace rollcall::cluster
