// One node of a device hub. run.py and failures.py send it commands, and get one line for each.
//
//     keys_hub NAME [SEED]
#include <atomic>
#include <iostream>
#include <map>
#include <rollcall/rollcall.hpp>
#include <sstream>

using namespace rollcall;
using namespace std::chrono_literals;

namespace {

std::atomic<int> replaced{0};
std::atomic<int> went_offline{0};

class offline_counter : public tracker_handler {
  bool wants_first_and_last() const override { return true; }
  void handle_diff(const diff& changes) override {
    for (const auto& topic : changes)
      for (const auto& x : topic.leaves)
        if (x.last && x.reason != leave_reason::node_down) ++went_offline;
  }
};

caf::behavior session(caf::event_based_actor* self, const std::string& name) {
  return {[name](caf::get_atom) { return name; },
          [self](const replaced_msg&) {
            ++replaced;
            self->quit();
          }};
}

template <class T>
std::string outcome(const expected<T>& x) {
  return x ? "ok" : render(x.error());
}

/// Returns a word KEY=STATUS for each presence.
std::string describe(const presence_list& all) {
  std::ostringstream words;
  for (const auto one : all)
    words << one.key() << '=' << one.meta()["status"].as_string().value_or("") << ' ';
  return words.str();
}

} // namespace

int main(int argc, char** argv) {
  config cfg;
  caf::actor_system system{cfg};
  const scoped_node node{
      *start_cluster(system, {.node_name = argv[1], .seeds = {argv + 2, argv + argc}})};
  const scoped_tracker running{
      *start_tracker(system, make_handler<offline_counter>(),
                     {.name = "hub", .broadcast_period = 200ms, .down_period = 5s}, *node)};
  const auto hub = running->with_timeout(60s);
  if (!wait_until_ready(hub, *node, 60s)) return 1;
  std::vector<caf::actor> sessions;
  const caf::scoped_actor member{system};
  std::string key;
  std::string name;
  const auto request = caf::make_message(caf::get_atom_v);
  const std::map<std::string, std::function<std::string()>> commands{
      {"address", [&] { return node->listen(); }},
      {"claim",
       [&] {
         return outcome(
             hub.claim(sessions.emplace_back(system.spawn(session, name)), "devices", key));
       }},
      {"ask",
       [&] {
         const auto reply = hub.ask<std::string>("devices", key, request);
         return reply ? *reply : outcome(reply);
       }},
      {"dispatch", [&] { return outcome(hub.dispatch_key("devices", key, request)); }},
      {"track", [&] { return outcome(hub.track(member, "room", key, {{"status", name}})); }},
      {"update", [&] { return outcome(hub.update(member, "room", key, meta{{"status", name}})); }},
      {"untrack", [&] { return outcome(hub.untrack(member, "room", key)); }},
      {"list", [&] { return describe(hub.list("room")); }},
      {"count", [&] { return std::to_string(hub.count("devices")); }},
      {"replaced", [&] { return std::to_string(replaced); }},
      {"offline", [&] { return std::to_string(went_offline); }},
      {"block", [&] { return outcome(node->block(key)); }},
      {"unblock", [&] { return outcome(node->unblock(key)); }},
      {"drain", [&] { return outcome(hub.drain(10min)); }},
      {"sync", [&] { return outcome(hub.sync(60s)); }},
  };
  for (std::string line, command; std::getline(std::cin, line);) {
    std::istringstream{line} >> command >> key >> name;
    std::cout << commands.at(command)() << '\n' << std::flush;
  }
}
