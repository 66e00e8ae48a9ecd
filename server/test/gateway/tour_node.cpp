// One process of the tour (server/test/gateway/clients/tour.test.mjs). It runs the examples' own
// code, and takes commands as JSON Lines. What the examples print goes to stderr.
//
//     tour_node node --listen ADDRESS NAME CLUSTER ADVERTISE SEED...

// NOLINTBEGIN(bugprone-suspicious-include): each example is one file, for users to copy
#pragma push_macro("main") // script/lint renames it, too.
#undef main
#define main service_main
#include "examples/service.cpp"
#undef main
#define main recipes_main
#include "examples/guide/recipes.cpp"
#undef main
#define main fleet_main
#include "examples/fleet.cpp"
#pragma pop_macro("main")
// NOLINTEND(bugprone-suspicious-include)

#include "examples/device_hub/actors.hpp"

#include <csignal>
#include <iostream>
#include <unistd.h>

using namespace rollcall;

namespace {

std::string describe_tabs(const std::map<ref, presence>& presences) {
  std::multiset<std::string> tabs;
  for (const auto& [id, p] : presences)
    tabs.insert(fmt::format("{}:{}", p.key, p.meta.view()["status"].as_string().value_or("")));
  std::string result;
  for (const auto& tab : tabs) result += (result.empty() ? "" : ",") + tab;
  return result;
}

/// Keeps a copy of the room as the guide describes it.
caf::behavior room_copy(caf::event_based_actor* self, const tracker& lobby) {
  follow(self, lobby, on_prefix("room:"));
  const auto copy = std::make_shared<std::map<ref, presence>>();
  return {[copy](caf::get_atom) { return describe_tabs(*copy); },
          [copy](const diff_msg& diff) {
            for (const auto& room : *diff.changes) {
              for (const auto& p : room.leaves) copy->erase(p.ref);
              for (const auto& p : room.joins) copy->emplace(p.ref, p);
            }
          }};
}

/// The session of a device that answers at once.
class prompt_device : public device_session {
public:
  prompt_device(caf::actor_config& cfg, const tracker& lobby, const std::string& device)
      : device_session(cfg, lobby, device, 1h), node_(lobby.node_name()) {}

private:
  void write(const std::string& line) override {
    read(line == "hello" ? "hello idle" : "done " + line.substr(4) + " done on node " + node_);
  }

  std::string node_;
};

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
  return device + " is offline";
}

/// Starts a node and its tracker again each time that the tracker has exited. Returns the tracker
/// that runs at the shutdown signal.
expected<tracker> serve(caf::actor_system& system, const cluster_options& of_node,
                        const tracker_options& options, const auto& on_start) {
  for (const caf::scoped_actor self{system};;) {
    const auto node = system.spawn<node_impl>(of_node);
    const auto lobby = system.spawn<tracker_impl>(options, node);
    on_start(node, lobby);
    const auto signal = wait_for_shutdown_signal(lobby);
    if (signal) return find_tracker(lobby);
    if (code_of(signal.error()) == errc::name_in_use) return signal.error();
    self->send_exit(node, caf::exit_reason::user_shutdown);
    self->wait_for(node);
  }
}

/// All that begins and ends with one tracker.
struct service_run {
  node_actor node;
  tracker lobby;
  caf::actor board;
  caf::actor copy;
  front_end sensors{lobby};
  worker_actor worker{};
  std::map<std::string, caf::actor> tabs{};
  std::vector<caf::actor> devices{};
};

class tour_node {
public:
  explicit tour_node(const cluster_options& options)
      : main_([this, options] { serve_and_drain(options); }) {
    await_start();
  }
  ~tour_node() { shut_down(); }
  tour_node(const tour_node&) = delete;
  tour_node& operator=(const tour_node&) = delete;

