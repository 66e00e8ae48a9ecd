// A device hub. Each connected device has one session, on any node. When a device reconnects, its
// new session replaces the old one. A command finds the session by the device's ID.
// Two actor systems stand for two hosts here.
#include <caf/all.hpp>
#include <fmt/format.h>

#include <chrono>
#include <rollcall/rollcall.hpp>
#include <stdexcept>
#include <string>
#include <thread>

using namespace std::chrono_literals;

namespace {

template <class T>
T checked(rollcall::expected<T> result) {
  if (!result) throw std::runtime_error(rollcall::render(result.error()));
  return std::move(*result);
}

/// A real session would own the connection to its device.
caf::behavior session(caf::event_based_actor* self, const std::string& node) {
  return {
      [node](const std::string& command) { return command + " done on node " + node; },
      [self](const rollcall::replaced_msg& news) {
        fmt::print("{} has moved to node {}\n", news.key, news.winner.replica.name);
        self->quit();
      },
  };
}

class hub {
public:
  explicit hub(const rollcall::cluster_options& options)
      : node_(checked(rollcall::find_node(system_.spawn<rollcall::node_impl>(options)))),
        tracker_(checked(rollcall::find_tracker(system_.spawn<rollcall::tracker_impl>(
            rollcall::tracker_options{.name = "hub"}, node_)))) {
    // A node that is ready has seen the existing claims, so its own claims beat them.
    if (const auto ready = rollcall::wait_until_ready(tracker_, node_); !ready)
      throw std::runtime_error(rollcall::render(ready.error()));
  }

  const std::string& address() const { return node_.listen(); }

  /// The session runs until it is replaced, or until the caller drops its handle.
  caf::actor connect(const std::string& device) {
    auto actor = system_.spawn(session, node_.name());
    checked(tracker_.claim(actor, "devices", device, {{"firmware", "2.1"}}));
    return actor;
  }

  /// Retries only while it is certain that the device has not got the command.
  std::string send(const std::string& device, const std::string& command) const {
    for (int attempt = 0; attempt < 20; ++attempt) {
      const auto reply = tracker_.ask<std::string>("devices", device, caf::make_message(command));
      if (reply) return *reply;
      if (rollcall::code_of(reply.error()) != rollcall::errc::not_delivered)
        return rollcall::render(reply.error());
      std::this_thread::sleep_for(50ms);
    }
    return device + " is offline";
  }

  void wait_for_exit(const caf::actor& actor) { caf::scoped_actor(system_)->wait_for(actor); }

private:
  rollcall::config config_;
  caf::actor_system system_{config_};
  rollcall::cluster_node node_;
  rollcall::tracker tracker_;
};

} // namespace

int main() try {
  hub a{{.node_name = "a"}};
  const auto first = a.connect("pump-7");

  hub b{{.node_name = "b", .seeds = {a.address()}}};
  fmt::print("{}\n", b.send("pump-7", "start")); // start done on node a

  // The device reconnects, and node a has not noticed that its connection is dead.
  const auto second = b.connect("pump-7");
  a.wait_for_exit(first);                       // pump-7 has moved to node b
  fmt::print("{}\n", a.send("pump-7", "stop")); // stop done on node b
  fmt::print("{}\n", a.send("pump-8", "stop")); // pump-8 is offline
} catch (const std::exception& failure) {
  fmt::print(stderr, "{}\n", failure.what());
  return 1;
}
