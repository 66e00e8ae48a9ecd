// A broker of the application blocks CAF's network thread, which the links of node "a" share. That
// node must name the cause. Its peer must report that its own shutdown is not confirmed.
#include <caf/io/all.hpp>

#include <atomic>
#include <chrono>
#include <cstdlib>
#include <future>
#include <iostream>
#include <rollcall/rollcall.hpp>
#include <thread>

namespace {

using namespace std::chrono_literals;

bool becomes_true(const std::atomic<bool>& flag) {
  for (auto left = 60s / 10ms; left > 0 && !flag; --left) std::this_thread::sleep_for(10ms);
  return flag;
}

} // namespace

int main() {
  static std::atomic<bool> blocked{false};
  static std::atomic<bool> named_cause{false};
  static std::atomic<bool> named_peer{false};
  rollcall::send_notices_to([](const rollcall::notice& notice) {
    std::cout << to_string(notice) << '\n';
    const auto says = [&](const char* part) { return notice.text.contains(part); };
    if (notice.node == "a" && says("CAF's network thread")) named_cause = true;
    if (notice.what == "slow_end" && says("not confirmed by a")) named_peer = true;
  });
  rollcall::config first_config;
  rollcall::config second_config;
  caf::actor_system first{first_config};
  caf::actor_system second{second_config};
  const auto a = rollcall::start_cluster(first, {.node_name = "a"}).value();
  const auto b = rollcall::start_cluster(second, {.node_name = "b", .seeds = {a.listen()}}).value();
  const auto on_a = rollcall::start_tracker(first, {}, {}, a).value();
  const auto on_b = rollcall::start_tracker(second, {}, {}, b).value();
  if (!on_b.track_lease("room", "ada", {}, 1h)) std::abort();
  while (on_a.count("room") == 0) std::this_thread::sleep_for(10ms);

  std::promise<void> unblock;
  first.middleman().spawn_broker([until = unblock.get_future().share()](caf::io::broker* /*self*/) {
    blocked = true;
    until.wait();
  });
  const bool passed = becomes_true(blocked) && on_b.stop() && b.stop() && becomes_true(named_peer)
                      && becomes_true(named_cause);
  unblock.set_value();
  return on_a.stop() && a.stop() && passed ? EXIT_SUCCESS : EXIT_FAILURE;
}
