// A spawned tracker runs until its actor system ends, and then says goodbye. The argument selects
// what the program does before that.
#include <caf/io/middleman.hpp>

#include <cstdlib>
#include <rollcall/rollcall.hpp>
#include <string_view>
#include <thread>
#include <unistd.h>

using namespace std::chrono_literals;

int main(int argc, char** argv) {
  using namespace rollcall;
  const std::string_view variant = argc > 1 ? argv[1] : "";
  constexpr uid_t nobody = 65534;
  if (variant == "unprivileged" && geteuid() == 0 && setuid(nobody) != 0) return EXIT_FAILURE;

  tracker_options options{.name = "lobby"};
  options.down_period = options.link_grace = 10min; // Only a goodbye removes the presence.
  config witness_config;
  caf::actor_system witness_system{witness_config};
  const auto seed = witness_system.spawn<node_impl>(cluster_options{.node_name = "witness"});
  const auto witness = find_tracker(witness_system.spawn<tracker_impl>(options, seed)).value();
  const auto lists = [&](std::size_t count) {
    for (int waits = 0; waits < 6000 && witness.count("room") != count; ++waits)
      std::this_thread::sleep_for(10ms);
    return witness.count("room") == count;
  };
  {
    config cfg;
    caf::actor_system system{cfg};
    const auto node = system.spawn<node_impl>(
        cluster_options{.node_name = "a", .seeds = {find_node(seed)->listen()}});
    if (!system.middleman().publish(system.spawn<tracker_impl>(options, node), 0, "127.0.0.1"))
      return EXIT_FAILURE;
    if (variant == "no_await") system.await_actors_before_shutdown(false);
    if (variant == "await_all") system.await_all_actors_done();
    if (variant == "await_others") caf::scoped_actor(system)->await_all_other_actors_done();
    const auto lobby = find_tracker(system, "lobby");
    if (!lobby || !lobby->with_timeout(1min).track_lease("room", "ada", {}, 1h) || !lists(1))
      return EXIT_FAILURE;
  }
  return lists(0) ? EXIT_SUCCESS : EXIT_FAILURE;
}
