// The flow of states and diffs (rollcall/flow.hpp). Each observer has two parts:
//
//     tracker --state_msg, diff_msg--> flow_subscriber --actions--> flow_subscription --> observer
//             <--------replies--------   (an actor)    <--counts--  (in the observer's actor)
//
// A message is answered, which returns its credit, only after the observer has taken it. So the
// credit bounds all that waits on the way. CAF's own buffer between actors is not used: it adds a
// queue beyond the credit, and in CAF 1.1 its producer does not learn that the consumer was
// disposed.
#include "rollcall/flow.hpp"

#if !ROLLCALL_CAF_0

#  include "actors/messages/call.hpp"
#  include "actors/subscriptions/exit_watch.hpp"

#  include <caf/flow/op/cold.hpp>

#  include <algorithm>
#  include <deque>
#  include <limits>
#  include <optional>
#  include <utility>

namespace rollcall::actors {

namespace {

class flow_subscription;

/// Points to the subscription until that ends. Only the observer's actor reads or writes the
/// pointer.
using flow_link = std::shared_ptr<flow_subscription*>;

/// Runs in the observer's actor, and holds the items until the observer requests them.
class flow_subscription final : public caf::flow::subscription::impl_base {
public:
  flow_subscription(caf::flow::coordinator* parent, caf::scheduled_actor& owner,
                    caf::flow::observer<presence_event> out)
      : parent_(parent),
        owner_(&owner),
        keeps_owner_(owner.ctrl()),
        out_(std::move(out)),
        link_(std::make_shared<flow_subscription*>(this)) {
    parent_->delay_fn([link = link_] { // An actor has no behavior while it starts.
      if (*link != nullptr) (*link)->release_owner_with_behavior();
    });
  }
  ~flow_subscription() override { unsubscribe(); }

  const flow_link& link() const noexcept { return link_; }
  void set_subscriber(caf::actor x) { subscriber_ = std::move(x); }

  caf::flow::coordinator* parent() const noexcept override { return parent_; }
  bool disposed() const noexcept override { return !out_; }

  void request(std::size_t n) override {
    demand_ += std::min(n, std::numeric_limits<std::size_t>::max() - demand_);
    if (!waiting_.empty()) emit_soon();
  }

  void add(presence_event x) {
    release_owner_with_behavior(); // It may have waited for a response first.
    waiting_.push_back(std::move(x));
    emit_soon();
  }

  /// The observer first gets the items that wait. An empty error completes the flow.
  void finish(caf::error reason) {
    end_ = std::move(reason);
    emit_soon();
  }

private:
  /// An actor without a behavior exists only for its flows, so nobody has a reason to keep its
  /// handle. Any other actor ends with its last handle, as a follower does.
  void release_owner_with_behavior() {
    if (owner_->has_behavior()) keeps_owner_ = nullptr;
  }

  /// An observer must not be called from inside its own call of `request`.
  void emit_soon() {
    if (std::exchange(emitting_, true)) return;
    parent_->delay_fn([self = caf::intrusive_ptr<flow_subscription>{this}] { self->emit(); });
  }

  void emit() {
    std::uint64_t taken = 0;
    for (; out_ && demand_ > 0 && !waiting_.empty(); ++taken) {
      const auto x = std::move(waiting_.front());
      waiting_.pop_front();
      --demand_;
      out_.on_next(x);
    }
    emitting_ = false;
    if (!out_) return;
    if (taken != 0 && !end_) caf::anon_mail(taken).send(subscriber_);
    if (!end_ || !waiting_.empty()) return;
    unsubscribe();
    if (*end_)
      out_.on_error(*end_);
    else
      out_.on_complete();
  }

  void do_dispose(bool from_external) override {
    if (!out_) return;
    unsubscribe();
    if (from_external)
      out_.on_error(caf::make_error(caf::sec::disposed));
    else
      out_.release_later();
  }

  void unsubscribe() {
    *link_ = nullptr;
    waiting_.clear();
    keeps_owner_ = nullptr;
    if (const auto x = std::exchange(subscriber_, nullptr))
      caf::anon_send_exit(x, caf::exit_reason::user_shutdown);
  }

  caf::flow::coordinator* parent_;
  caf::scheduled_actor* owner_;
  caf::strong_actor_ptr keeps_owner_;
  caf::flow::observer<presence_event> out_; // null after the end
  flow_link link_;
  caf::actor subscriber_;
  std::deque<presence_event> waiting_;
  std::size_t demand_ = 0;
  std::optional<caf::error> end_;
  bool emitting_ = false; // `emit` runs, or is about to
};

/// The actor that the tracker knows as the subscriber. The subscription ends when it exits.
class flow_subscriber final : public caf::event_based_actor {
public:
  flow_subscriber(caf::actor_config& cfg, caf::actor source, selector what, caf::actor_addr owner,
                  flow_link link)
      : event_based_actor(cfg),
        source_(std::move(source)),
        what_(std::move(what)),
        owner_(std::move(owner)),
        link_(std::move(link)) {}

