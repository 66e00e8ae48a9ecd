// Carries out a `presence_plan` inside the user's actor. Replies and timers arrive as responses, so
// the actor needs no handler for them, and a typed one needs no signature.
#include "actors/basics/access.hpp"
#include "actors/basics/repeatable_request.hpp"
#include "actors/service/presence_plan.hpp"
#include "actors/service/tracker_exit.hpp"
#include "actors/shard/clock.hpp"
#include "base/presence_rules.hpp"

#include <utility>

namespace rollcall {

class own_presence::impl : public std::enable_shared_from_this<impl> {
public:
  using plan = actors::presence_plan;

  impl(caf::scheduled_actor* self, const detail::any_tracker& lobby,
       std::function<void(const caf::error&)> on_error)
      : self_(self),
        who_(self->address()),
        tracker_(lobby.value),
        dependents_(actors::add_dependent(lobby, who_)),
        on_error_(std::move(on_error)) {}

  ~impl() { // NOLINT(bugprone-exception-escape): only std::bad_alloc
    if (!dependents_) return;
    plan_.empty() ? dependents_->remove(who_.id()) : dependents_->remove_at_exit(who_);
  }
  impl(const impl&) = delete;
  impl& operator=(const impl&) = delete;

  void set(plan::listing wanted) {
    ++calls_;
    // A meta that the shard would reject must not replace one that waits. The plan must see each
    // claim, because a later `set` inherits it.
    if (tracker_.running() && !wanted.is_claim)
      if (const auto code = check_meta(tracker_.options().limits, wanted.data); code != errc::none)
        return reject_later(make_error(code, wanted.data.why_text()));
    carry_out(plan_.set(std::move(wanted)));
  }
  void untrack() {
    ++calls_;
    carry_out(plan_.untrack());
  }

private:
  /// Requires a tracker that runs.
  static plan::outcome outcome_of(const caf::error& why) {
    if (!why) return plan::outcome::done;
    switch (code_of(why)) {
    case errc::already_tracked:
      return plan::outcome::already_listed;
    case errc::nopresence:
      return plan::outcome::not_listed;
    case errc::not_delivered: // See repeatable_request.hpp. The others come from a shard's crash.
    case errc::shutting_down:
    case errc::timed_out:
    case errc::none:
      return plan::outcome::try_again;
    default:
      return plan::outcome::rejected;
    }
  }

  void carry_out(plan::actions todo) {
    for (auto& [number, what, where] : todo.requests) {
      auto& [topic, key, data, is_claim] = where;
      if (what == plan::operation::leave)
        send(number, untrack_msg{who_, std::move(topic), std::move(key)});
      else if (what == plan::operation::update)
        send(number, update_msg{who_, std::move(topic), std::move(key), data});
      else if (is_claim)
        send(number, claim_since_msg{who_, std::move(topic), std::move(key), since_, data});
      else
        send(number, track_msg{who_, std::move(topic), std::move(key), data});
    }
    if (todo.pause) resume_after(*todo.pause);
  }

  template <class Message>
  void send(std::uint64_t number, Message request) {
    const auto receiver = caf::actor_cast<caf::actor>(tracker_.actor_for(request));
    if (!receiver) return;
    auto sender = caf::actor_cast<caf::strong_actor_ptr>(who_);
    if (!sender || is_exiting()) return compat::anon_send(receiver, std::move(request));
    const auto id = actors::new_repeatable_id(*self_);
    const auto done = [me = shared_from_this(), number](const caf::error& why) {
      me->finish(number, why);
    };
    if constexpr (std::is_void_v<reply_of<Message>>)
      self_->add_multiplexed_response_handler(id.response_id(), {[done] { done({}); }, done});
    else
      self_->add_multiplexed_response_handler(
          id.response_id(), {[done](const reply_of<Message>& /*reply*/) { done({}); }, done});
    receiver->enqueue(compat::make_element(std::move(sender), id, std::move(request)), nullptr);
  }

  void finish(std::uint64_t number, const caf::error& why) {
    if (!tracker_.running()) return; // Its exit message will follow.
    auto todo = plan_.finish(number, outcome_of(why));
    const bool has_failed = todo.report_error;
    carry_out(std::move(todo));
    if (has_failed) report(why);
  }

  bool is_exiting() const {
    return self_->getf(caf::abstract_actor::is_shutting_down_flag)
           || self_->getf(caf::abstract_actor::is_terminated_flag);
  }

  /// The error arrives as a response, like those of the shard.
  void reject_later(caf::error why) {
    const auto actor = caf::actor_cast<caf::actor>(who_);
    if (!actor || is_exiting()) return;
    const auto id = self_->new_request_id(caf::message_priority::normal).response_id();
    self_->add_multiplexed_response_handler(
        id, {[me = shared_from_this(), call = calls_](const caf::error& error) {
          if (call == me->calls_ && me->tracker_.running()) me->report(error);
        }});
    actor->enqueue(compat::make_element(nullptr, id, std::move(why)), nullptr);
  }

  void report(const caf::error& why) const {
    if (on_error_) return on_error_(why);
    actors::end_rejected(*actors::access::pool_of(tracker_), who_, why);
  }

  void resume_after(millis pause) {
    if (dependents_)
      pause = dependents_->retries().reserve(self_->clock().now().time_since_epoch(), pause);
    const auto id = self_->new_request_id(caf::message_priority::normal);
    compat::expect_timeout(*self_, id, pause,
                           {[me = shared_from_this()](const caf::error& /*timeout*/) {
                             me->carry_out(me->plan_.resume());
                           }});
  }

  caf::scheduled_actor* const self_;
  const caf::actor_addr who_;
  const tracker tracker_;
  const std::shared_ptr<actors::dependents> dependents_;
  const std::function<void(const caf::error&)> on_error_;
  const caf::timestamp since_{std::chrono::microseconds{actors::wall_now_us()}};
  plan plan_;
  std::uint64_t calls_ = 0;
};

own_presence::own_presence(caf::scheduled_actor* self, const detail::any_tracker& lobby,
                           std::function<void(const caf::error&)> on_error)
    : impl_(std::make_shared<impl>(self, lobby, std::move(on_error))) {}

void own_presence::set(std::string topic, std::string key, meta data) const {
  impl_->set({std::move(topic), std::move(key), std::move(data), false});
}

void own_presence::claim(std::string topic, std::string key, meta data) const {
  impl_->set({std::move(topic), std::move(key), std::move(data), true});
}

void own_presence::untrack() const { impl_->untrack(); }

} // namespace rollcall
