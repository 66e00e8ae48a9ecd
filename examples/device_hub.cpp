// A device hub. Each connected device has one session, on any node. When a device reconnects, its
// new session replaces the old one. A command finds the session by the device's ID.
// Two actor systems stand for two hosts here.
#include <caf/all.hpp>
#include <fmt/format.h>

#include <chrono>
#include <rollcall/service.hpp>
#include <stdexcept>
#include <string>
#include <thread>

using namespace rollcall;
using namespace std::chrono_literals;

namespace {

template <class T>
T checked(expected<T> result) {
  if (!result) throw std::runtime_error(render(result.error()));
  return std::move(*result);
}

/// A real session would own the connection to its device, and close it when it exits.
caf::behavior device_session(caf::event_based_actor* self, const tracker& devices,
                             const std::string& device) {
  own_presence{self, devices}.claim("devices", device);
  return {
      [=](const std::string& command) { return command + " done on node " + devices.node_name(); },
      [=](const replaced_msg& news) {
        fmt::print("{} has moved to node {}\n", news.key, news.winner.replica.name);
        self->quit();
      },
  };
}

/// Retries only while it is certain that the device has not got the command.
std::string send_command(const tracker& devices, const std::string& device,
                         const std::string& command) {
  for (int attempt = 1; !devices.get_by_key("devices", device).empty(); ++attempt) {
    const auto reply = devices.ask<std::string>("devices", device, caf::make_message(command));
    if (reply) return *reply;
    if (code_of(reply.error()) != errc::not_delivered || attempt == 100)
      return render(reply.error());
    std::this_thread::sleep_for(100ms);
  }
  return devices.running() ? device + " is offline" : "the tracker has stopped";
}

class hub {
public:
  explicit hub(const cluster_options& options)
      : node_(checked(find_node(system_.spawn<node_impl>(options)))),
        tracker_(checked(
            find_tracker(system_.spawn<tracker_impl>(tracker_options{.name = "hub"}, node_)))) {
    // Until it is ready, a node would take the devices of other nodes for offline.
    if (const auto ready = wait_until_ready(tracker_, node_); !ready)
      throw std::runtime_error(render(ready.error()));
  }

  const std::string& address() const { return node_.listen(); }

  /// The session runs until it is replaced, or until the caller drops its handle.
  caf::actor connect(const std::string& device) {
    return system_.spawn(device_session, tracker_, device);
  }

  std::string send(const std::string& device, const std::string& command) const {
    return send_command(tracker_, device, command);
  }

  void wait_for_device() const {
    while (tracker_.count("devices") == 0) std::this_thread::sleep_for(10ms);
  }
  void wait_for_exit(const caf::actor& actor) { caf::scoped_actor(system_)->wait_for(actor); }

private:
  config config_;
  caf::actor_system system_{config_};
  cluster_node node_;
  tracker tracker_;
};

} // namespace

int main() try {
  hub a{{.node_name = "a"}};
  const auto first = a.connect("pump-7");
  a.wait_for_device();

  hub b{{.node_name = "b", .seeds = {a.address()}}};
  fmt::print("{}\n", b.send("pump-7", "start")); // start done on node a

  // The device reconnects, and node a has not noticed that its connection is dead.
  const auto second = b.connect("pump-7");
  a.wait_for_exit(first);                       // pump-7 has moved to node b
  fmt::print("{}\n", a.send("pump-7", "stop")); // stop done on node b
  fmt::print("{}\n", a.send("pump-8", "stop")); // pump-8 is offline
  caf::anon_send_exit(second, caf::exit_reason::user_shutdown);
  return 0;
} catch (const std::exception& failure) {
  fmt::print(stderr, "{}\n", failure.what());
  return 1;
}
