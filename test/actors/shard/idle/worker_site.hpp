// A tracker in an actor system with a chosen scheduler, for the tests of loans.
#pragma once

#include "cluster/runtime/wake_batch.hpp"
#include "test/actors/shard/idle/witness.hpp"

namespace idle_tests {

/// Blocks threads until it is opened. It opens at the end of its scope, also if a test has failed.
class gate {
public:
  gate() = default;
  gate(const gate&) = delete;
  gate& operator=(const gate&) = delete;
  ~gate() { open(); }

  void open() { *is_open_ = true; }
  /// The result may outlive the gate.
  std::function<void()> waiter() const {
    return [is_open = is_open_] {
      while (!*is_open) std::this_thread::sleep_for(1ms);
    };
  }

private:
  std::shared_ptr<std::atomic<bool>> is_open_ = std::make_shared<std::atomic<bool>>(false);
};

struct worker_site {
  using job = std::function<void(witness<>*)>;

  worker_site(int workers, bool steals) : system{configured(settings, workers, steals)} {}

  static config& configured(config& settings, int workers, bool steals) {
    compat::set_config(settings, compat::config_key("scheduler.max-threads"), workers);
#if ROLLCALL_CAF_0
    settings.set("scheduler.policy", steals ? caf::atom("stealing") : caf::atom("sharing"));
#else
    if (!steals) settings.set("caf.scheduler.policy", "sharing");
#endif
    return settings;
  }

  tracker start(const script& handler = {}, tracker_options options = undisturbed(),
                const cluster_node& node = {}) {
    guard = scoped_tracker{
        start_tracker(system, scripted_handler(handler), std::move(options), node).value()};
    return guard->with_timeout(millis{patience});
  }

  /// Runs the job in a worker that has run the receiver of a shard's reply, and so can borrow.
  void in_worker(const job& work) {
    system.spawn([this, work](witness<>* self) {
      self->on_response = [] {};
      await_reply(self, work);
    });
  }
  void await_reply(witness<>* self, const job& work) {
    if (cluster::wake_batch::is_worker()) return work(self);
    send_request(self, *guard, topics_msg{}, patience).then([=, this](const topics_reply& /*all*/) {
      await_reply(self, work);
    });
  }

  /// Keeps one worker busy until the gate opens.
  void occupy_worker(const gate& until) {
    std::promise<void> has_begun;
    system.spawn([&has_begun, wait = until.waiter()](caf::event_based_actor* /*self*/) {
      has_begun.set_value();
      wait();
    });
    has_begun.get_future().wait();
  }

  static void track(caf::event_based_actor* self, const tracker& to, std::string topic,
                    std::string key) {
    send_request(self, to, track_msg{self->address(), std::move(topic), std::move(key)}, patience)
        .then([](const track_reply& /*reply*/) {}, [](const caf::error& /*stopped*/) {});
  }

  config settings;
  caf::actor_system system;
  scoped_tracker guard;
};

} // namespace idle_tests
