// The skeleton of a service; device_hub/ adds sockets. If rollcall fails, it exits with status 1:
// let systemd or Kubernetes restart it.
//
//     all='--rollcall.cluster-name=chat --rollcall.seeds=["127.0.0.1:4001","127.0.0.1:4002"]'
//     example_service $all --rollcall.node-name=a --rollcall.listen=127.0.0.1:4001
//     example_service $all --rollcall.node-name=b --rollcall.listen=127.0.0.1:4002
#include <caf/all.hpp>
#include <fmt/format.h>

#include <rollcall/service.hpp>

namespace rc = rollcall;

/// A real session would own a client's connection, and close it when it exits.
caf::behavior session(caf::event_based_actor* self, const rc::tracker& lobby,
                      const std::string& user) {
  const rc::own_presence me{self, lobby};
  me.set("room:1", user, {{"status", "here"}});
  return {[=](const std::string& status) { me.set("room:1", user, {{"status", status}}); }};
}

caf::behavior announcer(caf::event_based_actor* self, const rc::tracker& lobby) {
  rc::follow(self, lobby, rc::on_topic("room:1"));
  return {[](const rc::diff_msg& diff) {
    for (const auto& room : *diff.changes) {
      for (const auto& p : room.leaves)
        if (p.last) fmt::print(stderr, "{} is offline\n", p.key);
      for (const auto& p : room.joins)
        if (p.first) fmt::print(stderr, "{} is online\n", p.key);
    }
  }};
}

template <class T>
T or_exit(const caf::expected<T>& result) {
  if (!result) {
    fmt::print(stderr, "{}\n", rc::render(result.error()));
    std::_Exit(1); // A return would wait for all actors, and CAF 0.17 would ignore its status.
  }
  if constexpr (!std::is_void_v<T>) return *result;
}

struct settings : rc::config {
  settings() { opt_group{custom_options_, "service"}.add(drain, "drain", "time to reconnect"); }
  caf::timespan drain = std::chrono::seconds{30};
};

void caf_main(caf::actor_system& system, const settings& cfg) {
  rc::catch_shutdown_signals();
  const auto cluster = or_exit(rc::read_cluster_options(cfg));
  const auto node = or_exit(rc::find_node(system.spawn<rc::node_impl>(cluster)));
  const auto options = or_exit(rc::read_tracker_options(cfg, {.name = "lobby"}));
  const auto lobby = or_exit(rc::find_tracker(system.spawn<rc::tracker_impl>(options, node)));
  fmt::print(stderr, "{} listens at {}\n", node.name(), node.listen());
  const auto board = system.spawn(announcer, lobby); // An actor runs while you keep its handle.
  const auto client = system.spawn(session, lobby, node.name()); // Spawn one for each connection.

  or_exit(rc::wait_for_shutdown_signal(lobby));
  or_exit(lobby.drain(std::chrono::ceil<rc::millis>(cfg.drain)));
  or_exit(lobby.stop()); // Sessions and followers exit with the tracker.
}

CAF_MAIN()
