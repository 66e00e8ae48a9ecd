#include "actors/tracker/supervisor.hpp"

#include "actors/state/node_state.hpp"
#include "actors/tracker/router.hpp"
#include "actors/state/tracker_registry.hpp"
#include "cluster/runtime/end_reason.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::actors {

namespace {

std::string words_of(const caf::error& why) {
  return code_of(why) == errc::none ? cluster::end_reason(why) : render(why);
}

} // namespace

using namespace std::chrono_literals;

supervisor::supervisor(tracker_impl& self, std::shared_ptr<tracker_state> x)
    : actor_work(self, x->node_name(), x->name(), x->spawned()),
      self_(self),
      home_(std::move(x)),
      children_(home_->size()),
      ready_(*this, self, home_) {
  for (std::uint32_t i = 0; i < children_.size(); ++i)
    children_[i].memory = std::make_shared<shard_memory>(*home_, i);
  home_->on_repeatable_reply = std::bind_front(&dependents::pass_reply, dependents_);
}

// -- start --------------------------------------------------------------------------

void supervisor::publish_handle() {
  // CAF runs the monitor that was attached first after all others.
  self_.attach_functor(
      [home = home_, others = dependents_, me = self_.address()](const caf::error& why) {
        others->notify_all({me, why});
        home->down().finish(why);
      });
  home_->set_supervisor(tracker_actor{&self_}, *this);
}

void supervisor::start() {
  if (!home_) return; // the test fixture has ended
  if (!home_->node()) return start_next();
  home_->node()->start.wait([me = self_.address()](const caf::error& failure) {
    run_in<supervisor>(me, [failure](supervisor& self) {
      if (self.is_stopping()) return;
      if (failure) return self.start_failed(failure);
      // The node may have begun to stop before it could reach this actor.
      if (const auto why = self.home_->node()->refusal())
        return self.start_failed(make_error(why.code, why.message));
      self.start_next();
    });
  });
}

void supervisor::start_next() {
  for (; next_ < children_.size(); ++next_)
    if (home_->only_shard().value_or(next_) == next_) return spawn_child(next_);
  const bool any = std::any_of(children_.begin(), children_.end(),
                               [](const child& x) { return x.state == state::running; });
  if (!any) return start_failed(make_error(errc::ignored));
  if (home_->node()) completeness_.start();
  home_->start()->finish({});
}

void supervisor::spawn_child(std::size_t number) {
  const auto me = self_.address();
  const auto memory = children_[number].memory;
  // The shard has ended when it has left `on_exit` and its monitors have fired, in either order.
  // Each of the two then drops its copy of this.
  const auto report = [me, number, closing = closing_](const caf::error* reason) {
    const std::unique_ptr<const caf::error> owner{reason};
    run_in<supervisor>(me, [number, why = *reason](supervisor& self) { self.ended(number, why); });
  };
  const std::shared_ptr<caf::error> exit{new caf::error, report};
  const auto farewell = [home = home_, number, exit](const caf::actor_addr& who) {
    if (home->only_shard()) registry::remove(home.get()); // Its own monitors may spawn it again.
    home->shards().hold_requests(number, who);
  };
  auto handle = home_->system().spawn<shard>(home_, static_cast<std::uint32_t>(number),
                                             shard::setup{memory, farewell, route_subscription});
  children_[number] = {.handle = handle, .state = state::starting, .memory = memory};
  handle->attach_functor([exit](const caf::error& reason) { *exit = reason; });
  run_in<shard>(handle, [me, number](shard& it) {
    it.start([me, number, who = it.address()](const init_result& result) {
      run_in<supervisor>(me, [=](supervisor& self) { self.started(number, who, result); });
    });
  });
}

void supervisor::started(std::size_t number, const caf::actor_addr& who, const init_result& x) {
  if (is_stopping()) return;
  auto& it = children_[number];
  if (it.handle != who) return; // a shard that has ended since
  const bool first = number == next_;
  switch (x.what()) {
  case init_result::kind::ok:
    it.state = state::running;
    break;
  case init_result::kind::ignore:
    it.state = state::ignored;
    it.memory->input->close();
    it.memory->driver.drop_machine();
    home_->shards().publish(number, {{}, nullptr, errc::ignored});
    break;
  case init_result::kind::stop:
    if (first) start_failed(x.why());
    return; // its exit will follow, and counts as a failure
  }
  if (!first) return;
  ++next_;
  start_next();
}

void supervisor::start_failed(caf::error why) {
  stop({stop_order::kind::start_failed, std::move(why)});
}

// -- ends of shards -------------------------------------------------------------------------

void supervisor::ended(std::size_t number, const caf::error& why) {
  auto& x = children_[number];
  const auto was = std::exchange(x.state, state::absent);
  x.handle = inner_shard{};
  if (is_stopping()) return finish_if_all_ended();
  if (was == state::ignored) {
    x.state = was;
    return;
  }
  if (number == next_)
    return start_failed(
        make_error(errc::init_failed, "the shard exited during init: " + words_of(why)));
  if (home_->only_shard()) return stop({});
  restart(number, why);
}

