// With WRONG_WORKER it must not compile, because the actor lacks a signature of its service.
#include <rollcall/rollcall.hpp>

using job_actor = rollcall::compat::typed_actor<caf::result<std::string>(std::string)>;
#ifdef WRONG_WORKER
using worker_actor = rollcall::compat::typed_actor<caf::result<bool>(std::string)>;
#else
using worker_actor = rollcall::compat::extended<job_actor, caf::result<void>(bool)>;
#endif

void list_worker(worker_actor::pointer self, const rollcall::own_presence& me) {
  me.set(rollcall::service<job_actor>{"pool"}.topic_for(self), "w");
}
