// Measures typed services: the CPU time of a request beside that of an ask, the jobs that fail when
// a worker or a node has a fault, the wait of jobs, and the CPU time of workers that retire at
// once.
//
//     rollcall_service_bench [virtual | hung]    only the exact figures, or only the last one
//     rollcall_service_bench live                a read of a `live_topic` beside one of a std::map
#include "cluster/runtime/caf_actors.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <ctime>
#include <deque>
#include <random>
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

/// Three virtual nodes with the tracker "fleet". The node "a" calls.
struct virtual_fleet {
  virtual_fleet() { net.advance(8s); }

  tracker on(const std::string& node) { return *find_tracker(net.system(node), "fleet"); }
  /// `serve` gets the actor and a job.
  template <class Serve>
  void hire(const std::string& node, const std::string& topic, const std::string& key,
            Serve serve) {
    const auto one = net.system(node).spawn([=, this](caf::event_based_actor* self) {
      own_presence{self, on(node)}.set(topic, key);
      const auto open = std::make_shared<std::deque<caf::response_promise>>();
      return caf::behavior{[=](std::int32_t job) -> caf::result<std::int32_t> {
                             open->push_back(self->make_response_promise());
                             serve(self, job);
                             return caf::delegated<std::int32_t>{};
                           },
                           [open](caf::tick_atom) {
                             open->front().deliver(std::int32_t{0});
                             open->pop_front();
                           },
                           [open](caf::close_atom) {
                             open->front().deliver(caf::make_error(caf::sec::runtime_error));
                             open->pop_front();
                           }};
    });
    net.system(node).registry().put(one.id(), one);
  }
  static void reply_after(caf::event_based_actor* self, millis time) {
    compat::delayed_send(self, caf::actor{self}, time, caf::tick_atom_v);
  }
  void submit(const job_actor& to, std::int32_t job) {
    net.system("a").spawn([=, this](caf::event_based_actor* self) {
      send_request(self, to, job, caf::infinite)
          .then([this](std::int32_t /*reply*/) { ++results; },
                [this](const caf::error& /*why*/) { ++results, ++failures; });
    });
  }
  void submit_and_wait(const job_actor& to) {
    const auto before = results;
    submit(to, 0);
    if (!net.run_until([&] { return results != before; })) give_up(errc::timed_out);
  }

  int results = 0;
  int failures = 0;
  testing::cluster net{1, 3, [](caf::actor_system& system, const cluster_options& options) {
                         system.spawn<tracker_impl>(tracker_options{.name = "fleet"},
                                                    system.spawn<node_impl>(options));
                       }};
};

/// Each job follows the result of the one before. A worker that crashes returns under its key.
void count_serial_failures(std::string_view fault) {
  std::function<void(caf::event_based_actor*, std::int32_t)> broken;
  virtual_fleet all;
  broken = [&](caf::event_based_actor* self, std::int32_t /*job*/) {
    if (fault == "fails") compat::send(self, caf::actor{self}, caf::close_atom_v);
    if (fault != "crashes") return;
    self->quit();
    all.hire("c", "workers", "c", broken);
  };
  all.hire("c", "workers", "c", broken);
  for (const auto* node : {"a", "b"})
    all.hire(node, "workers", node,
             [](auto* self, std::int32_t /*job*/) { virtual_fleet::reply_after(self, 20ms); });
  all.net.advance(1s);
  for (int job = 0; job < 900; ++job)
    all.submit_and_wait(service<job_actor>{"workers", 2s}.any(all.on("a")));
  fmt::print("one at a time, a worker {}: {} of 900 jobs fail\n", fault, all.failures);
}

/// Eight workers get 64 jobs each second, of 100 ms on average. Both times are exponential.
void measure_wait() {
  struct job {
    millis sent;
    millis length;
  };
  constexpr std::int32_t count = 4000;
  std::vector<job> jobs;
  std::array<millis, 8> busy_until{};
  millis waited{0};
  virtual_fleet all;
  for (std::size_t i = 0; i < busy_until.size(); ++i)
    all.hire(i < 4 ? "b" : "c", "workers", std::to_string(i), [&, i](auto* self, std::int32_t n) {
      const auto& got = jobs[static_cast<std::size_t>(n)];
      const auto began = std::max(all.net.now(), busy_until[i]);
      waited += began - got.sent;
      busy_until[i] = began + got.length;
      virtual_fleet::reply_after(self, busy_until[i] - all.net.now());
    });
  all.net.advance(1s);
  std::mt19937 dice{1}; // NOLINT(cert-msc32-c,cert-msc51-cpp): each run must have the same jobs
  const auto draw = [&](double mean) {
    return millis{std::lround(-mean * std::log((static_cast<double>(dice()) + 1) / 0x1p32))};
  };
  for (std::int32_t n = 0; n < count; ++n) {
    jobs.push_back({all.net.now(), draw(100)});
    all.submit(service<job_actor>{"workers"}.any(all.on("a")), n);
    all.net.advance(draw(1000. / 64));
  }
  all.net.advance(10s);
  fmt::print("at 80% load: {:.1f} ms of waiting for each job\n",
             static_cast<double>(waited.count()) / count);
}

