// One process of the tour (test/gateway/clients/tour.test.mjs). It runs the examples' own code
// under the service skeleton, and takes commands as JSON Lines. What the examples print goes to
// stderr.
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
#define main device_hub_main
#include "examples/device_hub.cpp"
#undef main
#define main fleet_main
#include "examples/fleet.cpp"
#undef main
#define main remote_query_main
#include "examples/remote_query.cpp"
#pragma pop_macro("main")
// NOLINTEND(bugprone-suspicious-include)

#include <iostream>

namespace {

std::string describe_tabs(const std::map<ref, presence>& presences) {
  std::multiset<std::string> tabs;
  for (const auto& [id, p] : presences)
    tabs.insert(fmt::format("{}:{}", p.key, p.meta.view()["status"].as_string().value_or("")));
  std::string result;
  for (const auto& tab : tabs) result += (result.empty() ? "" : ",") + tab;
  return result;
}

/// Also hands out its view and its parts.
struct open_service : service {
  using service::service;
  caf::behavior make_behavior() override {
    const caf::message_handler parts{
        [this](caf::get_atom) { return describe_tabs(view.presences); },
        [this](const std::string& part) {
          if (part == "node") return caf::actor_cast<caf::actor>(node);
          if (part == "tracker") return caf::actor_cast<caf::actor>(lobby);
          const auto found = find_tracker(lobby);
          return found ? caf::actor_cast<caf::actor>(found->shard(0)) : nullptr;
        }};
    return parts.or_else(service::make_behavior());
  }
};

class tour_node {
public:
  explicit tour_node(const cluster_options& options)
      : name_(options.node_name),
        server_(system_.spawn<open_service>(options,
                                            tracker_options{.name = "lobby", .link_grace = 15s})) {}
  ~tour_node() {
    for (const auto& one : {server_, follower_})
      self_->send_exit(one, caf::exit_reason::user_shutdown);
  }
  tour_node(const tour_node&) = delete;
  tour_node& operator=(const tour_node&) = delete;

  std::string run(const std::string& op, const std::string& key, const std::string& text) {
    if (op == "view") return call<std::string>(caf::get_atom_v);
    if (op == "followed") return followed();
    if (op == "command") return send_command(lobby(), key, text);
    if (op == "ask_all") return ask_workers();
    if (op == "count") return std::to_string(lobby().count(key));
    if (op == "open") // The key is USER/TAB.
      post(server_,
           tabs_[key] = system_.spawn<session>("lobby", key.substr(0, key.find('/')), text));
    if (op == "status") post(tabs_.at(key), text);
    if (op == "close") end(tabs_.at(key));
    if (op == "device") post(server_, system_.spawn<device_session>("lobby", key, name_));
    if (op == "battery") report_battery(key, std::stoi(text));
    if (op == "work") static_cast<void>(lobby().track(worker_, "workers", key));
    if (op == "retire") checked(retire(lobby(), worker_));
    if (op == "job")
      system_.spawn<job_client>(lobby(), key)->attach_functor([key](const caf::error& why) {
        if (why) fmt::print("{} has failed: {}\n", key, render(why));
      });
    if (op == "follow") follow(key);
    if (op == "kill") end(call<caf::actor>(key));
    if (op == "drain") {
      post(server_, caf::close_atom_v, caf::timespan{10min});
      self_->wait_for(server_);
    }
    return {};
  }

private:
  template <class Reply, class Request>
  Reply call(const Request& request) {
    Reply result;
    send_request(self_, server_, request, 1min)
        .receive([&](const Reply& x) { result = x; }, [](const caf::error&) { std::abort(); });
    return result;
  }
  tracker lobby() {
    for (;; std::this_thread::sleep_for(10ms))
      if (const auto found = find_tracker(system_, "lobby")) return found->with_timeout(1min);
  }
  void end(const caf::actor& victim) {
    if (!victim) return;
    self_->send_exit(victim, caf::exit_reason::kill);
    self_->wait_for(victim);
  }

  void report_battery(const std::string& sensor, int level) {
    if (!sensors_tracker_.running()) sensors_.emplace(sensors_tracker_ = lobby());
    sensors_->sign_of_life(sensor, level);
  }

  std::string ask_workers() {
    const auto result = std::make_shared<std::promise<std::string>>();
    auto future = result->get_future();
    system_.spawn([result, jobs = lobby()](caf::event_based_actor* self) {
      ask_all(self, jobs, "workers", caf::make_message(std::string{}), [=](const replies& all) {
        std::string keys;
        for (const auto& [key, reply] : all)
          if (reply) keys += key;
        result->set_value(keys);
      });
    });
    return future.get();
  }

  void follow(const std::string& peer) {
    const auto on_state = [this](std::uint32_t, const std::vector<presence>& all) {
      const std::lock_guard lock{mutex_};
      followed_.clear();
      for (const auto& p : all) followed_.emplace(p.ref, p);
    };
    const auto on_diff = [this](std::uint32_t, const diff& changes) {
      const std::lock_guard lock{mutex_};
      for (const auto& p : changes.at(0).leaves) followed_.erase(p.ref);
      for (const auto& p : changes.at(0).joins) followed_.emplace(p.ref, p);
    };
    const auto node = caf::actor_cast<node_actor>(call<caf::actor>(std::string{"node"}));
    follower_ = system_.spawn<follower>(node, peer, subscription_callbacks{on_state, on_diff});
  }
  std::string followed() {
    const std::lock_guard lock{mutex_};
    return describe_tabs(followed_);
  }

  std::mutex mutex_;
  std::map<ref, presence> followed_;
  config config_;
  caf::actor_system system_{config_};
  caf::scoped_actor self_{system_};
  std::string name_;
  caf::actor server_;
  caf::actor worker_ = system_.spawn(worker);
  caf::actor follower_;
  std::map<std::string, caf::actor> tabs_;
  tracker sensors_tracker_;
  std::optional<front_end> sensors_;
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
