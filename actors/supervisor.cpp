#include "actors/supervisor.hpp"

#include "actors/node_state.hpp"
#include "actors/shard_call.hpp"
#include "runtime/end_reason.hpp"

#include <algorithm>
#include <map>
#include <utility>

namespace rollcall::actors {

namespace {

std::string words_of(const caf::error& why) {
  return code_of(why) == errc::none ? cluster::end_reason(why) : render(why);
}

} // namespace

using namespace std::chrono_literals;

supervisor::supervisor(tracker_impl& self, std::shared_ptr<pool> x, bool stops_with_program)
    : self_(self),
      pool_(std::move(x)),
      on_down_([this](const caf::actor_addr& who, const caf::error& why) { is_down(who, why); }),
      children_(pool_->size()),
      lifetime_(self, stops_with_program) {}

// -- start --------------------------------------------------------------------------

void supervisor::publish_handle() { pool_->set_supervisor(tracker_actor{&self_}); }

void supervisor::start() {
  const auto me = self_.address();
  if (pool_->deterministic())
    compat::at_fixture_teardown(pool_->system(), [me] {
      if (const auto actor = caf::actor_cast<caf::strong_actor_ptr>(me)) {
        auto& self = of(*actor->get());
        self.stopping_ = true;
        self.abandon();
      }
    });
  else
    lifetime_.start({
        .node = pool_->node_name(),
        .tracker = pool_->name(),
        // The thread that runs the actor holds one more.
        .own_references = [this] { return pool_->references_to_supervisor() + 1; },
        .has_value = [this] { return pool_->has_value(); },
        .stop = [this] { handle(stop_msg{}, nullptr); },
    });
  if (!pool_->node()) return start_next();
  pool_->node()->start.wait([me](const caf::error& failure) {
    run_in<supervisor>(me, [failure](supervisor& self) {
      if (self.stopping_) return;
      if (failure)
        self.start_failed(failure);
      else
        self.start_next();
    });
  });
}

void supervisor::start_next() {
  if (next_ < children_.size()) return spawn_child(next_);
  const bool any = std::any_of(children_.begin(), children_.end(),
                               [](const child& x) { return x.state == state::running; });
  if (!any) return start_failed(make_error(errc::ignored));
  pool_->start()->finish({});
}

void supervisor::spawn_child(std::size_t number) {
  const auto me = self_.address();
  auto handle = pool_->system().spawn<shard>(
      pool_, static_cast<std::uint32_t>(number), [me](const caf::actor_addr& who) {
        run_in<supervisor>(me, [who](supervisor& self) { self.is_over(who); });
      });
  children_[number] = {.handle = handle, .state = state::starting};
  compat::monitor(&self_, handle, on_down_);
  run_in<shard>(handle, [me, number](shard& it) {
    it.start([me, number, who = it.address()](const init_result& result) {
      run_in<supervisor>(me, [=](supervisor& self) { self.started(number, who, result); });
    });
  });
}

void supervisor::started(std::size_t number, const caf::actor_addr& who, const init_result& x) {
  if (stopping_) return;
  auto& it = children_[number];
  if (it.handle != who) return; // a shard that has ended since
  const bool first = number == next_;
  switch (x.what()) {
  case init_result::kind::ok:
    it.state = state::running;
    break;
  case init_result::kind::ignore:
    it.state = state::ignored;
    pool_->publish(number, {{}, nullptr, errc::ignored});
    break;
  case init_result::kind::stop:
    if (first) start_failed(x.why());
    return; // the down message will come, and counts as a failure
  }
  if (!first) return;
  ++next_;
  start_next();
}

void supervisor::start_failed(caf::error why) {
  exit_reason_ = std::move(why);
  stop(false, nullptr);
}

// -- ends of shards -------------------------------------------------------------------------

supervisor::child* supervisor::find(const caf::actor_addr& who) {
  const auto it = std::find_if(children_.begin(), children_.end(),
                               [&](const child& x) { return x.handle == who; });
  return it == children_.end() ? nullptr : &*it;
}

void supervisor::is_down(const caf::actor_addr& who, const caf::error& why) {
  auto* x = find(who);
  if (x == nullptr) return;
  x->down = true;
  x->why = why;
  if (x->over) ended(*x);
}

void supervisor::is_over(const caf::actor_addr& who) {
  auto* x = find(who);
  if (x == nullptr) return;
  x->over = true;
  if (x->down) ended(*x);
}

void supervisor::ended(child& x) {
  const auto number = static_cast<std::size_t>(&x - children_.data());
  const auto was = std::exchange(x.state, state::absent);
  const auto why = std::exchange(x.why, caf::error{});
  x.handle = inner_shard{};
  if (stopping_) return finish_if_all_ended();
  if (was == state::ignored) {
    x.state = was;
    return;
  }
  if (number == next_)
    return start_failed(
        make_error(errc::init_failed, "the shard exited during init: " + words_of(why)));
  restart(number, why);
}

void supervisor::restart(std::size_t number, const caf::error& why) {
  const auto time = std::chrono::steady_clock::now();
  while (!restarts_.empty() && time - restarts_.front() > 1s) restarts_.pop_front();
  restarts_.push_back(time);
  if (restarts_.size() > pool_->size() * 2) return fail();
  ++pool_->memory(number)->before.restarts;
  tracker_event x;
  x.kind = tracker_event_kind::shard_restarted;
  x.tracker = pool_->name();
  x.shard = static_cast<std::uint32_t>(number);
  x.text = words_of(why);
  pool_->emit(x);
  spawn_child(number);
}

void supervisor::fail() {
  if (!pool_->end(errc::too_many_restarts)) return;
  tell_failure(std::string{describe(errc::too_many_restarts)});
  exit_reason_ = make_error(errc::too_many_restarts);
  stop(false, nullptr);
}

void supervisor::tell_failure(std::string why) {
  tracker_event x;
  x.kind = tracker_event_kind::tracker_failed;
  x.tracker = pool_->name();
  x.code = errc::too_many_restarts;
  x.text = std::move(why);
  pool_->emit(x);
}

// -- the end ------------------------------------------------------------------------

void supervisor::stop(bool bye, reply_to<void> answer) {
  pool_->end(errc::shutting_down);
  if (answer) on_stopped_.push_back(std::move(answer));
  if (std::exchange(stopping_, true)) return;
  lifetime_.cancel();
  for (const auto& x : children_) run_in<shard>(x.handle, [bye](shard& it) { it.stop(bye); });
  finish_if_all_ended();
}

void supervisor::finish_if_all_ended() {
  for (const auto& x : children_)
    if (x.handle) return;
  pool_->close();
  pool_->start()->finish(exit_reason_ ? exit_reason_ : make_error(errc::shutting_down));
  for (auto& answer : std::exchange(on_stopped_, {})) answer({});
  // After a failure, the callbacks stay open until they have been told of it.
  if (pool_->ended() != errc::shutting_down) return self_.quit(exit_reason_);
  quit_after_callbacks(self_, exit_reason_, [this] { return pool_->wait_callbacks({}); });
}

void supervisor::exit_gracefully(const caf::error& reason) {
  if (!pool_) return;
  if (!exit_reason_) {
    exit_reason_ = reason;
    pool_->start()->finish(make_error(errc::shutting_down)); // if it is still starting
  }
  handle(stop_msg{}, nullptr);
}

void supervisor::abandon() {
  if (!pool_) return;
  if (!std::exchange(stopping_, true) && pool_->end(errc::too_many_restarts))
    tell_failure("the tracker's actor was killed: start the tracker again");
  lifetime_.cancel();
  for (const auto& x : std::exchange(children_, {}))
    if (x.handle) caf::anon_send_exit(x.handle, caf::exit_reason::kill);
  pool_->close();
  pool_->start()->finish(make_error(errc::shutting_down));
  on_stopped_.clear();
  open_calls_.clear();
  // Handles may keep the actor for long. What the application's handler factory has captured ends
  // now, and may wait for an actor.
  cluster::own_threads::may_block();
  pool_ = nullptr;
}

// -- the tracker as one actor ---------------------------------------------------------

template <class Reply, class Message>
auto supervisor::handler_of(caf::result<Reply> (*)(Message)) {
  return [this](Message& x) -> caf::result<Reply> {
    if (!pool_) return make_error(errc::shutting_down);
    const auto pass_on = [&](std::size_t number) -> caf::result<Reply> {
      auto why = errc::none;
      const auto to = pool_->handle(number, why);
      if (!to) return make_error(why);
      return compat::delegate(&self_, to, std::move(x));
    };
    if (detail::is_incomplete(x)) return make_error(errc::cannot_travel);
    if constexpr (std::is_same_v<Message, subscribe_msg>)
      if (!x.who) x.who = self_.current_sender();
    if constexpr (requires { x.topic; }) {
      return pass_on(pool_->shard_of(x.topic));
    } else if constexpr (requires { x.lease; }) {
      return pass_on(pool_->shard_of(x.lease));
    } else {
      auto promise = compat::make_promise<Reply>(&self_);
      handle(x, deliver_to<Reply>(promise, [] { return errc::shutting_down; }));
      return promise;
    }
  };
}

template <class... Signatures>
caf::behavior supervisor::behavior_of(const compat::interface<Signatures...>&) {
  return {
      handler_of(static_cast<Signatures*>(nullptr))...,
      [this](const call_msg& x) {
        if (pool_) x.run();
      },
  };
}

caf::behavior supervisor::make_behavior() {
  compat::set_down_handler(&self_, on_down_);
  return behavior_of(shard_interface{});
}

// Calls, not requests: CAF searches the open requests of an actor one by one for each response.
template <class Message, class Sum, class Add>
void supervisor::ask(std::size_t number, const Message& x,
                     const std::shared_ptr<gathering<Sum>>& all, Add add) {
  using reply = Sum;
  const auto part = std::make_shared<reply_to<reply>>(all->template add_part<reply>(add));
  open_calls_.insert(part);
  const auto answered = [me = self_.address(), weak = std::weak_ptr{part}](expected<reply> y) {
    run_in<supervisor>(me, [weak, y = std::move(y)](supervisor& self) {
      const auto open = weak.lock();
      if (self.open_calls_.erase(open) != 0) (*open)(self.pool_->explain(y));
    });
  };
  call_shard(*pool_, number, x, std::make_shared<call_result<reply>>(answered));
}

template <class Message, class Sum, class Add>
void supervisor::ask_all(const Message& x, const std::shared_ptr<gathering<Sum>>& all, Add add) {
  for (std::size_t i = 0; i < pool_->size(); ++i) {
    auto why = errc::none;
    if (pool_->handle(i, why) || why != errc::ignored) ask(i, x, all, add);
  }
  all->asked();
}

template <class Message>
void supervisor::tell_all(const Message& x, const reply_to<void>& answer) {
  ask_all(x, std::make_shared<gathering<void>>(answer), [] {});
}

void supervisor::handle(const untrack_actor_msg& x, const reply_to<void>& answer) {
  tell_all(x, answer);
}

void supervisor::handle(const unsubscribe_msg& x, const reply_to<void>& answer) {
  tell_all(x, answer);
}

void supervisor::handle(const info_msg& x, const reply_to<void>& answer) { tell_all(x, answer); }

void supervisor::handle(const drain_msg& x, const reply_to<void>& answer) { tell_all(x, answer); }

void supervisor::handle(const topics_msg& x, const reply_to<topics_reply>& answer) {
  const auto all = std::make_shared<gathering<topics_reply>>([answer](expected<topics_reply> y) {
    if (y) std::sort(y->topics.begin(), y->topics.end());
    answer(std::move(y));
  });
  ask_all(x, all, [all](const topics_reply& one) {
    all->sum.topics.insert(all->sum.topics.end(), one.topics.begin(), one.topics.end());
  });
}

void supervisor::handle(const replicas_msg& x, const reply_to<replicas_reply>& answer) {
  const auto all = std::make_shared<gathering<replicas_reply>>([answer](expected<replicas_reply> y) {
    if (y)
      std::stable_sort(y->replicas.begin(), y->replicas.end(),
                       [](const auto& a, const auto& b) { return a.shard < b.shard; });
    answer(std::move(y));
  });
  ask_all(x, all, [all](const replicas_reply& one) {
    all->sum.replicas.insert(all->sum.replicas.end(), one.replicas.begin(), one.replicas.end());
  });
}

void supervisor::handle(const sync_msg& x, const reply_to<sync_reply>& answer) {
  const auto all = std::make_shared<gathering<sync_reply>>(answer);
  ask_all(x, all, [all](const sync_reply& one) { add_sync_reply(all->sum, one); });
}

void supervisor::handle(const stats_msg& x, const reply_to<stats_reply>& answer) {
  const auto all = std::make_shared<gathering<stats_reply>>(answer);
  ask_all(x, all, [all](const stats_reply& one) { all->sum.stats += one.stats; });
}

void supervisor::handle(const subscribe_msg& x, const reply_to<subscribe_reply>& answer) {
  auto one = x;
  if (one.id == 0) one.id = pool_->next_subscription();
  const auto all = std::make_shared<gathering<subscribe_reply>>(answer);
  all->sum.id = one.id;
  const auto add = [](const subscribe_reply&) {};
  if (x.what != selection::topic) return ask_all(one, all, add);
  ask(pool_->shard_of(x.text), one, all, add);
  all->asked();
}

/// Many leases in one message save messages, but other messages must not wait long.
void supervisor::handle(const renew_msg& x, const reply_to<renew_reply>& answer) {
  constexpr std::size_t most = 4096;
  const auto all = std::make_shared<gathering<renew_reply>>(answer);
  const auto send = [&](std::size_t number, const renew_msg& part) {
    ask(number, part, all, [all](const renew_reply& one) {
      all->sum.renewed += one.renewed;
      all->sum.missing.insert(all->sum.missing.end(), one.missing.begin(), one.missing.end());
    });
  };
  std::map<std::size_t, renew_msg> parts;
  for (const auto& one : x.leases) {
    const auto number = pool_->shard_of(one);
    auto& part = parts[number];
    part.ttl_ms = x.ttl_ms;
    part.leases.push_back(one);
    if (part.leases.size() < most) continue;
    send(number, part);
    part.leases.clear();
  }
  if (parts.empty()) parts[pool_->first_running()].ttl_ms = x.ttl_ms; // so that the time is checked
  for (const auto& [number, part] : parts) send(number, part);
  all->asked();
}

/// Any shard can resolve pids of all.
void supervisor::handle(const resolve_msg& x, const reply_to<resolve_reply>& answer) {
  const auto all = std::make_shared<gathering<resolve_reply>>(answer);
  ask(pool_->first_running(), x, all, [all](const resolve_reply& one) { all->sum = one; });
  all->asked();
}

void supervisor::handle(const observe_msg& x, const reply_to<void>& answer) {
  const auto e = pool_->observe(x.who);
  answer(e == errc::none ? expected<void>{} : expected<void>{make_error(e)});
}

void supervisor::handle(const permdown_msg&, const reply_to<void>& answer) { stop(true, answer); }

void supervisor::handle(const stop_msg&, const reply_to<void>& answer) {
  stop(pool_->options().permdown_on_shutdown, answer);
}

} // namespace rollcall::actors
