#include "actors/lifecycle/actor_work.hpp"

#include "actors/callbacks/notices.hpp"
#include "actors/messages/type_registration.hpp"
#include "actors/messages/unread_options.hpp"
#include "cluster/runtime/own_threads.hpp"
#include "cluster/runtime/system_end.hpp"

#include <caf/actor_registry.hpp>

#include <utility>

namespace rollcall::actors {

/// A callback may itself be waiting for the actor's exit, so the wait for it must end.
constexpr std::chrono::seconds callback_timeout{5};

caf::error check_can_start(caf::actor_system& system) {
  if (auto missing = check_types_are_registered()) return missing;
  if (const auto wrong = check_section_place(system.config()))
    return make_error(wrong.code, wrong.message);
  if (cluster::simulator::current() != cluster::simulator::of(system))
    return make_error(errc::bad_option, "this thread runs a virtual cluster, which has no such "
                                        "actor system: destroy that cluster first");
  if (cluster::postpone_system_end(system)) return {};
  return make_error(errc::shutting_down, "the actor system is shutting down");
}

actor_work::actor_work(caf::scheduled_actor& self, std::string node, std::string tracker,
                       bool spawned)
    : actor_(self),
      node_name_(std::move(node)),
      tracker_name_(std::move(tracker)),
      spawned_(spawned) {}

void actor_work::launch() {
  publish_handle();
  auto& system = actor_.home_system();
  const auto address = actor_.address();
  if (compat::is_deterministic(system))
    return compat::at_fixture_teardown(system, [this, address] {
      if (const auto alive = caf::actor_cast<caf::strong_actor_ptr>(address)) {
        life_.step(lifecycle::event::stop_requested);
        exited();
      }
    });
  system_end_ = cluster::at_system_end(system, [this, address] {
    post(caf::actor_cast<caf::actor>(address), [this] { stop({stop_order::kind::system_end}); });
  });
  if (!spawned_) check_if_forgotten(0);
}

void actor_work::stop(const stop_order& order) {
  if (!is_stopping()) order_.how = order.how;
  if (!order_.reason) order_.reason = order.reason;
  step(lifecycle::event::stop_requested);
}

void actor_work::step(lifecycle::event event) {
  switch (life_.step(event)) {
  case lifecycle::action::none:
    return;
  case lifecycle::action::stop_children:
    return stop_children();
  case lifecycle::action::release:
    return release();
  case lifecycle::action::await_callbacks:
    return await_callbacks();
  case lifecycle::action::exit_without_callbacks:
    notify({notice_level::warning, "slow_end", errc::timed_out, node_name_, tracker_name_,
            "the actor exits although a callback has not returned for "
                + std::to_string(callback_timeout.count())
                + " s: do not block in a callback during a shutdown",
            true});
    [[fallthrough]];
  case lifecycle::action::exit:
    // As a GenServer whose `init` returns `:ignore`, it exits normally, so its links keep running.
    if (order_.how == stop_order::kind::start_failed && code_of(order_.reason) == errc::ignored)
      return actor_.quit();
    return actor_.quit(order_.reason);
  }
}

std::shared_ptr<void> actor_work::token_for(lifecycle::event event) {
  return {this, [event, actor = actor_.address()](actor_work* self) {
            post(caf::actor_cast<caf::actor>(actor), [self, event] { self->step(event); });
          }};
}

/// The actor keeps handling messages meanwhile, since a callback may wait for it.
void actor_work::await_callbacks() {
  // A test fixture has no threads for callbacks, and would see the token's message.
  if (compat::is_deterministic(actor_.home_system()))
    return step(lifecycle::event::callbacks_returned);
  const auto token = token_for(lifecycle::event::callbacks_returned);
  share_with_callbacks(token);
  if (token.use_count() > 1)
    run_after(callback_timeout, [this] { step(lifecycle::event::callbacks_overdue); });
}

void actor_work::exited() {
  abandon();
  system_end_ = nullptr;
}

void actor_work::report_if_remote(const caf::actor_addr& sender) const {
  if (sender && sender.node() != actor_.node())
    notify({notice_level::warning, "stopped_remotely", errc::none, node_name_, tracker_name_,
            "another process has stopped this actor: if that was not intended, let only trusted "
            "programs connect to the ports that this one publishes"});
}

void actor_work::run_after(std::chrono::milliseconds delay, std::function<void()> f) const {
  cluster::send_after(delay, caf::actor_cast<caf::actor>(actor_.ctrl()),
                      caf::make_message(call_msg{std::move(f)}));
}

/// This only logs. A program may be without a handle for a moment, and then find it by its name.
void actor_work::check_if_forgotten(int times_in_a_row) {
  if (times_in_a_row == 3) {
    const std::string kind = tracker_name_.empty() ? "node" : "tracker";
    notify({notice_level::warning, "forgotten", errc::none, node_name_, tracker_name_,
            "this " + kind
                + " is still running but has no handles left, so the actor system cannot shut "
                  "down: call stop() first, or declare a scoped_"
                + kind + " after the actor system",
            true});
  }
  run_after(std::chrono::seconds{2}, [this, times_in_a_row] {
    if (is_stopping()) return;
    auto& system = actor_.home_system();
    const bool in_use =
        has_value()
        || system.registry().running() > cluster::own_threads::of(system)->awaited_actors();
    check_if_forgotten(in_use ? 0 : times_in_a_row + 1);
  });
}

} // namespace rollcall::actors
