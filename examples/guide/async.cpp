// Calls a tracker without blocking from code that is not an actor.
#include <caf/all.hpp>
#include <fmt/format.h>

#include <future>
#include <rollcall/rollcall.hpp>

int main() {
  std::promise<void> done;
  rollcall::config cfg;
  caf::actor_system system{cfg};
  auto actor = system.spawn<rollcall::tracker_impl>(rollcall::tracker_options{.name = "fleet"});
  auto fleet = rollcall::find_tracker(actor);
  if (!fleet) return 1;
  const rollcall::scoped_tracker guard{*fleet};

  auto accepted = fleet->async(rollcall::track_lease_msg{"sensors", "sensor-1", {}, 600'000},
                               [&](const rollcall::expected<rollcall::lease_reply>& reply) {
                                 if (reply) fmt::print("sensor-1 is tracked\n");
                                 done.set_value();
                               });
  if (!accepted) return 1;
  done.get_future().wait();

  auto future = fleet->async(rollcall::count_msg{"sensors"});
  if (const auto reply = future.get()) fmt::print("{} sensor\n", reply->count);
  return 0;
}
