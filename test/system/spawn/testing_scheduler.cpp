// CAF 0.17: a tracker under the scheduler for tests follows its clock, and needs no stop.
#include "fixture_service.hpp"

#include <caf/scheduler/test_coordinator.hpp>

#include <cstdio>
#include <rollcall/rollcall.hpp>
#include <string>

namespace {

using namespace std::chrono_literals;

struct recorder : rollcall::tracker_handler {
  explicit recorder(std::string* to) : log(to) {}
  void handle_diff(const rollcall::diff& changes) override {
    for (const auto& one : changes.front().joins) *log += "+" + one.key;
    for (const auto& one : changes.front().leaves) *log += "-" + one.key;
  }
  std::string* log;
};

std::string run_once() {
  std::string log;
  rollcall::init_types();
  caf::actor_system_config config;
  config.set("scheduler.policy", caf::atom("testing"));
  caf::actor_system system{config};
  auto& scheduler = dynamic_cast<caf::scheduler::test_coordinator&>(system.scheduler());
  const auto lobby = system.spawn<rollcall::tracker_impl>(
      rollcall::make_handler<recorder>(&log), rollcall::tracker_options{.pool_size = 4});
  system.spawn([lobby](caf::event_based_actor* self) {
    rollcall::send_request(self, lobby, rollcall::track_msg{self->address(), "room", "ada"})
        .then([](const rollcall::track_reply&) {});
  });
  scheduler.run();
  if (!rollcall::find_tracker(lobby)->track_lease("room", "device", {}, 10s)) return "no lease";
  for (int second = 1; second <= 11; ++second) {
    scheduler.advance_time(1s);
    if (second == 9) log += " after 9 s ";
  }
  const auto plain =
      system.spawn<rollcall::tracker_impl>(rollcall::tracker_options{.name = "team"});
  std::string heard;
  const auto member = system.spawn(service_member, plain, &heard);
  scheduler.run();
  if (heard != "+ada any all ") return heard;
  const auto signal = rollcall::wait_for_shutdown_signal(plain);
  if (rollcall::code_of(signal.error()) != rollcall::errc::would_deadlock) return "no refusal";
  return log;
}

} // namespace

int main() {
  for (int run = 0; run < 1000; ++run)
    if (const auto log = run_once(); log != "+ada-ada+device after 9 s -device") {
      std::printf("run %d: %s\n", run, log.c_str());
      return 1;
    }
}
