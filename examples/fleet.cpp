// A fleet of devices, and an operator who watches it. Devices send to a front end (HTTP,
// MQTT, …) without a permanent connection. So each device is a lease, which every message
// from the device renews. The operator is on another node. Two actor systems stand for two
// hosts here.
#include <caf/all.hpp>
#include <fmt/format.h>

#include <chrono>
#include <map>
#include <rollcall/rollcall.hpp>
#include <string>
#include <thread>

using namespace std::chrono_literals;

namespace {

constexpr const char* topic = "fleet:sensors";

/// Receives the messages of devices. Its leases end with its tracker, so a new tracker needs a new one.
class front_end {
public:
  explicit front_end(rollcall::tracker t) : tracker_(std::move(t)) {}

  /// Pass an error on to the device, which then tries again, perhaps at another node.
  caf::error sign_of_life(const std::string& device, int battery) {
    const rollcall::meta data{{"battery", battery}};
    if (const auto known = leases_.find(device); known != leases_.end()) {
      auto why = refresh(known->second, data);
      if (rollcall::code_of(why) != rollcall::errc::no_such_lease) return why;
    }
    const auto tracked = tracker_.track_lease(topic, device, data, 1s); // It is new, or has expired.
    if (!tracked) return tracked.error();
    leases_[device] = {tracked->lease, data};
    return {};
  }

private:
  struct sensor {
    rollcall::lease lease;
    rollcall::meta data;
  };

  caf::error refresh(sensor& listed, const rollcall::meta& data) {
    if (const auto renewed = tracker_.renew(listed.lease); !renewed) return renewed.error();
    if (data == listed.data) return {};
    if (const auto updated = tracker_.update(listed.lease, data); !updated) return updated.error();
    listed.data = data;
    return {};
  }

  rollcall::tracker tracker_;
  std::map<std::string, sensor> leases_;
};

void show(const char* when, const rollcall::tracker& view) {
  fmt::print("{}:", when);
  for (auto p : view.list(topic))
    fmt::print(" {} ({} %)", p.key(), p.meta()["battery"].as_int().value_or(-1));
  fmt::print("\n");
}

} // namespace

int main() {
  rollcall::config cfg_a, cfg_b;
  caf::actor_system system_a(cfg_a), system_b(cfg_b);
  auto a = rollcall::find_node(
      system_a.spawn<rollcall::node_impl>(rollcall::cluster_options{.node_name = "front"}));
  if (!a) return fmt::print("{}\n", rollcall::render(a.error())), 1;
  auto b = system_b.spawn<rollcall::node_impl>(
      rollcall::cluster_options{.node_name = "office", .seeds = {a->listen()}});
  const rollcall::tracker_options options{.name = "fleet"};
  auto front = rollcall::find_tracker(system_a.spawn<rollcall::tracker_impl>(options, *a));
  auto office = rollcall::find_tracker(system_b.spawn<rollcall::tracker_impl>(options, b));
  if (!front || !office || !rollcall::wait_until_ready(*office)) return 1;

  front_end devices(*front);
  // The first two devices continue to send; the third one stops after a while.
  const auto tell = [&](int battery, bool third) {
    auto why = devices.sign_of_life("sensor-1", battery);
    if (!why) why = devices.sign_of_life("sensor-2", 90);
    if (!why && third) why = devices.sign_of_life("sensor-3", 70);
    if (why) fmt::print(stderr, "{}\n", rollcall::render(why));
  };
  const auto tell_until = [&](int battery, bool third, auto done) {
    for (int i = 0; i < 600 && !done(); ++i) {
      tell(battery, third);
      std::this_thread::sleep_for(100ms);
    }
    return done();
  };
  bool ok = tell_until(80, true, [&] { return office->count(topic) == 3; });
  show("all", *office);
  ok = ok && tell_until(15, false, [&] { return office->count(topic) == 2; });
  show("sensor-3 is silent", *office);
  ok = ok && tell_until(100, true, [&] { return office->count(topic) == 3; });
  show("and back", *office);
  ok = ok && front->stop();
  fmt::print("after a stop: {}\n", to_string(rollcall::code_of(devices.sign_of_life("sensor-2", 90))));
  return ok ? 0 : 1;
}
