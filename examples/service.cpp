// A service skeleton to copy: options, a node, a tracker, signals, and a clean shutdown on every
// exit path. Each instance is tracked under "service:double", and shows the others.
//
//     example_service --rollcall.node-name=a --rollcall.listen=127.0.0.1:4001
//     example_service --rollcall.node-name=b --rollcall.seeds='["127.0.0.1:4001"]'
//
// --long-help lists all options, and --dump-config prints their values. They can also be set in
// CAF's config file.
#include <caf/all.hpp>
#include <fmt/format.h>

#include <chrono>
#include <csignal>
#include <cstdio>
#include <rollcall/rollcall.hpp>

namespace {

constexpr const char* topic = "service:double";

/// rollcall's options and those of the service.
struct service_config : rollcall::config {
  caf::timespan drain{0};

  service_config() {
    opt_group{custom_options_, "service"}.add(
        drain, "drain", "how long other nodes keep listing this one after SIGTERM");
    set("rollcall.name", "services"); // the tracker's name, the same on all nodes
  }
};

/// Shows who comes and goes, on all nodes.
class watcher : public rollcall::tracker_handler {
  void handle_diff(const rollcall::diff& changes) override {
    for (const auto& t : changes) {
      for (const auto& p : t.leaves) fmt::print("{}: {} left ({})\n", t.topic, p.key, p.reason);
      for (const auto& p : t.joins) fmt::print("{}: {} joined\n", t.topic, p.key);
    }
    std::fflush(stdout);
  }
};

/// The work itself. An actor system ends after its actors, so this one ends with its scope.
struct worker {
  explicit worker(caf::actor_system& system)
      : actor(system.spawn([]() -> caf::behavior { return {[](int x) { return 2 * x; }}; })) {}
  worker(const worker&) = delete;
  worker& operator=(const worker&) = delete;
  ~worker() { caf::anon_send_exit(actor, caf::exit_reason::user_shutdown); }

  caf::actor actor;
};

int fail(const caf::error& why) {
  fmt::print(stderr, "{}\n", rollcall::render(why));
  return 1;
}

} // namespace

int main(int argc, char** argv) {
  // First of all: threads inherit the mask, so only `sigwait` below takes these signals.
  sigset_t ends;
  sigemptyset(&ends);
  sigaddset(&ends, SIGINT);
  sigaddset(&ends, SIGTERM);
  pthread_sigmask(SIG_BLOCK, &ends, nullptr);

  service_config cfg;
  if (const auto why = cfg.parse(argc, argv)) return fail(why);
  if (cfg.helptext_printed()) return 0;
  const auto cluster = rollcall::read_cluster_options(cfg);
  if (!cluster) return fail(cluster.error());
  const auto options = rollcall::read_tracker_options(cfg);
  if (!options) return fail(options.error());

  caf::actor_system system{cfg};
  const worker mine{system}; // ends after the tracker, so that its leave is that of the node
  const auto node = rollcall::find_node(system.spawn<rollcall::node_impl>(*cluster));
  if (!node) return fail(node.error());
  const auto started = rollcall::find_tracker(
      system.spawn<rollcall::tracker_impl>(rollcall::make_handler<watcher>(), *options, *node));
  if (!started) return fail(started.error());
  const rollcall::scoped_tracker services{*started}; // stops it before the worker exits

  const auto tracked = services->track(mine.actor, topic, node->name());
  if (!tracked) return fail(tracked.error());
  fmt::print("{} listens at {}\n", node->name(), node->listen());
  std::fflush(stdout);

  int signal = 0;
  sigwait(&ends, &signal);
  if (cfg.drain.count() > 0) {
    const auto lease = std::chrono::duration_cast<rollcall::millis>(cfg.drain);
    if (const auto told = services->drain(lease); !told) return fail(told.error());
  }
  fmt::print("{} ends\n", node->name());
  return 0; // `services` says bye, so other nodes drop our presences now; then `node` ends
}
