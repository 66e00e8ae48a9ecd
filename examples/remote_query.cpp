// Queries a tracker from other processes: from a plain CAF client, and from another cluster node.
// Each actor system below stands for one process.
#include <caf/all.hpp>
#include <caf/io/middleman.hpp>
#include <fmt/format.h>

#include <chrono>
#include <cstdint>
#include <rollcall/rollcall.hpp>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>

namespace {

template <class T>
T value(caf::expected<T> x) {
  if (!x) throw std::runtime_error(rollcall::render(x.error()));
  return std::move(*x);
}

void print_room(caf::actor_system& system, const rollcall::reader_actor& reader, const char* who) {
  caf::scoped_actor self{system};
  rollcall::send_request(self, reader, rollcall::list_msg{"room:1"})
      .receive(
          [&](const rollcall::presences_reply& reply) {
            for (const auto& p : reply.presences) fmt::print("{} sees {}\n", who, p.key);
          },
          [](const caf::error& why) { throw std::runtime_error(rollcall::render(why)); });
}

/// This process is not a member of the cluster, and has no tracker.
void plain_client(std::uint16_t port) {
  rollcall::config cfg;
  caf::actor_system system{cfg};
  auto reader = value(system.middleman().remote_actor<rollcall::reader_actor>("127.0.0.1", port));
  print_room(system, reader, "the client");
}

/// This process is a member of the cluster, but has no tracker and no copy of the presences.
void other_node(const std::string& seed) {
  rollcall::config cfg;
  caf::actor_system system{cfg};
  const auto node = rollcall::find_node(system.spawn<rollcall::node_impl>(
      rollcall::cluster_options{.node_name = "b", .seeds = {seed}}));
  if (!node) throw std::runtime_error(rollcall::render(node.error()));
  while (value(node->stats()).links_up == 0) // without a link, find_reader returns `unreachable`
    std::this_thread::sleep_for(std::chrono::milliseconds{10});
  auto reader = value(node->find_reader("a", "lobby"));
  print_room(system, reader, "node b");
}

void run() {
  rollcall::config cfg;
  caf::actor_system system{cfg};
  const auto node = system.spawn<rollcall::node_impl>(rollcall::cluster_options{.node_name = "a"});
  const auto lobby = rollcall::find_tracker(
      system.spawn<rollcall::tracker_impl>(rollcall::tracker_options{.name = "lobby"}, node));
  if (!lobby) throw std::runtime_error(rollcall::render(lobby.error()));
  const caf::scoped_actor ada{system};
  value(lobby->track(ada->address(), "room:1", "ada"));

  const auto port = value(system.middleman().publish(lobby->reader(), 0, "127.0.0.1"));
  plain_client(port);
  other_node(value(rollcall::find_node(node)).listen());
}

} // namespace

int main() {
  try {
    run();
  } catch (const std::exception& why) {
    fmt::print(stderr, "{}\n", why.what());
    return 1;
  }
  return 0;
}
