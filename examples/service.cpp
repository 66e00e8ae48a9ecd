// A service skeleton to copy: supervision, sessions, a subscriber, and a drain on SIGTERM.
//
//     example_service --rollcall.node-name=a --rollcall.listen=127.0.0.1:4001
//     example_service --rollcall.node-name=b --rollcall.seeds='["127.0.0.1:4001"]'
//
// --long-help lists all options, and --dump-config prints their values.
#include "retrying_actor.hpp"

#include <fmt/format.h>

#include <csignal>
#include <map>
#include <rollcall/rollcall.hpp>
#include <set>
#include <unistd.h>

using namespace rollcall;

/// A real session would own a client's connection, and close it when it exits.
struct session : retrying_actor {
  session(caf::actor_config& cfg, std::string tracker, std::string key, std::string initial)
      : retrying_actor(cfg),
        tracker_name(std::move(tracker)),
        user(std::move(key)),
        status(std::move(initial)) {}

  caf::behavior make_behavior() override {
    return {[this](caf::tick_atom) { publish(); },
            [this](const std::string& new_status) {
              status = new_status;
              publish();
            }};
  }
  void publish() {
    const auto lobby = find_tracker(system(), tracker_name);
    if (!lobby) return retry(lobby.error());
    const auto track_if_absent = [this, lobby](const caf::error& why) {
      if (code_of(why) != errc::nopresence) return retry(why);
      send_request(this, *lobby, track_msg{address(), "room:1", user, {{"status", status}}})
          .then([this](const track_reply&) { failures = 0; }, or_retry());
    };
    send_request(this, *lobby, update_msg{address(), "room:1", user, {{"status", status}}})
        .then([this](const update_reply&) { failures = 0; }, track_if_absent);
  }

  std::string tracker_name, user, status;
};

struct room_view {
  void apply(const diff& changes) {
    for (const auto& room : changes) {
      for (const auto& p : room.leaves) {
        presences.erase(p.ref);
        if (p.last) fmt::print("{} is offline\n", p.key);
      }
      for (const auto& p : room.joins) {
        presences.emplace(p.ref, p);
        if (p.first) fmt::print("{} is online\n", p.key);
      }
    }
  }
  void reset(const std::vector<presence>& state) {
    std::set<std::string> before, now;
    for (const auto& [id, p] : std::exchange(presences, {})) before.insert(p.key);
    for (const auto& p : state) {
      presences.emplace(p.ref, p);
      if (now.insert(p.key).second && !before.erase(p.key)) fmt::print("{} is online\n", p.key);
    }
    for (const auto& key : before) fmt::print("{} is offline\n", key);
  }

  std::map<ref, presence> presences;
};

struct service : retrying_actor {
  service(caf::actor_config& cfg, cluster_options of_node, tracker_options of_tracker)
      : retrying_actor(cfg), node_options(std::move(of_node)), options(std::move(of_tracker)) {}

  caf::behavior make_behavior() override {
    start_what_is_down();
    return {
        [this](caf::tick_atom) { start_what_is_down(); },
        [this](const caf::actor& added) { tick(sessions[added.address()] = monitored(added)); },
        [this](const state_msg& state) { view.reset(state.presences); },
        [this](const diff_msg& diff) { view.apply(*diff.changes); },
        [this](caf::close_atom, caf::timespan time) { drain(time); },
    };
  }

  void start_what_is_down() {
    if (is_draining) return;
    if (!node) {
      node = monitored(spawn<node_impl>(node_options));
      if (const auto x = find_node(node)) fmt::print("{} listens at {}\n", x->name(), x->listen());
    }
    if (!lobby) {
      lobby = monitored(spawn<tracker_impl>(options, node));
      for (const auto& [id, one] : sessions) tick(one); // A new tracker is empty.
    }
    send_request(this, lobby, ready_msg{}, caf::infinite).then([this] { subscribe(); }, or_retry());
  }
  void on_down(const caf::actor_addr& who, const caf::error& why) override {
    if (sessions.erase(who) != 0) return; // The tracker removes its presence, unless it drains.
    fmt::print(stderr, "rollcall has exited: {}\n", render(why));
    if (code_of(why) == errc::name_in_use) return quit(why); // A restart would not help.
    if (node == who) node = nullptr;
    if (lobby == who) lobby = nullptr;
    retry(why);
  }

  void subscribe() {
    if (!lobby) return;
    failures = 0;
    const subscribe_msg request{
        .what = selection::topic, .text = "room:1", .id = 1, .first_and_last = true};
    send_request(this, lobby, request)
        .then([](const subscribe_reply&) {},
              [this](const caf::error& why) {
                if (code_of(why) != errc::bad_option) retry(why);
              });
  }

  void drain(caf::timespan time) {
    is_draining = true;
    if (!lobby) return quit(); // Between two restarts, there is nothing to drain.
    send_request(this, lobby, drain_msg{static_cast<std::uint64_t>(time / millis{1})})
        .then([this] { quit(); }, [this](const caf::error& why) { quit(why); });
  }
  void on_exit() override {
    for (const auto& [id, one] : sessions) send_exit(one, caf::exit_reason::user_shutdown);
    sessions.clear();
    send_exit(node, caf::exit_reason::user_shutdown); // This also stops the tracker.
  }

  cluster_options node_options;
  tracker_options options;
  node_actor node;
  tracker_actor lobby;
  std::map<caf::actor_addr, caf::actor> sessions;
  room_view view;
  bool is_draining = false;
};

struct service_config : config {
  service_config() {
    opt_group{custom_options_, "service"}.add(drain, "drain", "how long users have to reconnect");
    set("rollcall.name", "lobby");
  }
  caf::timespan drain = std::chrono::seconds{30};
};

int main(int argc, char** argv) {
  // Threads inherit this mask, so only `sigwait` takes these signals.
  sigset_t signals;
  sigemptyset(&signals);
  for (const int number : {SIGINT, SIGTERM}) sigaddset(&signals, number);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  std::setvbuf(stdout, nullptr, _IOLBF, BUFSIZ);

  const auto fail = [](const caf::error& why) {
    return fmt::print(stderr, "{}\n", render(why)), 1;
  };
  service_config cfg;
  if (const auto why = cfg.parse(argc, argv)) return fail(why);
  if (cfg.helptext_printed()) return 0;
  const auto of_node = read_cluster_options(cfg);
  const auto options = read_tracker_options(cfg);
  if (!of_node || !options) return fail(of_node ? options.error() : of_node.error());

  std::promise<caf::error> exit_reason;
  caf::actor_system system{cfg};
  const auto server = system.spawn<service>(*of_node, *options);
  server->attach_functor([&](const caf::error& why) {
    exit_reason.set_value(why);
    kill(getpid(), SIGTERM); // If the service gives up, so does the process.
  });
  // Do this for each client that connects. Here, one user has the name of the node.
  post(server, system.spawn<session>(options->name, of_node->node_name, "here"));

  int received = 0;
  sigwait(&signals, &received);
  post(server, caf::close_atom_v, cfg.drain);
  const auto why = exit_reason.get_future().get();
  return why ? fail(why) : 0;
}
