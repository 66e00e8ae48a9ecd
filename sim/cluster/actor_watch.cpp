#include "sim/cluster/actor_watch.hpp"

#include "cluster/runtime/user_code.hpp"
#include "rollcall/error.hpp"
#include "sim/cluster/scheduler.hpp"

namespace rollcall::cluster::simulated {

namespace {

/// CAF has no getter for the exception handler.
struct handler_access : caf::scheduled_actor {
  static exception_handler& of(caf::scheduled_actor& actor) {
    return actor.*&handler_access::exception_handler_;
  }
};

struct reporting_handler {
  scheduler* loop;
  caf::scheduled_actor::exception_handler original;

  caf::error operator()(caf::scheduled_actor* self, std::exception_ptr& thrown) const {
    loop->report_exception(fmt::format("actor {}", self->id()), exception_message(thrown));
    return original(self, thrown);
  }
};

} // namespace

void watch_actor(process& home, caf::scheduled_actor& actor) {
  if (auto& handler = handler_access::of(actor); handler.target<reporting_handler>() == nullptr)
    handler = reporting_handler{&home.loop, std::move(handler)};
  if (actor.getf(caf::abstract_actor::is_initialized_flag)) return;
  actor.attach_functor([&home, id = actor.id()](const caf::error& reason) {
    if (reason && reason != caf::exit_reason::user_shutdown)
      home.loop.record(trace_log::kind::exit, home.machine.name,
                       fmt::format("exit of actor {}: {}", id, render(reason)));
  });
}

} // namespace rollcall::cluster::simulated
