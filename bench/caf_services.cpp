// The names of service.hpp beside the plain messages that they replace. Each counter is the ratio
// of the medians of alternating rounds.
//
// sessions/N: N actors start at once, and join. `time` lasts until all are listed.
// followers/N: N members join a room one by one, and follow it. `cpu` is the CPU time of the
// process, and `memory` is the heap in use at the end.
#include "bench/rows.hpp"
#include "rollcall/service.hpp"

#include <benchmark/benchmark.h>

#include <algorithm>
#include <atomic>
#include <ctime>
#include <map>
#include <thread>

namespace {

using service_costs = std::map<std::string, double>;

struct service_round {
  rollcall::config settings;
  caf::actor_system system{settings};
  rollcall::scoped_tracker lobby{rollcall::start_tracker(system, {}, {.name = "lobby"}).value()};
  std::vector<caf::actor> actors;
};

/// On CAF 0.17, the timeout of a request keeps its actor alive, even after the reply.
void end_actors(const service_round& round) {
  for (const auto& one : round.actors) caf::anon_send_exit(one, caf::exit_reason::user_shutdown);
}

service_costs start_sessions(std::size_t count, bool is_plain) {
  service_round round;
  const auto start = std::chrono::steady_clock::now();
  for (std::size_t i = 0; i < count; ++i)
    round.actors.push_back(
        round.system.spawn([&, i](caf::event_based_actor* self) -> caf::behavior {
          const auto key = std::to_string(i);
          if (is_plain) {
            send_request(self, *round.lobby, rollcall::track_msg{self->address(), "room", key},
                         std::chrono::minutes{1})
                .then([](const rollcall::track_reply&) {});
            return {[](int) {}};
          }
          const rollcall::own_presence me{self, *round.lobby};
          me.set("room", key);
          return {[me](int) { me.untrack(); }};
        }));
  const auto rejected = [&] {
    const auto stats = is_plain ? round.lobby->stats() : rollcall::tracker_stats{};
    return stats ? stats->tracks_refused[rollcall::errc::limit_reached] : 0;
  };
  while (rejected() + round.lobby->count("room") < count)
    std::this_thread::sleep_for(std::chrono::milliseconds{1});
  const std::chrono::duration<double> time = std::chrono::steady_clock::now() - start;
  end_actors(round);
  return {{"time", time.count()}};
}

service_costs fill_room(std::size_t count, bool is_plain) {
  std::atomic<std::size_t> seen{0};
  service_round round;
  const auto member = [&](caf::event_based_actor* self) -> caf::behavior {
    const auto& lobby = *round.lobby;
    send_request(self, lobby,
                 rollcall::track_msg{self->address(), "room", std::to_string(self->id())})
        .then([](const rollcall::track_reply&) {});
    if (is_plain)
      send_request(self, lobby,
                   rollcall::subscribe_msg{{}, rollcall::selection::topic, "room", 0, true})
          .then([](const rollcall::subscribe_reply&) {});
    else
      follow(self, lobby, rollcall::on_topic("room"));
    return {
        [&seen](const rollcall::state_msg& state) { seen += state.presences.size(); },
        [&seen](const rollcall::diff_msg& diff) { seen += diff.changes->front().joins.size(); }};
  };
  const auto heap = rollcall::bench::heap_in_use();
  const auto start = std::clock();
  for (std::size_t members = 1; members <= count; ++members) {
    round.actors.push_back(round.system.spawn(member));
    while (seen < members * members) std::this_thread::sleep_for(std::chrono::milliseconds{1});
  }
  static_cast<void>(round.lobby->stats());
  service_costs costs{{"cpu", static_cast<double>(std::clock() - start)},
                      {"memory", rollcall::bench::heap_in_use() - heap}};
  static_cast<void>(round.lobby->stop()); // The members must not see each other leave.
  end_actors(round);
  return costs;
}

void service(benchmark::State& state, service_costs (*measure)(std::size_t, bool is_plain)) {
  std::map<std::string, std::map<bool, std::vector<double>>> samples;
  while (state.KeepRunning())
    for (const bool is_plain : {true, false})
      for (const auto& [name, value] : measure(static_cast<std::size_t>(state.range(0)), is_plain))
        samples[name][is_plain].push_back(value);
  const auto median = [](std::vector<double>& values) {
    std::ranges::sort(values);
    return values[values.size() / 2];
  };
  for (auto& [name, both] : samples)
    state.counters[name] = median(both[false]) / median(both[true]);
}
BENCHMARK_CAPTURE(service, sessions, start_sessions)->Arg(100'000)->Iterations(5);
BENCHMARK_CAPTURE(service, followers, fill_room)->Arg(2000)->Iterations(3);

} // namespace
