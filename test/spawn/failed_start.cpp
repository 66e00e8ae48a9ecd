// A failed start is reported on stderr, also if notices go to CAF's log, which is off by default.
#include <rollcall/rollcall.hpp>

int main() {
  rollcall::send_notices_to_caf_log();
  rollcall::config config;
  caf::actor_system system{config};
  system.spawn<rollcall::tracker_impl>(rollcall::tracker_options{.pool_size = 0});
}
