// A program that has chosen no log sink reports on stderr that it has dropped a dispatched message.
#include "cluster/caf/messages.hpp"
#include "cluster/wire/dispatch.hpp"

#include <caf/all.hpp>

#include <rollcall/rollcall.hpp>

int main() {
  rollcall::config config;
  caf::actor_system system{config};
  const auto lobby =
      *rollcall::find_tracker(system.spawn<rollcall::tracker_impl>(rollcall::tracker_options{}));
  const caf::scoped_actor self{system};
  if (!lobby.track(self, "room", "ada")) return 1;
  // One process knows all its types, so these are the bytes of none.
  rollcall::cluster::dispatches_received arrival{{}, 1};
  rollcall::cluster::append_dispatch(arrival.batch, "room", "\x7f");
  rollcall::compat::anon_send(caf::actor_cast<caf::actor>(lobby.shard(0)), arrival);
  return lobby.stop() ? 0 : 1;
}
