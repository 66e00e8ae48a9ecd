// Queries a tracker from other processes: from a plain CAF client, and from another cluster node.
// Each actor system below stands for one process.
#include "retrying_actor.hpp"

#include <caf/io/middleman.hpp>
#include <fmt/format.h>

#include <cstdint>
#include <rollcall/rollcall.hpp>
#include <stdexcept>
#include <string>
#include <utility>

using namespace rollcall;

namespace {

template <class T>
T value(caf::expected<T> x) {
  if (!x) throw std::runtime_error(render(x.error()));
  return std::move(*x);
}

void print_room(caf::actor_system& system, const reader_actor& reader, const char* who) {
  caf::scoped_actor self{system};
  send_request(self, reader, list_msg{"room:1"})
      .receive(
          [&](const presences_reply& reply) {
            for (const auto& p : reply.presences) fmt::print("{} sees {}\n", who, p.key);
          },
          [](const caf::error& why) { throw std::runtime_error(render(why)); });
}

/// This process is not a member of the cluster, and has no tracker.
void plain_client(std::uint16_t port) {
  config cfg;
  caf::actor_system system{cfg};
  auto reader = value(system.middleman().remote_actor<reader_actor>("127.0.0.1", port));
  print_room(system, reader, "the client");
}

/// Follows a room at the reader of another node, for as long as its own node runs.
struct follower : retrying_actor {
  follower(caf::actor_config& cfg, node_actor own, std::string other, subscription_callbacks to)
      : retrying_actor(cfg), node(std::move(own)), peer(std::move(other)), view(std::move(to)) {}

  caf::behavior make_behavior() override {
    monitored(node);
    subscribe();
    return {[this](caf::tick_atom) { subscribe(); },
            [this](const state_msg& state) {
              if (state.id == current) view.state(state.shard, state.presences);
            },
            [this](const diff_msg& diff) {
              if (diff.id == current) view.diff(diff.shard, *diff.changes);
            }};
  }
  void subscribe() {
    failures = 0; // The other node may be away for any length of time.
    const auto subscribe_at = [this](const reader_reply& found) {
      const auto keep = [this, found](const subscribe_reply& reply) {
        current = reply.id;
        reader = monitored(found.reader);
      };
      send_request(this, found.reader, subscribe_msg{.what = selection::topic, .text = "room:1"})
          .then(keep, or_retry());
    };
    send_request(this, node, find_reader_msg{peer, "lobby"}).then(subscribe_at, or_retry());
  }
  void on_down(const caf::actor_addr& who, const caf::error& why) override {
    if (node == who) return quit(why);
    current = 0;
    retry(why);
  }

  node_actor node;
  std::string peer;
  subscription_callbacks view;
  reader_actor reader;
  std::uint64_t current = 0; ///< The ID of the subscription.
};

/// This process is a member of the cluster, but has no tracker and no copy of the presences.
void other_node(const std::string& seed) {
  config cfg;
  caf::actor_system system{cfg};
  const auto node = system.spawn<node_impl>(cluster_options{.node_name = "b", .seeds = {seed}});
  const caf::scoped_actor self{system};
  const auto show = [waiting = caf::actor{self}](std::uint32_t, const std::vector<presence>& all) {
    for (const auto& p : all) fmt::print("node b sees {}\n", p.key);
    post(waiting, caf::ok_atom_v);
  };
  const auto ignore = [](std::uint32_t, const diff&) {};
  const auto actor = system.spawn<follower>(node, "a", subscription_callbacks{show, ignore});
  self->receive([](caf::ok_atom) {});
  self->send_exit(actor, caf::exit_reason::user_shutdown);
}

void run() {
  config cfg;
  caf::actor_system system{cfg};
  const auto node = system.spawn<node_impl>(cluster_options{.node_name = "a"});
  const auto lobby =
      find_tracker(system.spawn<tracker_impl>(tracker_options{.name = "lobby"}, node));
  if (!lobby) throw std::runtime_error(render(lobby.error()));
  const caf::scoped_actor ada{system};
  value(lobby->track(ada->address(), "room:1", "ada"));

  const auto port = value(system.middleman().publish(lobby->reader(), 0, "127.0.0.1"));
  plain_client(port);
  other_node(value(find_node(node)).listen());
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
