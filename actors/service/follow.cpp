// Subscribes an actor as a follower. The shards send it their diffs directly (subscriber_feed.hpp),
// since a dispatch would overtake a diff that passed through another actor.
#include "actors/callbacks/callback_gate.hpp"
#include "actors/service/presence_plan.hpp"
#include "actors/service/tracker_exit.hpp"
#include "actors/tracker/router.hpp"

#include <algorithm>
#include <optional>
#include <utility>

namespace rollcall {

/// What the `subscription` of a follower names. The shards own it, through their claim.
class actors::following final : public callback_gate,
                                public follower_handle,
                                public std::enable_shared_from_this<following> {
public:
  following(std::shared_ptr<dependents> of_tracker, const caf::scheduled_actor& self,
            std::optional<millis> interval)
      : callback_gate(nullptr),
        dependents_(std::move(of_tracker)),
        who_(self.address()),
        interval_(interval) {}

  ~following() override {
    if (is_open()) dependents_->remove(who_);
  }

  subscription handle() {
    subscription result;
    result.id_ = id_;
    result.gate_ = weak_from_this();
    return result;
  }

  void subscribe(const selector& topics) {
    const auto home = dependents_->running_tracker();
    if (!home) return;
    const auto begin = [me = shared_from_this(), topics](const caf::error& /*failure*/) {
      me->subscribe_now(topics);
    };
    // It keeps its place among the actor's calls, unless the gate is full.
    home->start()->hold([gate = home->start(), begin](const caf::error& failure) {
      failure ? gate->wait(begin) : begin({});
    });
  }

  void fail(const caf::error& why) override {
    const auto home = dependents_->running_tracker();
    if (!home || !is_open()) return;
    close();
    end_rejected(*home, who_, why);
  }

private:
  /// A longer interval is shortened to this one, so that no deadline overflows.
  static constexpr std::chrono::hours max_interval{24};

  void subscribe_now(const selector& topics) {
    const auto home = dependents_->running_tracker();
    const auto actor = cluster::held_actor::of(who_);
    if (!home || !actor || !is_open()) return;
    if (interval_ && *interval_ <= millis{0})
      return handle_failure(
          make_error(errc::bad_option, "the interval of follow_every is "
                                           + std::to_string(interval_->count())
                                           + " ms: pass a positive one, or use follow"),
          topics);
    tracker_request{home}.subscribe(
        {actor.get(), topics.what, topics.text, id_, true}, shared_from_this(),
        [me = shared_from_this(), topics](const expected<subscribe_reply>& reply) {
          if (!reply) return me->handle_failure(reply.error(), topics);
          if (!me->is_open()) me->unsubscribe(); // `cancel` may have come before the claim.
        },
        std::min<millis>(interval_.value_or(millis{0}), max_interval));
  }

  void handle_failure(const caf::error& why, const selector& topics) {
    const auto home = dependents_->running_tracker();
    const auto tracker = home ? caf::actor_cast<caf::actor>(home->supervisor()) : nullptr;
    if (!tracker || !is_open()) return;
    bool is_restarting = code_of(why) == errc::timed_out || code_of(why) == errc::shutting_down;
    for (std::size_t i = 0; i < home->size(); ++i)
      if (home->shards().holds_requests(i)) is_restarting = true; // It may hold too many already.
    if (is_restarting) {
      call_msg again{[me = shared_from_this(), topics] { me->subscribe_now(topics); }};
      return cluster::send_after(presence_plan::first_pause, tracker,
                                 caf::make_message(std::move(again)));
    }
    fail(why);
  }

  void unsubscribe() const {
    if (const auto home = dependents_->running_tracker())
      tracker_request{home}.route<void>(unsubscribe_msg{id_},
                                        [](const expected<void>& /*done*/) {});
  }

  void closed(bool captures_left) override {
    callback_gate::closed(captures_left);
    dependents_->remove(who_);
    unsubscribe();
  }

  const std::shared_ptr<dependents> dependents_;
  const caf::actor_addr who_;
  const std::optional<millis> interval_; ///< Is set for `follow_every`.
  const std::uint64_t id_ = next_subscription_key();
};

namespace {

subscription add_follower(const caf::scheduled_actor& self, const detail::any_tracker& lobby,
                          const selector& topics, std::optional<millis> interval) {
  auto dependents = actors::add_dependent(lobby, self.address());
  if (!dependents) return {};
  const auto follower = std::make_shared<actors::following>(std::move(dependents), self, interval);
  follower->subscribe(topics);
  return follower->handle();
}

} // namespace

subscription follow(detail::follower_self self, const detail::any_tracker& lobby,
                    const selector& topics) {
  return add_follower(*self.actor, lobby, topics, std::nullopt);
}

subscription follow_every(detail::follower_self self, const detail::any_tracker& lobby,
                          const selector& topics, millis interval) {
  return add_follower(*self.actor, lobby, topics, interval);
}

} // namespace rollcall
