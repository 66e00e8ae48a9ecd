#include "actors/service/tracker_exit.hpp"

#include "actors/callbacks/notices.hpp"
#include "actors/messages/access.hpp"
#include "actors/tracker/supervisor.hpp"

namespace rollcall::actors {

void at_tracker_exit(const detail::any_tracker& lobby, const exit_callback& notify_exit) {
  if (auto* const home = access::state_of(lobby.value)) return home->down().wait(notify_exit);
  auto* const actor = lobby.actor ? caf::actor_cast<caf::abstract_actor*>(lobby.actor) : nullptr;
  if (dynamic_cast<tracker_impl*>(actor) == nullptr)
    return notify_exit(find_tracker(lobby.actor).error());
  actor->attach_functor([notify_exit](const caf::error& why) { notify_exit(why); });
}

std::shared_ptr<dependents> add_dependent(const detail::any_tracker& lobby,
                                          const caf::actor_addr& who) {
  if (lobby.value && lobby.actor) {
    auto all = supervisor::of(*caf::actor_cast<caf::abstract_actor*>(lobby.actor)).its_dependents();
    all->add(who);
    return all;
  }
  if (lobby.actor
      && dynamic_cast<tracker_impl*>(caf::actor_cast<caf::abstract_actor*>(lobby.actor)) == nullptr)
    notify_misuse({}, {},
                  "an actor gets an exit message, because its own_presence or follow has the "
                  "handle of a remote tracker or of a shard: start a node and a tracker in this "
                  "process, and pass that tracker");
  at_tracker_exit(lobby, [who, source = lobby.actor.address()](const caf::error& why) {
    send_exit_message(who, {source, why});
  });
  return nullptr;
}

void end_rejected(const tracker_state& home, const caf::actor_addr& who, const caf::error& why) {
  if (code_of(why) != errc::draining) // That is part of each deploy.
    notify({notice_level::warning, "warning", code_of(why), home.node_name(), home.name(),
            "an actor gets an exit message, because its own_presence or follow was rejected: "
                + text_of(why)});
  send_exit_message(who, {{}, why});
}

} // namespace rollcall::actors
