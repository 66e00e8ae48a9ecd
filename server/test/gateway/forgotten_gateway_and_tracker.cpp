// A tracker and a node of which only a gateway has handles keep their actor system from ending, and
// a notice for each says so.
#include <cstdlib>
#include <mutex>
#include <rollcall/gateway.hpp>
#include <rollcall/rollcall.hpp>
#include <set>
#include <string>

int main() {
  namespace rc = rollcall;
  std::mutex mutex;
  std::set<std::string> forgotten;
  rc::send_notices_to([&](const rc::notice& x) {
    const std::lock_guard guard{mutex};
    if (x.what == "forgotten") forgotten.insert(x.tracker);
    if (forgotten == std::set<std::string>{"", "lobby"}) std::_Exit(0);
  });
  std::unique_ptr<rc::gateway::server> web;
  {
    rc::config cfg;
    caf::actor_system system{cfg};
    const auto node = rc::start_cluster(system, {.node_name = "a", .listen = "127.0.0.1:0"});
    const auto lobby = rc::start_tracker(system, {}, {.name = "lobby"}, *node);
    web = std::move(*rc::gateway::server::start(system, *lobby, *node, {}));
  }
  return 1;
}
