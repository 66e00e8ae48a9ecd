// rollcall_scheduler_bench [CAF OPTIONS]: what the scheduler of `rollcall::config` means for an
// application's own actors. It starts no tracker. Each figure is a line: NAME NANOSECONDS.
#include "rollcall/rollcall.hpp"

#include <chrono>
#include <ctime>
#include <future>
#include <iostream>
#include <thread>

namespace {

using namespace std::chrono_literals;
using stopwatch = std::chrono::steady_clock;

/// Lets the main thread sleep until that many actors have finished.
class countdown {
public:
  explicit countdown(int count) : left_(count) {}
  void finish_one() {
    if (--left_ == 0) done_.set_value();
  }
  void wait() const { is_done_.wait(); }

private:
  std::atomic<int> left_;
  std::promise<void> done_;
  std::shared_future<void> is_done_ = done_.get_future();
};
using shared_countdown = std::shared_ptr<countdown>;

void compute(int steps) {
  std::atomic<int> sum{0};
  while (sum.fetch_add(1, std::memory_order_relaxed) < steps) {
  }
}

caf::behavior player(caf::event_based_actor* /*self*/, const shared_countdown& game) {
  return {[game](std::int32_t left) -> caf::result<std::int32_t> {
    compute(200);
    if (left != 0) return left - 1;
    game->finish_one();
    return caf::delegated<std::int32_t>{};
  }};
}

/// Pairs of actors exchange messages.
void keep_busy(caf::actor_system& system) {
  constexpr int pairs = 64;
  const auto all = std::make_shared<countdown>(pairs);
  for (int i = 0; i < pairs; ++i)
    system.spawn([all](caf::event_based_actor* self) {
      rollcall::compat::send(self, self->spawn(player, all), std::int32_t{2000});
      return player(self, all);
    });
  all->wait();
}

/// One actor starts many. They all begin in the queue of its worker.
void fan_out(caf::actor_system& system) {
  constexpr int jobs = 500;
  const auto all = std::make_shared<countdown>(jobs);
  system.spawn([all](caf::event_based_actor* self) {
    for (int i = 0; i < jobs; ++i)
      self->spawn([all](caf::event_based_actor* /*job*/) {
        compute(20'000);
        all->finish_one();
      });
  });
  all->wait();
}

/// An actor blocks its worker until another worker has stolen the actor behind it.
void queue_behind_blocked(caf::actor_system& system) {
  const auto one = std::make_shared<countdown>(1);
  system.spawn([one](caf::event_based_actor* self) {
    self->spawn([one](caf::event_based_actor* /*queued*/) { one->finish_one(); });
    one->wait();
  });
  one->wait();
}

/// The pauses vary, so that the work begins at any phase of the workers' polls.
void print_mean(const char* name, caf::actor_system& system, void (*work)(caf::actor_system&),
                int rounds, stopwatch::duration pause) {
  stopwatch::duration sum{};
  for (int i = 0; i < rounds; ++i) {
    std::this_thread::sleep_for(pause + pause * i / rounds);
    const auto start = stopwatch::now();
    work(system);
    sum += stopwatch::now() - start;
  }
  std::cout << name << "_ns " << sum / rounds / 1ns << '\n';
}

void print_cpu_of_rare_jobs(caf::actor_system& system) {
  constexpr long jobs = 10;
  const auto start = std::clock();
  for (long i = 0; i < jobs; ++i, std::this_thread::sleep_for(70ms))
    system.spawn([](caf::event_based_actor* /*job*/) {});
  std::cout << "rare_job_cpu_ns " << (std::clock() - start) * (1s / 1ns / CLOCKS_PER_SEC) / jobs
            << '\n';
}

} // namespace

int main(int argc, char** argv) {
  rollcall::config cfg;
  if (const auto wrong = cfg.parse(argc, argv)) {
    std::cerr << rollcall::render(wrong) << '\n';
    return 2;
  }
  if (cfg.helptext_printed()) return 0;
  caf::actor_system system{cfg};
  print_mean("busy", system, keep_busy, 5, 1ms);
  print_mean("fan_out", system, fan_out, 10, 10ms);
  print_mean("behind_blocked", system, queue_behind_blocked, 200, 2ms);
  print_mean("behind_blocked_after_pause", system, queue_behind_blocked, 20, 40ms);
  print_cpu_of_rare_jobs(system);
  return 0;
}
