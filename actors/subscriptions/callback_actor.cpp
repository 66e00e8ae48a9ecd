// The actor that receives the messages of a subscription with callbacks.
#include "actors/messages/call.hpp"
#include "actors/messages/early_caller.hpp"
#include "actors/callbacks/notices.hpp"
#include "actors/callbacks/callback_workers.hpp"
#include "actors/subscriptions/diff_callback.hpp"
#include "actors/subscriptions/observers.hpp"
#include "actors/subscriptions/subscription_ids.hpp"
#include "cluster/runtime/end_reason.hpp"
#include "cluster/runtime/own_threads.hpp"

namespace rollcall::actors {

namespace {

/// The payload of a queue.
struct callbacks {
  subscription_callbacks subscription;
  event_callback event;
  std::string node;
  std::string tracker;
};

class callback_actor : public cluster::on_own_threads<caf::event_based_actor>,
                       public early_caller,
                       public diff_callback {
public:
  callback_actor(caf::actor_config& cfg, std::weak_ptr<callback_workers> home, std::uint64_t key,
                 std::shared_ptr<callback_queue> queue, const callbacks& what)
      : on_own_threads(cfg),
        early_caller{!what.subscription.state}, // The diffs add the presences of the peers.
        diff_callback{!what.subscription.state},
        home_(std::move(home)),
        key_(key),
        queue_(std::move(queue)),
        what_(&what) {}

  const char* name() const override { return "rollcall.callbacks"; }

  caf::behavior make_behavior() override {
    return {
        [this](const state_msg& x) {
          return run([what = what_, x] {
            if (what->subscription.state) what->subscription.state(x.shard, x.presences);
          });
        },
        [this](const diff_msg& x) {
          return run([what = what_, x] {
            // The changes that it has missed may have cancelled out.
            if (what->subscription.diff && !x.changes->empty())
              what->subscription.diff(x.shard, *x.changes);
          });
        },
        [this](const event_msg& x) {
          if (!has_room_for_event(queue_->waiting(), what_->node, what_->tracker)) return;
          queue_->push([what = what_, x] {
            if (what->event)
              call_or_log(what->node, what->tracker, "an observer", [&] { what->event(x.event); });
          });
        },
        [](const call_msg& x) { x.run(); },
    };
  }

  void finish() {
    queue_->push([queue = std::weak_ptr{queue_}] {
      if (const auto x = queue.lock()) x->close();
    });
  }

  void on_exit() override {
    const auto home = home_.lock();
    if (home && queue_->is_open()) home->log_failure(cluster::end_reason(fail_state()));
    queue_->close();
    if (home) home->remove(key_);
  }

private:
  /// The queue keeps its payload while functions run, and `what_` is part of the payload.
  /// The callback's thread responds, unless the subscription ends first.
  caf::delegated<void> run(std::function<void()> f) {
    auto& request = *current_mailbox_element();
    const caf::weak_actor_ptr shard{request.mid.is_request() ? request.sender.get() : nullptr};
    queue_->push([f = std::move(f), what = what_, shard, response = request.mid.response_id()] {
      call_or_log(what->node, what->tracker, "the callback of a subscription", f);
      if (const auto to = shard.lock())
        to->get()->enqueue(compat::make_element(nullptr, response, caf::message{}), nullptr);
    });
    request.mid.mark_as_answered();
    return {};
  }

  std::weak_ptr<callback_workers> home_;
  std::uint64_t key_;
  std::shared_ptr<callback_queue> queue_;
  const callbacks* what_;
};

} // namespace

callback_worker callback_workers::spawn(caf::actor_system& system, subscription_callbacks x,
                                        event_callback on_event) {
  auto what = std::make_shared<callbacks>();
  what->subscription = std::move(x);
  what->event = std::move(on_event);
  what->node = node_;
  what->tracker = tracker_;
  callback_worker result;
  result.queue = callback_queue::make(what);
  if (!result.queue) return result;
  const auto key = next_subscription_key();
  const compat::caller_thread mine;
  result.actor = system.spawn<callback_actor>(weak_from_this(), key, result.queue, *what);
  what.reset(); // now only the queue owns it
  result.queue->on_close(
      [actor = caf::weak_actor_ptr{actor_cast<caf::strong_actor_ptr>(result.actor).get()}] {
        if (const auto strong = actor.lock())
          caf::anon_send_exit(caf::actor_cast<caf::actor>(strong), caf::exit_reason::user_shutdown);
      });
  if (!add(key, result)) result.queue->close(); // the tracker has ended meanwhile
  return result;
}

void callback_workers::log_failure(const std::string& reason) const {
  notify({notice_level::error, "callback_failed", errc::none, node_, tracker_,
          "a subscription has ended, because its actor has exited (" + reason
              + "): subscribe again"});
}

void callback_workers::finish(const caf::actor& x) {
  run_in<callback_actor>(x, [](callback_actor& self) { self.finish(); });
}

} // namespace rollcall::actors
