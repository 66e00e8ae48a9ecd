// The results arrive as responses, so the actor needs no handler for them.
#include "actors/service/retirement.hpp"

#include "actors/messages/access.hpp"
#include "actors/service/presence_plan.hpp"
#include "actors/shard/routing/service_calls.hpp"
#include "actors/tracker/shard_call.hpp"

#include <atomic>
#include <memory>
#include <utility>
#include <vector>

namespace rollcall::actors {

namespace {

/// The actor's response handlers own it.
class retirement : public std::enable_shared_from_this<retirement> {
public:
  retirement(caf::scheduled_actor& self, tracker lobby, std::function<void()> done)
      : self_(self), tracker_(std::move(lobby)), done_(std::move(done)) {}

  /// A shard that restarts has no open asks any more, but its replies may still wait for a link.
  void await_answers() {
    const auto id = self_.new_request_id(caf::message_priority::normal).response_id();
    auto* const home = access::state_of(tracker_);
    const auto shards =
        home != nullptr ? home->askers().of(self_.id()) : std::vector<std::size_t>{};
    const auto all = std::make_shared<progress>(shards.size());
    self_.add_multiplexed_response_handler(id, {[me = shared_from_this(), all] {
                                             all->has_restarted
                                                 ? me->retry(&retirement::await_answers)
                                                 : me->sync();
                                           }});
    const auto resume = [id, actor = cluster::held_actor::of(self_.address())] {
      actor->get()->enqueue(compat::make_element(nullptr, id, caf::message{}), nullptr);
    };
    if (shards.empty()) return resume();
    const auto count = [all, resume](const expected<void>& result) {
      const auto code = result ? errc::none : code_of(result.error());
      if (code == errc::shutting_down || code == errc::timed_out) all->has_restarted = true;
      if (--all->left == 0) resume();
    };
    for (const auto shard : shards)
      send_after_start(*home, shard,
                       make_shard_call({}, await_answers_msg{self_.id()},
                                       std::make_shared<call_result<void>>(count)));
  }

private:
  struct progress {
    std::atomic<std::size_t> left;
    std::atomic<bool> has_restarted = false;
  };

  void sync() {
    const auto receiver = tracker_.as_actor();
    if (!receiver || !tracker_.running()) return finish();
    if (!access::state_of(tracker_)->node()) return finish(); // It has no peer to tell.
    const auto id = self_.new_request_id(caf::message_priority::normal);
    const auto me = shared_from_this();
    // A sync fails if a shard restarts, or if too many are open.
    self_.add_multiplexed_response_handler(
        id.response_id(), {[me](const sync_reply& /*reply*/) { me->finish(); },
                           [me](const caf::error& /*why*/) { me->retry(&retirement::sync); }});
    caf::actor_cast<caf::abstract_actor*>(receiver)->enqueue(
        compat::make_element(caf::strong_actor_ptr{self_.ctrl()}, id, sync_msg{}), nullptr);
  }

  /// A timer does not keep its actor alive, and the program may have no handle of it.
  void retry(void (retirement::*step)()) {
    if (!tracker_.running()) return finish();
    const auto id = self_.new_request_id(caf::message_priority::normal);
    compat::expect_timeout(
        self_, id, presence_plan::first_pause,
        {[me = shared_from_this(), step, alive = caf::strong_actor_ptr{self_.ctrl()}](
             const caf::error& /*timeout*/) { (*me.*step)(); }});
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