  std::string run(const std::string& op, const std::string& key, const std::string& text) {
    const auto lobby = run_->lobby;
    if (op == "view") return view();
    if (op == "command") return send_command(lobby, key, text);
    if (op == "ask_all") return ask_workers();
    if (op == "count") return std::to_string(lobby.count(key));
    if (op == "open") // The key is USER/TAB.
      run_->tabs[key] = system_.spawn(session, lobby, key.substr(0, key.find('/')));
    if (op == "open" || op == "status") compat::anon_send(run_->tabs.at(key), text);
    if (op == "close") end(run_->tabs.at(key));
    if (op == "device") run_->devices.push_back(system_.spawn<prompt_device>(lobby, key));
    if (op == "battery") return render(run_->sensors.sign_of_life(key, std::stoi(text)));
    if (op == "work" && !run_->worker) run_->worker = system_.spawn(worker, lobby, key);
    if (op == "retire") retire(run_->worker);
    if (op == "job") system_.spawn(submit, lobby, key);
    if (op == "kill") kill_part(key);
    if (op == "drain") shut_down();
    return {};
  }

private:
  void serve_and_drain(const cluster_options& options) {
    const auto started = [this](const node_actor& node, const tracker_actor& lobby) {
      const std::lock_guard lock{mutex_};
      started_.emplace(node, or_exit(find_tracker(lobby)).with_timeout(1min));
      has_started_.notify_one();
    };
    const auto lobby =
        or_exit(serve(system_, options, {.name = "lobby", .link_grace = 15s}, started));
    or_exit(lobby.drain(10min));
    or_exit(lobby.stop());
  }
  void await_start() {
    std::unique_lock lock{mutex_};
    has_started_.wait(lock, [this] { return started_.has_value(); });
    const auto [node, lobby] = *std::exchange(started_, std::nullopt);
    fmt::print("the announcements begin\n");
    run_ =
        service_run{node, lobby, system_.spawn(announcer, lobby), system_.spawn(room_copy, lobby)};
  }
  void shut_down() {
    if (!main_.joinable()) return;
    kill(getpid(), SIGTERM);
    main_.join();
  }

  template <class Handle>
  void end(const Handle& victim) {
    if (!victim) return;
    self_->send_exit(victim, caf::exit_reason::kill);
    self_->wait_for(victim);
  }
  void kill_part(const std::string& part) {
    if (part == "shard") return end(run_->lobby.shard(0));
    part == "node" ? end(run_->node) : end(run_->lobby.as_actor());
    self_->wait_for(run_->board, run_->copy);
    for (const auto& [id, tab] : run_->tabs) self_->wait_for(tab);
    await_start();
  }

  std::string view() {
    std::string result;
    send_request(self_, run_->copy, caf::get_atom_v, 1min)
        .receive([&](const std::string& x) { result = x; },
                 [](const caf::error&) { std::abort(); });
    return result;
  }
  std::string ask_workers() const {
    std::string keys;
    for (const auto& [key, reply] :
         or_exit(run_->lobby.ask_all<std::string>("workers", caf::make_message(""))))
      if (reply) keys += key;
    return keys;
  }

  config config_;
  caf::actor_system system_{config_};
  caf::scoped_actor self_{system_};
  std::optional<service_run> run_;
  std::mutex mutex_;
  std::condition_variable has_started_;
  std::optional<std::pair<node_actor, tracker>> started_;
  std::thread main_;
};

} // namespace

int main(int argc, char** argv) { // NOLINT(bugprone-exception-escape): that fails the tour
  const int out = dup(STDOUT_FILENO);
  dup2(STDERR_FILENO, STDOUT_FILENO);
  std::setvbuf(stdout, nullptr, _IOLBF, BUFSIZ);
  const auto say = [out](const meta& x) { dprintf(out, "%s\n", x.view().to_json().c_str()); };
  cluster_options options{.node_name = argv[4],
                          .cluster_name = argv[5],
                          .listen = argv[3],
                          .advertise = argv[6],
                          .seeds = {argv + 7, argv + argc}};
  options.passages = false; // Requests fail when a direct link replaces a relayed one.
  tour_node node{options};
  say({{"event", "ready"}});
  for (std::string line; std::getline(std::cin, line);) {
    const auto command = meta::from_json(line);
    const auto field = [&](const char* name) {
      return std::string{command.view()[name].as_string().value_or("")};
    };
    say({{"id", command.view()["id"].as_int().value_or(0)},
         {"result", node.run(field("op"), field("key"), field("text"))}});
  }
}
