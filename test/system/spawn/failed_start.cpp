// A failed start and a failed tracker are reported on stderr, also if notices go to CAF's log,
// which is off by default.
#include <caf/all.hpp>

#include <rollcall/rollcall.hpp>

int main() {
  rollcall::send_notices_to_caf_log();
  rollcall::config config;
  caf::actor_system system{config};
  system.spawn<rollcall::tracker_impl>(rollcall::tracker_options{.pool_size = 0});
  const auto lobby = system.spawn<rollcall::tracker_impl>(rollcall::tracker_options{});
  if (!rollcall::find_tracker(lobby)->stats()) return 1;
  const caf::scoped_actor self{system};
  self->send_exit(lobby, caf::exit_reason::kill);
  self->wait_for(lobby);
}
