// A supervisor that keeps a node, a tracker and a tracked worker running.
#pragma once

#include <caf/all.hpp>
#include <fmt/format.h>

#include <chrono>
#include <rollcall/rollcall.hpp>
#include <utility>

/// Hides how CAF 0.17 and CAF 1.x differ in monitors and timers.
struct monitoring_actor : caf::event_based_actor {
  using event_based_actor::event_based_actor;
  virtual void on_down(const caf::actor_addr& who, const caf::error& why) = 0;

  template <class Handle>
  Handle monitored(Handle child) {
#if CAF_MAJOR_VERSION >= 1
    monitor(child, [this, who = child.address()](const caf::error& why) { on_down(who, why); });
#else
    set_down_handler([this](const caf::down_msg& down) { on_down(down.source, down.reason); });
    monitor(child);
#endif
    return child;
  }
  /// Sends this actor a `tick_atom` after a pause, so that a lasting failure does not spin.
  void tick_later() {
    constexpr std::chrono::milliseconds pause{50};
    if (std::exchange(tick_is_pending, true)) return;
#if CAF_MAJOR_VERSION >= 1
    mail(caf::tick_atom_v).delay(pause).send(this);
#else
    delayed_send(this, pause, caf::tick_atom_v);
#endif
  }
  bool tick_is_pending = false;
};

inline caf::behavior doubler() {
  return {[](int x) { return 2 * x; }};
}

struct announcer : rollcall::tracker_handler {
  rollcall::init_result init() override { // Runs in each shard, and again after each restart.
    fmt::print("shard {} has started\n", context().shard);
    return rollcall::init_result::ok();
  }
  void handle_diff(const rollcall::diff& changes) override {
    for (const auto& t : changes)
      fmt::print("{}: {} joined, {} left\n", t.topic, t.joins.size(), t.leaves.size());
  }
};

struct supervisor : monitoring_actor {
  supervisor(caf::actor_config& cfg, rollcall::cluster_options cluster)
      : monitoring_actor(cfg), options(std::move(cluster)) {}

  caf::behavior make_behavior() override {
    start_what_is_down();
    return {[this](caf::tick_atom) { start_what_is_down(); }};
  }
  void start_what_is_down() {
    using namespace rollcall;
    tick_is_pending = false;
    if (!node) node = monitored(spawn<node_impl>(options));
    if (!jobs)
      jobs = monitored(spawn<tracker_impl>(make_handler<announcer>(), tracker_options{}, node));
    if (!worker) worker = monitored(spawn(doubler));
    // A new tracker is empty, so the worker is tracked again.
    send_request(this, jobs, track_msg{worker.address(), "workers", options.node_name})
        .then([](const track_reply&) {},
              [this](const caf::error& why) {
                if (code_of(why) != errc::already_tracked) tick_later();
              });
  }
  void on_down(const caf::actor_addr& who, const caf::error& why) override {
    fmt::print("restarting after: {}\n", rollcall::render(why));
    if (node == who) node = nullptr;
    if (jobs == who) jobs = nullptr;
    if (worker == who) worker = nullptr;
    tick_later();
  }
  void on_exit() override {
    send_exit(worker, caf::exit_reason::user_shutdown);
    send_exit(node, caf::exit_reason::user_shutdown); // This also stops the tracker.
  }

  rollcall::cluster_options options;
  rollcall::node_actor node;
  rollcall::tracker_actor jobs;
  caf::actor worker;
};
