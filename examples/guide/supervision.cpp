// Kills the parts under the supervisor of supervisor.hpp in every order. Each time, another node
// must list the worker again.
#include "supervisor.hpp"

#include <algorithm>
#include <cstdlib>
#include <string>
#include <thread>

using namespace std::chrono_literals;

namespace {

/// Also hands out its node, tracker, shard or worker, by the first letter.
struct open_supervisor : supervisor {
  using supervisor::supervisor;
  caf::behavior make_behavior() override {
    const caf::message_handler parts{[this](const std::string& part) {
      const auto tracker = rollcall::find_tracker(jobs);
      if (part == "n") return caf::actor_cast<caf::actor>(node);
      if (part == "t") return caf::actor_cast<caf::actor>(jobs);
      if (part == "s") return tracker ? caf::actor_cast<caf::actor>(tracker->shard(0)) : nullptr;
      return worker;
    }};
    return parts.or_else(supervisor::make_behavior());
  }
};

} // namespace

int main() {
  rollcall::config here_config;
  rollcall::config there_config;
  caf::actor_system here{here_config};
  caf::actor_system there{there_config};
  const auto peer = there.spawn<rollcall::node_impl>(rollcall::cluster_options{.node_name = "b"});
  const auto witness = *rollcall::find_tracker(
      there.spawn<rollcall::tracker_impl>(rollcall::tracker_options{}, peer));
  const rollcall::cluster_options options{.node_name = "a",
                                          .seeds = {rollcall::find_node(peer)->listen()}};
  auto boss = here.spawn<open_supervisor>(options);

  const caf::scoped_actor self{here};
  const auto part = [&](char letter) {
    caf::actor result;
    rollcall::send_request(self, boss, std::string(1, letter), 1min)
        .receive([&](const caf::actor& x) { result = x; }, [](const caf::error&) { std::abort(); });
    return result;
  };
  const auto has_recovered = [&] {
    const auto jobs = rollcall::find_tracker(here, rollcall::tracker_options{}.name);
    const auto worker = part('w');
    const auto listed = witness.list("workers").to_vector();
    return jobs && jobs->stats() && worker && listed.size() == 1
           && listed[0].who.actor == worker.id() && listed == jobs->list("workers").to_vector();
  };
  std::string order = "nstw";
  const auto await_recovery = [&] {
    for (int waits = 0; !has_recovered(); std::this_thread::sleep_for(10ms))
      if (++waits == 6000) {
        fmt::print(stderr, "the worker is missing after the kills {}\n", order);
        std::_Exit(EXIT_FAILURE);
      }
  };
  do {
    for (const bool one_at_a_time : {true, false}) {
      for (const char letter : order) {
        if (const auto victim = part(letter)) {
          self->send_exit(victim, caf::exit_reason::kill);
          self->wait_for(victim);
        }
        if (one_at_a_time) await_recovery();
      }
      await_recovery();
    }
  } while (std::next_permutation(order.begin(), order.end()));
  // The supervisor itself can be replaced, too.
  self->send_exit(boss, caf::exit_reason::user_shutdown);
  boss = here.spawn<open_supervisor>(options);
  await_recovery();
  self->send_exit(boss, caf::exit_reason::user_shutdown);
  fmt::print("recovered from every order\n");
}
