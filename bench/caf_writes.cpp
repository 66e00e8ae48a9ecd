// Acknowledged writes by 64 actors, each with one request in flight. track_by_actors tracks 100,000
// other actors in one topic, as peers/phoenix.exs does with processes, and starts again.
// In update_by_actors, each of the 64 updates its own presence, in a room of its own.
#include "bench/ignores_diffs.hpp"
#include "bench/population.hpp"
#include "bench/rows.hpp"
#include "rollcall/rollcall.hpp"

#include <latch>
#include <thread>

namespace {

struct writes {
  static constexpr std::ptrdiff_t actors = 64;
  static constexpr std::uint32_t per_actor = 100'000 / actors;

  rollcall::tracker_actor lobby;
  bool updates = false;
  std::vector<caf::actor> owners;
  std::atomic<std::uint32_t> tracked{0};
  rollcall::meta data{{"name", "ada"}, {"status", "online"}};
  std::latch done{actors};
  std::atomic<bool> failed{false};
};

template <class Message>
void write(caf::event_based_actor* self, const std::shared_ptr<writes>& run, std::uint32_t count) {
  using namespace rollcall;
  if (count == writes::per_actor) return run->done.count_down();
  const auto number = run->updates ? 0 : run->tracked++;
  const auto owner = run->updates ? self->address() : run->owners[number].address();
  const auto topic = run->updates ? std::to_string(self->id()) : "lobby";
  send_request(self, run->lobby, Message{owner, topic, bench::key_of(number), run->data})
      .then(
          [=](const reply_of<Message>& /*reply*/) {
            (run->updates ? write<update_msg> : write<track_msg>)(self, run, count + 1);
          },
          [run](const caf::error& /*why*/) {
            run->failed = true;
            run->done.count_down();
          });
}

void write_by_actors(benchmark::State& state, bool updates) {
  using namespace rollcall;
  config settings;
  caf::actor_system system{settings};
  const auto lobby = start_tracker(system, make_handler<bench::ignores_diffs>(), {.name = "bench"});
  if (!lobby) return state.SkipWithError("the tracker has not started");
  while (state.KeepRunningBatch(writes::actors * writes::per_actor)) {
    const auto run = std::make_shared<writes>();
    run->lobby = lobby->as_actor();
    run->updates = updates;
    state.PauseTiming();
    if (!updates) run->owners.resize(writes::actors * writes::per_actor);
    for (auto& one : run->owners)
      one = system.spawn<caf::lazy_init>([](caf::event_based_actor* /*self*/) -> caf::behavior {
        return {[](std::int32_t /*unused*/) {}};
      });
    state.ResumeTiming();
    std::vector<caf::actor> writers(writes::actors);
    for (auto& one : writers)
      one = system.spawn([run](caf::event_based_actor* self) -> caf::behavior {
        write<track_msg>(self, run, 0);
        return {[](std::int32_t /*unused*/) {}};
      });
    run->done.wait();
    state.PauseTiming();
    for (const auto& one : writers) {
      if (!lobby->untrack(one)) run->failed = true;
      caf::anon_send_exit(one, caf::exit_reason::user_shutdown);
    }
    for (const auto& one : std::exchange(run->owners, {}))
      caf::anon_send_exit(one, caf::exit_reason::user_shutdown);
    while (lobby->count("lobby") != 0) std::this_thread::sleep_for(std::chrono::milliseconds{1});
    state.ResumeTiming();
    if (run->failed) state.SkipWithError("a request has failed");
  }
  state.SetItemsProcessed(state.iterations());
  static_cast<void>(lobby->stop());
}

void track_by_actors(benchmark::State& state) { write_by_actors(state, false); }
BENCHMARK(track_by_actors)->UseRealTime();

void update_by_actors(benchmark::State& state) { write_by_actors(state, true); }
BENCHMARK(update_by_actors)->UseRealTime();

} // namespace
