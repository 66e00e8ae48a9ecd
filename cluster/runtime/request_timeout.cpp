// Implements `compat::set_request_timeout`. The clock of CAF 0.17 scales, so it keeps its timeouts.
#include "cluster/runtime/caf_actors.hpp"

#if !ROLLCALL_CAF_0
#  include "cluster/runtime/own_threads.hpp"
#  include "cluster/runtime/timer_queue.hpp"

#  include <caf/actor_clock.hpp>

#  include <atomic>
#  include <memory>

namespace rollcall::compat {

namespace {

/// CAF disposes of it when the response arrives.
class pending_timeout final : public caf::ref_counted, public caf::disposable::impl {
public:
  pending_timeout(std::shared_ptr<cluster::timer_queue> timers, cluster::timer_queue::timer_id id)
      : timers_(std::move(timers)), id_(std::move(id)) {}

  void dispose() override {
    if (!is_disposed_.exchange(true)) timers_->cancel_timeout(id_);
  }
  bool disposed() const noexcept override { return is_disposed_; }
  void ref_disposable() const noexcept override { ref(); }
  void deref_disposable() const noexcept override { deref(); }

private:
  std::shared_ptr<cluster::timer_queue> timers_;
  cluster::timer_queue::timer_id id_;
  std::atomic<bool> is_disposed_{false};
};

} // namespace

caf::disposable set_request_timeout(caf::local_actor& self, caf::timespan timeout,
                                    caf::message_id response) {
  const caf::weak_actor_ptr sender{self.ctrl()};
  if (auto timers = cluster::own_threads::of(self.home_system())->timers())
    if (const auto id = timers->add_timeout(timeout, sender, response))
      return caf::disposable{caf::intrusive_ptr<caf::disposable::impl>{
          new pending_timeout{std::move(timers), *id}, /*add_ref=*/false}};
  return self.clock().schedule_message(
      self.clock().now() + timeout, sender,
      make_element(nullptr, response, caf::make_error(caf::sec::request_timeout)));
}

} // namespace rollcall::compat
#endif