/// The hung workers have as many open requests as they can get. Virtual time lets none expire.
void measure_hung_workers() {
  int taken = 0;
  virtual_fleet all;
  for (int i = 0; i < 1000; ++i) {
    all.hire("a", "hung", std::to_string(i),
             [&](auto* /*self*/, std::int32_t /*job*/) { ++taken; });
    all.hire("a", "healthy", std::to_string(i), [](auto* self, std::int32_t /*job*/) {
      compat::send(self, caf::actor{self}, caf::tick_atom_v);
    });
  }
  all.net.advance(1s);
  const auto hung = service<job_actor>{"hung"}.any(all.on("a"));
  for (int sent = 0; taken == sent; all.net.advance(0ms))
    for (int i = 0; i < 100; ++i, ++sent) compat::anon_send(hung, std::int32_t{0});
  const auto time_requests = [&](const job_actor& to) {
    return 1e6 / 20 * cpu_seconds_of([&] {
             for (int i = 0; i < 20; ++i) {
               all.submit(to, 0);
               all.net.advance(0ms);
             }
           });
  };
  const auto healthy = service<job_actor>{"healthy"}.any(all.on("a"));
  const auto [ours, base] =
      compare([&] { return time_requests(hung); }, [&] { return time_requests(healthy); });
  fmt::print("1000 hung workers against healthy ones: {:.2f} us against {:.2f} us, ratio {:.2f}\n",
             ours, base, ours / base);
}

void measure_cpu_time() {
  measure_requests(4);
  measure_requests(10'000);
  const auto [many, few] = compare([] { return local_pool{10'000}.retire_all(); },
                                   [] { return local_pool{1000}.retire_all(); });
  fmt::print("10000 workers retire against 1000: {:.1f} ms against {:.1f} ms, ratio {:.2f}\n",
             many * 1e3, few * 1e3, many / few);
}

void measure_in_virtual_time() {
  count_failures("hung node", 30ms);
  count_failures("hung worker", 24h);
  count_failures("slow worker", 300ms);
  for (const auto* fault : {"fails", "hangs", "crashes"}) count_serial_failures(fault);
  measure_wait();
}

struct agent {
  std::string name;
  std::int64_t chats = 0;
};

template <class Inspector>
auto inspect(Inspector& f, agent& x) {
#if CAF_MAJOR_VERSION >= 1
  return f.object(x).fields(f.field("name", x.name), f.field("chats", x.chats));
#else
  return f(x.name, x.chats);
#endif
}

/// Sums one field of 5,000 entries.
void measure_live_topic() {
  testing::cluster net{1, 1, [](caf::actor_system& system, const cluster_options& /*options*/) {
                         system.spawn<tracker_impl>(tracker_options{.name = "lobby"});
                       }};
  const auto lobby = *find_tracker(net.system("a"), "lobby");
  live_topic<agent> live;
  const auto board = net.system("a").spawn([&](caf::event_based_actor* self) {
    live = live_topic<agent>{self, lobby, "agents"};
    return caf::behavior{[&](const diff_msg& diff) { live.apply(diff); }};
  });
  // Both grow one entry at a time, as a list does whose users come one by one.
  std::map<std::string, agent> plain;
  for (std::int64_t i = 0; i < 5000; ++i) {
    const auto key = fmt::format("agent-{}", i * 7919 % 5000);
    const auto tracked = lobby.track(board, "agents", key, meta::from(plain[key] = {key, 1}));
    if (!tracked) give_up(tracked.error());
    net.advance(0s);
  }
  std::int64_t sum = 0;
  std::vector<double> ratios;
  for (int round = 0; round < 15; ++round) {
    const auto of_live = cpu_seconds_of([&] {
      for (int i = 0; i < 500; ++i)
        for (const auto& [key, devices] : live) sum += devices.front().value.chats;
    });
    const auto of_plain = cpu_seconds_of([&] {
      for (int i = 0; i < 500; ++i)
        for (const auto& [key, value] : plain) sum -= value.chats;
    });
    ratios.push_back(of_live / of_plain);
  }
  if (sum != 0) give_up(make_error(errc::ignored, "the live topic differs from the map"));
  std::ranges::sort(ratios);
  fmt::print("one field of 5,000 entries, live_topic to std::map: ratio {:.2f}\n", ratios[7]);
}

} // namespace

int main(int argc, char** argv) {
  const std::string_view only = argc > 1 ? argv[1] : "";
  if (argc == 2 && only == "live") return measure_live_topic(), 0;
  if (argc > 2 || (!only.empty() && only != "virtual" && only != "hung"))
    return fmt::print(stderr, "usage: rollcall_service_bench [virtual | hung | live]\n"), 2;
  if (only.empty()) measure_cpu_time();
  if (only != "hung") measure_in_virtual_time();
  if (only != "virtual") measure_hung_workers();
}