  const char* name() const override { return "rollcall.flow"; }

  caf::behavior make_behavior() override {
    subscribe(std::exchange(source_, nullptr));
    return {
        [this](state_msg& x) {
          auto state = std::make_shared<const std::vector<presence>>(std::move(x.presences));
          return forward({x.shard, std::move(state), nullptr});
        },
        [this](const diff_msg& x) { return forward({x.shard, nullptr, x.changes}); },
        [](const call_msg& call) { call.run(); },
        [this](std::uint64_t taken) {
          for (; taken > 0 && !unanswered_.empty(); --taken) {
            unanswered_.front().deliver();
            unanswered_.pop_front();
          }
        },
    };
  }

  void on_exit() override {
    unanswered_.clear(); // promises refer to this actor
    // Without a result, the subscription has ended already, or this actor was killed.
    in_owner([reason = result_.value_or(make_error(errc::shutting_down))](flow_subscription& x) {
      x.finish(reason);
    });
    source_watch_.reset();
  }

private:
  void source_exited(const caf::error& reason) {
    const bool graceful = !reason || reason == caf::exit_reason::normal
                          || reason == caf::exit_reason::user_shutdown
                          || reason == errc::shutting_down;
    if (!graceful) return finish(reason);
    finish(subscribed_ ? caf::error{} : make_error(errc::shutting_down));
  }

  void subscribe(const caf::actor& source) {
    const auto report = [me = address()](const caf::error& reason) {
      run_in<flow_subscriber>(me, [reason](flow_subscriber& self) { self.source_exited(reason); });
    };
    source_watch_ = watch_exit(caf::actor_cast<caf::strong_actor_ptr>(source), report);
    mail(subscribe_msg{ctrl(), what_.what, what_.text, 0, what_.first_and_last})
        .request(source, caf::infinite)
        .then([this](const subscribe_reply&) { subscribed_ = true; },
              [this](const caf::error& why) {
                finish(compat::is_receiver_down(why) ? make_error(errc::shutting_down) : why);
              });
  }

  caf::response_promise forward(presence_event item) {
    in_owner([item = std::move(item)](flow_subscription& x) { x.add(item); });
    return unanswered_.emplace_back(make_response_promise());
  }

  void finish(const caf::error& reason) {
    result_ = reason;
    quit();
  }

  template <class F>
  void in_owner(F f) {
    const auto owner = caf::actor_cast<caf::strong_actor_ptr>(owner_);
    if (!owner) return;
    static_cast<caf::scheduled_actor*>(owner->get())->schedule_fn([link = link_, f = std::move(f)] {
      if (*link != nullptr) f(**link);
    });
  }

  caf::actor source_;
  std::shared_ptr<void> source_watch_;
  selector what_;
  caf::actor_addr owner_;
  flow_link link_;
  std::deque<caf::response_promise> unanswered_; // in the order of the items
  std::optional<caf::error> result_;
  bool subscribed_ = false;
};

class presence_flow final : public caf::flow::op::cold<presence_event> {
public:
  presence_flow(caf::flow::coordinator* parent, caf::scheduled_actor& owner, caf::actor source,
                selector what)
      : cold(parent), owner_(&owner), source_(std::move(source)), what_(std::move(what)) {}

  caf::disposable subscribe(caf::flow::observer<presence_event> out) override {
    if (!source_) return fail_subscription(out, make_error(errc::no_such_tracker));
    auto x = parent_->add_child(std::in_place_type<flow_subscription>, *owner_, out);
    x->set_subscriber(
        owner_->system().spawn<flow_subscriber>(source_, what_, owner_->address(), x->link()));
    parent_->watch(
        x->as_disposable()); // the actor runs while the flow does, and disposes it on exit
    out.on_subscribe(caf::flow::subscription{x});
    return x->as_disposable();
  }

private:
  caf::scheduled_actor* owner_;
  caf::actor source_;
  selector what_;
};

} // namespace

} // namespace rollcall::actors

namespace rollcall {

caf::flow::observable<presence_event> detail::make_presence_flow(caf::scheduled_actor* self,
                                                                 caf::actor source, selector what) {
  return self->add_child_hdl(std::in_place_type<actors::presence_flow>, *self, std::move(source),
                             std::move(what));
}

} // namespace rollcall

#endif
