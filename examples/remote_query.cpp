// Queries a tracker from a plain CAF client in another process, and from a node without a tracker.
// Each actor system below stands for one process.
#include <caf/all.hpp>
#include <caf/io/middleman.hpp>
#include <fmt/format.h>

#include <cstdint>
#include <rollcall/rollcall.hpp>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>

namespace rc = rollcall;

namespace {

template <class T>
T value(caf::expected<T> x) {
  if (!x) throw std::runtime_error(rc::render(x.error()));
  return std::move(*x);
}

void fail(const caf::error& why) { throw std::runtime_error(rc::render(why)); }

void print(const rc::presences_reply& reply) {
  for (const auto& p : reply.presences) fmt::print("the client sees {}\n", p.key);
}

/// This process is not a member of the cluster, and has no tracker.
void plain_client(std::uint16_t port) {
  rc::config cfg;
  caf::actor_system system{cfg};
  const caf::scoped_actor self{system};
  const auto reader = value(system.middleman().remote_actor<rc::reader_actor>("127.0.0.1", port));
  rc::send_request(self, reader, rc::list_msg{"room:1"}).receive(print, fail);
}

/// This process is a member of the cluster, but stores no presences.
void node_client(const std::string& seed) {
  rc::config cfg;
  caf::actor_system system{cfg};
  const caf::scoped_actor self{system};
  const rc::cluster_options options{.node_name = "b", .seeds = {seed}};
  const auto node = value(rc::find_node(system.spawn<rc::node_impl>(options)));
  while (value(node.stats()).links_up == 0)
    std::this_thread::sleep_for(std::chrono::milliseconds{10});

  const auto reader = value(node.find_reader("a", "lobby"));
  rc::send_request(self, reader, rc::list_msg{"room:1"}).receive(print, fail);
}

void run() {
  rc::config cfg;
  caf::actor_system system{cfg};
  const auto node = system.spawn<rc::node_impl>(rc::cluster_options{.node_name = "a"});
  const auto lobby =
      rc::find_tracker(system.spawn<rc::tracker_impl>(rc::tracker_options{.name = "lobby"}, node));
  if (!lobby) throw std::runtime_error(rc::render(lobby.error()));
  const caf::scoped_actor ada{system};
  value(lobby->track(ada->address(), "room:1", "ada"));

  const auto port = value(system.middleman().publish(lobby->reader(), 0, "127.0.0.1"));
  plain_client(port);
  node_client(value(rc::find_node(node)).listen());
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
