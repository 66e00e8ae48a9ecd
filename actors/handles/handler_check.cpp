#include "rollcall/detail/handler_check.hpp"

#include "actors/shard/handler_host.hpp"
#include "rollcall/detail/caf_system.hpp"

namespace rollcall::detail {

bool runs_a_handler(const caf::actor_system& system) {
  return actors::handler_scope::inside(&system) || compat::is_scheduled_actor();
}

} // namespace rollcall::detail
