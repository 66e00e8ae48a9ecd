// What the actors of trackers and nodes have in common: how they start, run and exit.
#include "actors/callbacks/notices.hpp"
#include "actors/lifecycle/actor_work.hpp"
#include "actors/messages/call.hpp"
#include "cluster/runtime/caf_system.hpp"
#include "cluster/runtime/own_threads.hpp"
#include "cluster/runtime/system_end.hpp"
#include "rollcall/spawn.hpp"

#include <utility>

namespace rollcall::detail {

namespace {

void stop_on_exit(actors::actor_work& work, const caf::exit_msg& exit) {
  using kind = actors::stop_order::kind;
  const bool killed = compat::is_caf_error(exit.reason, caf::exit_reason::kill);
  work.report_if_remote(exit.source);
  work.stop({killed ? kind::failure : kind::graceful, exit.reason});
}

} // namespace

template <class Handle>
struct hosting_actor<Handle>::host_state {
  cluster::placement placement;
  std::shared_ptr<void> postponed_end;        ///< Is held until the launch.
  bool is_too_late = !postponed_end;          ///< The start fails, and must not delay the end.
  std::unique_ptr<actors::actor_work> work{}; ///< Is null if the start has failed at once.
  caf::error failure{};
};

template <class Handle>
hosting_actor<Handle>::hosting_actor(caf::actor_config& cfg, bool visible_to_tests)
    : base(visible_to_tests ? cfg : compat::with_default_mailbox(cfg)),
      host_(new host_state{cluster::placement{this->home_system(), visible_to_tests},
                           cluster::postpone_system_end(this->home_system())}) {}

template <class Handle>
hosting_actor<Handle>::~hosting_actor() = default;

template <class Handle>
void hosting_actor<Handle>::set_work(std::unique_ptr<actors::actor_work> work) {
  host_->work = std::move(work);
}

template <class Handle>
// NOLINTNEXTLINE(performance-unnecessary-value-param): it is moved
void hosting_actor<Handle>::set_failure(caf::error reason) {
  host_->failure = std::move(reason);
}

template <class Handle>
actors::actor_work* hosting_actor<Handle>::work() const noexcept {
  return host_->work.get();
}

template <class Handle>
void hosting_actor<Handle>::launch(compat::executor* caller, bool /*lazy*/, bool /*hide*/) {
  const auto postponed_end = std::move(host_->postponed_end);
  if (host_->work) host_->work->launch();
  const bool hide =
      host_->is_too_late || host_->placement.enter(host_->work && host_->work->is_awaited());
  base::launch(host_->placement.executor(caller), false, hide);
}

template <class Handle>
compat::enqueued hosting_actor<Handle>::put_in_mailbox(caf::mailbox_element_ptr element,
                                                       compat::executor* caller) {
  if (cluster::rejects_blocking_sender(*element) || cluster::library_turn::bounces(*this, *element))
    return compat::enqueued(false);
  // CAF would end the actor at once on `kill`, and its monitors would fire while its shards run.
  if (auto& content = element->content(); host_->work && content.match_elements<caf::exit_msg>()) {
    const auto exit = content.get_as<caf::exit_msg>(0);
    if (compat::is_caf_error(exit.reason, caf::exit_reason::kill)
        && !compat::is_deterministic(this->home_system()))
      element = compat::make_element(
          nullptr, caf::make_message_id(),
          actors::call_msg{[this, exit] { stop_on_exit(*host_->work, exit); }});
  }
  return base::enqueue(std::move(element), host_->placement.executor(caller));
}

template <class Handle>
typename Handle::behavior_type hosting_actor<Handle>::make_behavior() {
  if (!host_->work) {
    this->quit(host_->failure);
    return Handle::behavior_type::make_empty_behavior();
  }
  compat::set_exit_handler(this, [this](const caf::exit_msg& exit) {
    cluster::library_turn::hold_sender(this->current_sender());
    if (exit.reason) stop_on_exit(*host_->work, exit);
  });
  cluster::ignore_down_messages(*this);
  // CAF's own handler would end the actor at once, and the peers would not learn of it.
  compat::set_error_handler(this, [this](const caf::error& error) {
    cluster::library_turn::hold_sender(this->current_sender());
    actors::notify({notice_level::warning,
                    "message_lost",
                    errc::none,
                    {},
                    {},
                    std::string{this->name()} + " has ignored an error that was sent to it ("
                        + render(error) + "): to stop it, send an exit message"});
  });
  this->do_become(host_->work->make_behavior(), true);
  host_->work->start();
  return Handle::behavior_type::make_empty_behavior();
}

template <class Handle>
void hosting_actor<Handle>::on_exit() {
  if (host_->work) host_->work->exited();
  cluster::library_turn::hold_unread_senders(*this);
}

template <class Handle>
void hosting_actor<Handle>::on_cleanup(const caf::error& reason) {
  cluster::library_turn::hold_unread_senders(*this);
  base::on_cleanup(reason);
  if (!host_->is_too_late) host_->placement.leave();
}

template class hosting_actor<tracker_actor>;
template class hosting_actor<node_actor>;

} // namespace rollcall::detail
