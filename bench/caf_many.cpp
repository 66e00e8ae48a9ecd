// Bulk writes, through actors, on a node that sends its changes to another one over loopback.
//
// track_many: 100,000 presences of one actor into one topic. Until the call returns; counter
// `at_peer`: presences a second until the other node shows all of them, too.
// untrack_many: the actor leaves, and its 100,000 presences with it.
#include "bench/population.hpp"
#include "bench/rows.hpp"
#include "rollcall/rollcall.hpp"

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <iostream>
#include <random>
#include <string>
#include <thread>
#include <vector>

namespace {

using namespace rollcall;
using namespace rollcall::bench;
using steady = std::chrono::steady_clock;

constexpr std::uint32_t many = 100'000;

template <class T>
T must(expected<T> x) {
  if (x) return std::move(*x);
  std::cerr << "rollcall_bench: " << render(x.error()) << '\n';
  std::abort();
}
void must(const expected<void>& x) {
  if (x) return;
  std::cerr << "rollcall_bench: " << render(x.error()) << '\n';
  std::abort();
}

class node {
public:
  explicit node(std::string name, std::vector<std::string> seeds = {})
      : here_(
          must(start_cluster(system_, {.node_name = std::move(name), .seeds = std::move(seeds)}))),
        tracker_(must(start_tracker(system_, tracker_spec{nullptr, {.name = "bench"}}, here_))) {}
  ~node() {
    caf::anon_send_exit(who_, caf::exit_reason::user_shutdown);
    must(tracker_.stop());
    must(here_.stop());
  }
  const std::string& address() const { return here_.listen(); }
  const tracker& get() const { return tracker_; }
  const caf::actor& who() const { return who_; }
  /// Waits until the topic has that many presences.
  void shows(std::size_t n) const {
    while (tracker_.count(topic) != n) std::this_thread::sleep_for(std::chrono::microseconds{200});
  }

private:
  config config_;
  caf::actor_system system_{config_};
  caf::actor who_ = system_.spawn([]() -> caf::behavior { return {[](caf::unit_t) {}}; });
  cluster_node here_;
  tracker tracker_;
};

struct two {
  node a{"a"}, b{"b", {a.address()}};
  two() {
    must(a.get().track(a.who(), "hall", "x"));
    while (b.get().count("hall") != 1) std::this_thread::sleep_for(std::chrono::milliseconds{1});
  }
};

void measure(benchmark::State& state, bool joins) {
  two both;
  std::mt19937 random{23};
  const auto order = shuffled(many, random);
  const meta data{{"name", "ada"}, {"status", "online"}};
  steady::duration seen{0};
  for (auto _ : state) {
    std::vector<std::string> keys;
    keys.reserve(order.size());
    for (const auto i : order) keys.push_back(key_of(i));
    const auto from = steady::now();
    must(both.a.get().track_many(both.a.who(), topic, std::move(keys), data));
    const auto came = steady::now();
    both.b.shows(many);
    if (joins) seen += steady::now() - from;
    const auto between = steady::now();
    must(both.a.get().untrack(both.a.who()));
    const auto left = steady::now();
    both.b.shows(0);
    if (!joins) seen += steady::now() - between;
    state.SetIterationTime(
        std::chrono::duration<double>(joins ? came - from : left - between).count());
  }
  state.SetItemsProcessed(state.iterations() * many);
  state.counters["at_peer"] =
      static_cast<double>(state.iterations()) * many / std::chrono::duration<double>(seen).count();
}

void track_many(benchmark::State& state) { measure(state, true); }
BENCHMARK(track_many)->UseManualTime()->Unit(benchmark::kMillisecond);
void untrack_many(benchmark::State& state) { measure(state, false); }
BENCHMARK(untrack_many)->UseManualTime()->Unit(benchmark::kMillisecond);

} // namespace