void supervisor::restart(std::size_t number, const caf::error& why) {
  const auto time = cluster::steady_time();
  while (!restarts_.empty() && time - restarts_.front() > 1s) restarts_.pop_front();
  restarts_.push_back(time);
  if (restarts_.size() > home_->size() * 2)
    return stop({stop_order::kind::failure, make_error(errc::too_many_restarts)});
  ++children_[number].memory->before.restarts;
  tracker_event x;
  x.kind = tracker_event_kind::shard_restarted;
  x.tracker = home_->name();
  x.shard = static_cast<std::uint32_t>(number);
  x.text = words_of(why);
  home_->emit(x);
  spawn_child(number);
}

// -- the end ------------------------------------------------------------------------

void supervisor::fail(const caf::error& why) {
  const bool killed = code_of(why) == errc::none;
  tracker_event x;
  x.kind = tracker_event_kind::tracker_failed;
  x.tracker = home_->name();
  x.code = killed ? errc::shutting_down : code_of(why);
  x.text = killed ? "the tracker's actor was killed: start the tracker again" : text_of(why);
  if (x.text.empty()) x.text = describe(x.code);
  if (home_->end(x.code)) home_->emit(x);
  home_->has_failed = true;
}

void supervisor::stop_children() {
  using kind = stop_order::kind;
  const auto how = order().how;
  if (how == kind::failure) fail(order().reason);
  home_->end(errc::shutting_down);
  const auto why = make_error(home_->ended());
  // Whoever learns of a failed start may try again at once, so that result waits for `release`.
  if (how != kind::start_failed) home_->start()->finish(why);
  ready_.answer_all(why);
  const bool bye = how == kind::permdown
                   || (how != kind::failure && how != kind::start_failed
                       && home_->options().permdown_on_shutdown);
  for (std::size_t i = 0; i < children_.size(); ++i)
    run_in<shard>(children_[i].handle, [bye, how, memory = children_[i].memory](shard& it) {
      if (how != kind::system_end) return it.stop(bye);
      memory->monitors.report_exiting(); // The handler gets their leaves before the stop.
      run_in<shard>(it.address(), [bye](shard& later) { later.stop(bye); });
    });
  finish_if_all_ended();
}

void supervisor::finish_if_all_ended() {
  for (const auto& x : children_)
    if (x.handle) return;
  step(lifecycle::event::children_exited);
}

void supervisor::release() {
  cluster::own_threads::may_block(); // for the journal, and for destructors of the application
  for (const auto& x : children_) x.memory->input->close();
  home_->close(order().how == stop_order::kind::failure ? order().reason : caf::error{});
  home_->drop_handler();
  for (const auto& x : children_) {
    x.memory->monitors.clear();
    x.memory->subscriptions = {};
  }
  home_->start()->finish(order().reason);
  closing_ = nullptr;
  step(lifecycle::event::released);
}

void supervisor::share_with_callbacks(const std::shared_ptr<void>& token) {
  home_->workers().queues().keep_until_finished(token);
  home_->calls().keep_until_completed(token);
}

void supervisor::abandon() {
  if (!home_) return;
  if (!is_stopping()) fail({});
  for (const auto& x : std::exchange(children_, {})) {
    x.memory->input->close();
    if (x.handle) caf::anon_send_exit(x.handle, caf::exit_reason::kill);
  }
  home_->close(is_stopping() ? caf::error{} : caf::error{caf::exit_reason::kill});
  home_->start()->finish(make_error(errc::shutting_down));
  ready_.answer_all(make_error(errc::shutting_down));
  closing_ = nullptr;
  home_ = nullptr; // Handles may keep the actor for long.
}

// -- messages -------------------------------------------------------------------------

caf::behavior supervisor::make_behavior() {
  // Operations come through the mailbox only in a test fixture, so that a test can expect them.
  compat::set_default_handler(&self_, [this](caf::message content) {
    cluster::library_turn::hold_sender(self_.current_sender());
    auto element = compat::take_over(*self_.current_mailbox_element(), std::move(content));
    if (!home_) return compat::reject(*element, make_error(errc::shutting_down));
    if (const auto route = find_route(*element)) {
      --home_->held_by_fixture;
      return route(home_, self_, std::move(element));
    }
    notify({notice_level::warning, "unexpected_message", errc::none, home_->node_name(),
            home_->name(),
            "the tracker has ignored a message that is not in its interface: wrap messages for "
            "the handler in an info_msg"});
    compat::reject(*element, caf::make_error(caf::sec::unexpected_message));
  });
  return {[this](const call_msg& x) {
    if (home_) x.run();
  }};
}

} // namespace rollcall::actors
