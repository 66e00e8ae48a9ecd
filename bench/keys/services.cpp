// Measures typed services: the CPU time of a request beside that of an ask, the jobs that fail when
// a worker or a node has a fault, and the CPU time of workers that retire at once.
//
//     rollcall_service_bench
#include "cluster/runtime/caf_actors.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <ctime>
#include <deque>
#include <rollcall/rollcall.hpp>
#include <rollcall/testing.hpp>
#include <thread>

using namespace rollcall;
using namespace std::chrono_literals;

namespace {

using job_actor = compat::typed_actor<caf::result<std::int32_t>(std::int32_t)>;
using worker_actor = compat::extended<job_actor, caf::result<void>(caf::tick_atom),
                                      caf::result<void>(caf::close_atom)>;

[[noreturn]] void give_up(const caf::error& why) {
  fmt::print(stderr, "rollcall_service_bench: {}\n", render(why));
  std::_Exit(EXIT_FAILURE);
}

/// It does one job at a time. Without a job time, it replies at once.
worker_actor::behavior_type worker(worker_actor::pointer self, const tracker& lobby,
                                   const std::string& key, millis job_time) {
  const own_presence me{self, lobby};
  me.set("workers", key);
  const auto queue = std::make_shared<std::deque<caf::typed_response_promise<std::int32_t>>>();
  const auto begin_job = [=] {
    compat::delayed_send(self, worker_actor{self}, job_time, caf::tick_atom_v);
  };
  return {[=](std::int32_t job) -> caf::result<std::int32_t> {
            if (job_time == 0ms) return job;
            if (queue->empty()) begin_job();
            return queue->emplace_back(self->make_response_promise<std::int32_t>());
          },
          [=](caf::tick_atom) {
            queue->front().deliver(std::int32_t{0});
            queue->pop_front();
            if (!queue->empty()) begin_job();
          },
          [=](caf::close_atom) { me.retire([self] { self->quit(); }); }};
}

double cpu_seconds_of(const std::function<void()>& work) {
  const auto began = std::clock();
  work();
  return static_cast<double>(std::clock() - began) / CLOCKS_PER_SEC;
}

/// Returns the medians of alternating rounds.
std::array<double, 2> compare(const std::function<double()>& one,
                              const std::function<double()>& other) {
  constexpr std::size_t rounds = 15;
  std::array<std::array<double, rounds>, 2> all{};
  for (std::size_t i = 0; i < rounds; ++i) {
    all[0][i] = one();
    all[1][i] = other();
  }
  for (auto& series : all) std::ranges::sort(series);
  return {all[0][rounds / 2], all[1][rounds / 2]};
}

/// One node with that many workers.
struct local_pool {
  explicit local_pool(std::size_t size) {
    while (workers.size() != size)
      workers.push_back(system.spawn(worker, *lobby, std::to_string(workers.size()), 0ms));
    while (lobby->count("workers") != size) std::this_thread::sleep_for(1ms);
  }

  /// Returns the CPU time of a request in microseconds, with 64 in flight.
  template <class Reply, class Receiver, class Make>
  double time_requests(const Receiver& to, Make make) {
    constexpr std::int32_t count = 20'000;
    std::int32_t sent = 0;
    std::function<void(caf::event_based_actor*)> next = [&](caf::event_based_actor* self) {
      if (sent == count) return;
      send_request(self, to, make(sent++), caf::infinite)
          .then([&next, self](const Reply& /*reply*/) { next(self); }, give_up);
    };
    return 1e6 / count * cpu_seconds_of([&] {
             caf::scoped_actor(system)->wait_for(system.spawn([&](caf::event_based_actor* self) {
               for (int i = 0; i < 64; ++i) next(self);
             }));
           });
  }

  double retire_all() {
    return cpu_seconds_of([this] {
      for (const auto& one : workers) compat::anon_send(one, caf::close_atom_v);
      caf::scoped_actor(system)->wait_for(workers);
    });
  }

  config cfg;
  caf::actor_system system{cfg};
  scoped_tracker lobby{*start_tracker(system, {}, {.name = "fleet"})};
  std::vector<worker_actor> workers;
};

void measure_requests(std::size_t size) {
  local_pool pool{size};
  const service<job_actor> workers{"workers"};
  const auto report = [&](const char* what, const job_actor& handle, auto make_ask) {
    const auto [ours, base] =
        compare([&] { return pool.time_requests<std::int32_t>(handle, std::identity{}); },
                [&] { return pool.time_requests<ask_reply>(*pool.lobby, make_ask); });
    fmt::print("{}, {} workers: {:.2f} us against {:.2f} us, ratio {:.2f}\n", what, size, ours,
               base, ours / base);
  };
  report("any against ask_any_msg", workers.any(*pool.lobby),
         [](std::int32_t job) { return ask_any_msg{"workers", caf::make_message(job)}; });
  report("by_key against ask_msg", workers.by_key(*pool.lobby, "1"),
         [](std::int32_t job) { return ask_msg{"workers", "1", caf::make_message(job)}; });
}

/// Three virtual nodes have two workers each. One node sends 100 jobs of 30 ms each second.
void count_failures(std::string_view fault, millis first_job_time) {
  testing::cluster net{
      1, 3, [&](caf::actor_system& system, const cluster_options& options) {
        const auto lobby = *find_tracker(system.spawn<tracker_impl>(
            tracker_options{.name = "fleet"}, system.spawn<node_impl>(options)));
        for (const auto& key : {options.node_name + "1", options.node_name + "2"}) {
          const auto one = system.spawn(worker, lobby, key, key == "c1" ? first_job_time : 30ms);
          system.registry().put(one.id(), one);
        }
      }};
  net.advance(8s);
  if (fault == "hung node") net.pause("c");
  const auto any = service<job_actor>{"workers"}.any(*find_tracker(net.system("a"), "fleet"));
  int failed = 0;
  for (std::int32_t job = 0; job < 1000; ++job) {
    net.system("a").spawn([&, job](caf::event_based_actor* self) {
      send_request(self, any, job)
          .then([](std::int32_t /*reply*/) {}, [&](const caf::error& /*why*/) { ++failed; });
    });
    net.advance(10ms);
  }
  net.advance(7s);
  fmt::print("{}: {} of 1000 jobs fail\n", fault, failed);
}

} // namespace

int main() {
  measure_requests(4);
  measure_requests(10'000);
  const auto [many, few] = compare([] { return local_pool{10'000}.retire_all(); },
                                   [] { return local_pool{1000}.retire_all(); });
  fmt::print("10000 workers retire against 1000: {:.1f} ms against {:.1f} ms, ratio {:.2f}\n",
             many * 1e3, few * 1e3, many / few);
  count_failures("hung node", 30ms);
  count_failures("hung worker", 24h);
  count_failures("slow worker", 300ms);
}
