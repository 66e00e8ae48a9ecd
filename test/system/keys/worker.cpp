// One process of a typed service. It has a worker, and keeps eight jobs open at any worker.
// rolling.py sends it commands, and gets one line for each.
//
//     keys_worker NAME LISTEN [SEED...]
#include <atomic>
#include <iostream>
#include <rollcall/rollcall.hpp>

using namespace rollcall;
using namespace std::chrono_literals;

namespace {

using job_actor = compat::typed_actor<caf::result<std::uint64_t>(std::uint64_t)>;
using worker_actor = compat::extended<job_actor, caf::result<void>(caf::close_atom)>;

struct counts {
  std::atomic<bool> submits{true};
  std::atomic<std::uint64_t> sent{0};
  std::atomic<std::uint64_t> done{0};
  std::atomic<std::uint64_t> served{0};
};

/// It replies later, once a helper has.
worker_actor::behavior_type worker(worker_actor::pointer self, const tracker& lobby,
                                   counts* counted) {
  const own_presence me{self, lobby};
  me.set(service<job_actor>{"pool"}.topic_for(self), lobby.node_name());
  const auto helper = self->spawn<caf::detached>([](job_actor::pointer /*self*/) {
    return job_actor::behavior_type{[](std::uint64_t job) {
      std::this_thread::sleep_for(2ms);
      return job;
    }};
  });
  return {
      [=](std::uint64_t job) -> caf::result<std::uint64_t> {
        ++counted->served;
        auto promise = self->make_response_promise<std::uint64_t>();
        send_request(self, helper, job, caf::infinite).then([promise](std::uint64_t reply) mutable {
          promise.deliver(reply);
        });
        return promise;
      },
      [=](caf::close_atom) { me.retire([self] { self->quit(); }); }};
}

// NOLINTNEXTLINE(misc-no-recursion): the next call is in a response handler
void submit(caf::event_based_actor* self, const tracker& lobby, counts* counted) {
  if (!counted->submits) return;
  const service<job_actor> workers{"pool"};
  const std::uint64_t job = ++counted->sent;
  const auto to = job % 2 == 0 ? workers.any(lobby) : workers.sticky(lobby, std::to_string(job));
  send_request(self, to, job, 120s)
      .then(
          [=](std::uint64_t reply) {
            if (reply == job) ++counted->done;
            submit(self, lobby, counted);
          },
          [](const caf::error& why) { std::cerr << render(why) << '\n'; });
}

} // namespace

int main(int argc, char** argv) {
  counts counted;
  config cfg;
  caf::actor_system system{cfg};
  const scoped_node node{*start_cluster(
      system, {.node_name = argv[1], .listen = argv[2], .seeds = {argv + 3, argv + argc}})};
  const scoped_tracker lobby{*start_tracker(system, {}, {.name = "fleet", .pool_size = 2}, *node)};
  const auto own_worker = system.spawn(worker, *lobby, &counted);
  const caf::scoped_actor self{system};
  std::vector<caf::actor> callers;
  for (std::string command; std::getline(std::cin, command) && command != "stop";) {
    if (command == "submit")
      for (int i = 0; i < 8; ++i) callers.push_back(system.spawn(submit, *lobby, &counted));
    if (command == "finish") {
      counted.submits = false;
      self->wait_for(callers);
    }
    std::cout << lobby->count("pool") << ' ' << counted.served << std::endl;
  }
  compat::anon_send(own_worker, caf::close_atom_v);
  self->wait_for(own_worker);
  const bool has_stopped = lobby->stop() && node->stop();
  std::cout << counted.sent << ' ' << counted.done << ' ' << counted.served << std::endl;
  return has_stopped ? 0 : 1;
}
