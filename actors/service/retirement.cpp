// The results arrive as responses, so the actor needs no handler for them.
#include "actors/service/retirement.hpp"

#include "actors/messages/access.hpp"
#include "actors/service/presence_plan.hpp"
#include "actors/shard/routing/service_calls.hpp"
#include "actors/tracker/shard_call.hpp"

#include <atomic>
#include <memory>
#include <utility>

namespace rollcall::actors {

namespace {

/// The actor's response handlers own it.
class retirement : public std::enable_shared_from_this<retirement> {
public:
  retirement(caf::scheduled_actor& self, tracker lobby, std::function<void()> done)
      : self_(self), tracker_(std::move(lobby)), done_(std::move(done)) {}

  /// A shard that restarts has no open asks any more, so its error counts as a result.
  void await_answers() {
    const auto id = self_.new_request_id(caf::message_priority::normal).response_id();
    self_.add_multiplexed_response_handler(id, {[me = shared_from_this()] { me->sync(); }});
    const auto resume = [id, actor = cluster::held_actor::of(self_.address())] {
      actor->get()->enqueue(compat::make_element(nullptr, id, caf::message{}), nullptr);
    };
    auto* const home = access::state_of(tracker_);
    if (home == nullptr) return resume();
    const auto left = std::make_shared<std::atomic<std::size_t>>(home->size());
    for (std::size_t i = 0; i < home->size(); ++i) {
      const auto result =
          std::make_shared<call_result<void>>([left, resume](const expected<void>& /*result*/) {
            if (--*left == 0) resume();
          });
      send_after_start(*home, i, make_shard_call({}, await_answers_msg{self_.id()}, result));
    }
  }

private:
  void sync() {
    const auto receiver = tracker_.as_actor();
    if (!receiver || !tracker_.running()) return finish();
    const auto id = self_.new_request_id(caf::message_priority::normal);
    const auto me = shared_from_this();
    self_.add_multiplexed_response_handler(id.response_id(),
                                           {[me](const sync_reply& /*reply*/) { me->finish(); },
                                            [me](const caf::error& /*why*/) { me->sync_later(); }});
    caf::actor_cast<caf::abstract_actor*>(receiver)->enqueue(
        compat::make_element(caf::strong_actor_ptr{self_.ctrl()}, id, sync_msg{}), nullptr);
  }

  /// A sync fails if a shard restarts, or if too many are open.
  void sync_later() {
    if (!tracker_.running()) return finish();
    const auto id = self_.new_request_id(caf::message_priority::normal);
    compat::expect_timeout(
        self_, id, presence_plan::first_pause,
        {[me = shared_from_this()](const caf::error& /*timeout*/) { me->sync(); }});
  }

  void finish() const {
    if (done_) done_();
  }

  caf::scheduled_actor& self_;
  const tracker tracker_;
  const std::function<void()> done_;
};

} // namespace

void finish_retirement(caf::scheduled_actor& self, const tracker& lobby,
                       std::function<void()> done) {
  std::make_shared<retirement>(self, lobby, std::move(done))->await_answers();
}

} // namespace rollcall::actors
