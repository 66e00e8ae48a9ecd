// track_distinct: tracks through a shard, each answered when readers see it, with 64
// requests under way, into a topic that grows from 0 to 100,000 and starts again.
// echo_acknowledged: the same requests to an actor that only answers, which is the cost
// of CAF. Both run in turns, batch by batch, so that other load on the machine affects
// both. echo_detached: that actor has its own thread, as a shard has.
//
// Each presence has its own actor, and so a monitor.
#include "bench/ignores_diffs.hpp"
#include "bench/population.hpp"
#include "bench/rows.hpp"
#include "rollcall/rollcall.hpp"

#include <cstdlib>
#include <iostream>
#include <memory>
#include <semaphore>
#include <string>
#include <vector>

namespace {

using namespace rollcall;
using namespace rollcall::bench;

constexpr std::uint64_t window = 64;
constexpr std::uint64_t batch = 10'000;
constexpr std::uint64_t held_at_most = 100'000;

using echo_actor = compat::typed_actor<caf::result<track_reply>(track_msg)>;

echo_actor::behavior_type echo() {
  return {[](const track_msg&) { return track_reply{}; }};
}

caf::behavior stand_in() {
  return {[](caf::unit_t) {}};
}

// The requests of all clients, in order.
struct requests {
  std::vector<caf::actor_addr> who; ///< one for all, or one each
  std::vector<std::string> keys;
  meta data{{"name", "ada"}, {"status", "online"}};

  track_msg at(std::uint64_t i) const { return {who[i % who.size()], topic, keys[i], data}; }
};

// Gets a number, sends that many requests with `window` of them under way, and releases a semaphore
// after the last answer.
template <class Server>
struct client_state {
  std::shared_ptr<const requests> what;
  std::shared_ptr<std::binary_semaphore> finished;
  Server server;
  std::uint64_t first = 0, asked = 0, answered = 0, wanted = 0;

  void ask(caf::event_based_actor* self) {
    compat::request(self, server, caf::infinite, what->at(first + asked++))
        .then(
            [this, self](const track_reply&) {
              if (++answered == wanted)
                finished->release();
              else if (asked < wanted)
                ask(self);
            },
            [](const caf::error& e) {
              std::cerr << "rollcall_bench: a track failed: " << render(e) << '\n';
              std::abort();
            });
  }
};

template <class Server>
caf::behavior client(caf::event_based_actor* self, std::shared_ptr<const requests> what,
                     std::shared_ptr<std::binary_semaphore> finished, Server server) {
  auto state = std::make_shared<client_state<Server>>();
  state->what = std::move(what);
  state->finished = std::move(finished);
  state->server = std::move(server);
  // Starts with that request.
  return {[self, state](std::uint64_t first) {
    state->first = first;
    state->asked = state->answered = 0;
    state->wanted = batch;
    for (std::uint64_t i = 0; i < window; ++i) state->ask(self);
  }};
}

// An actor system with a tracker of one shard, an echo actor, and a client for each.
class arena {
public:
  explicit arena(std::size_t actors, bool detaches_echo = false) {
    auto started = start_tracker(system_, make_handler<ignores_diffs>(), {.name = "bench"});
    if (!started) fail(render(started.error()));
    tracker_ = *started;
    auto what = std::make_shared<requests>();
    for (std::size_t i = 0; i < actors; ++i) {
      tracked_.push_back(system_.spawn(stand_in));
      what->who.push_back(address_of(tracked_.back()));
    }
    for (std::uint64_t i = 0; i < held_at_most; ++i)
      what->keys.push_back(key_of(static_cast<std::uint32_t>(i)));
    const std::shared_ptr<const requests> shared = what;
    track_ = system_.spawn(client<shard_actor>, shared, finished_, tracker_.shard_for(topic));
    echo_server_ = detaches_echo ? system_.spawn<caf::detached>(echo) : system_.spawn(echo);
    echo_ = system_.spawn(client<echo_actor>, shared, finished_, echo_server_);
  }

  ~arena() {
    for (const auto& x : tracked_) stop(x);
    stop(track_);
    stop(echo_);
    stop(echo_server_);
    (void)tracker_.stop();
  }

  /// Runs another batch. Call `make_room` first.
  void track() {
    compat::anon_send(track_, held_);
    finished_->acquire();
    held_ += batch;
    if (tracker_.count(topic) != held_) fail("not all that was acknowledged is visible");
  }
  void make_room() {
    if (held_ < held_at_most) return;
    for (const auto& x : tracked_)
      if (!tracker_.untrack(x)) fail("untrack failed");
    held_ = 0;
  }
  void echo_all() {
    compat::anon_send(echo_, std::uint64_t{0});
    finished_->acquire();
  }

private:
  [[noreturn]] static void fail(const std::string& why) {
    std::cerr << "rollcall_bench: " << why << '\n';
    std::abort();
  }
  template <class Handle>
  static void stop(const Handle& x) {
    caf::anon_send_exit(x, caf::exit_reason::user_shutdown);
  }

  config config_;
  caf::actor_system system_{config_};
  tracker tracker_;
  std::shared_ptr<std::binary_semaphore> finished_ = std::make_shared<std::binary_semaphore>(0);
  std::vector<caf::actor> tracked_;
  std::uint64_t held_ = 0;
  caf::actor track_, echo_;
  echo_actor echo_server_;
};

void track_distinct(benchmark::State& state) {
  arena both(held_at_most);
  while (state.KeepRunningBatch(batch)) {
    both.track();
    state.PauseTiming();
    both.make_room();
    both.echo_all();
    state.ResumeTiming();
  }
  state.SetItemsProcessed(state.iterations());
}
BENCHMARK(track_distinct)->UseRealTime();

void echo_through(benchmark::State& state, bool detached) {
  arena both(1, detached);
  while (state.KeepRunningBatch(batch)) {
    both.echo_all();
    state.PauseTiming();
    both.track();
    both.make_room();
    state.ResumeTiming();
  }
  state.SetItemsProcessed(state.iterations());
}

void echo_acknowledged(benchmark::State& state) { echo_through(state, false); }
BENCHMARK(echo_acknowledged)->UseRealTime();

void echo_detached(benchmark::State& state) { echo_through(state, true); }
BENCHMARK(echo_detached)->UseRealTime();

} // namespace
