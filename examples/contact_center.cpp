// Routes chats to free agents, and shows a wallboard. `main` tests both on a virtual cluster.
#include "guide/or_exit.hpp"

#include <caf/all.hpp>
#include <fmt/format.h>

#include <rollcall/live_topic.hpp>
#include <rollcall/testing.hpp>
#include <set>

namespace rc = rollcall;
using namespace std::chrono_literals;
using actor = caf::event_based_actor;

struct agent {
  std::string customer; ///< It is empty while the agent is free.
};

template <class Inspector>
auto inspect(Inspector& f, agent& x) {
#if CAF_MAJOR_VERSION >= 1
  return f.object(x).fields(f.field("customer", x.customer));
#else
  return f(x.customer);
#endif
}

/// Gets the name of a customer, or an empty one at the end of a chat.
caf::behavior desk(actor* self, const rc::tracker& lobby, const std::string& name) {
  const rc::own_presence me{self, lobby};
  me.set("agents", name, rc::meta::from(agent{}));
  return {[=](const std::string& next) { me.set("agents", name, rc::meta::from(agent{next})); }};
}

/// Waits until a message says that an agent has her. The key is her place in the queue.
caf::behavior customer(actor* self, const rc::tracker& lobby, const std::string& ticket) {
  const rc::own_presence me{self, lobby};
  me.set("queue", ticket);
  return {[=](const std::string& /*agent*/) { me.untrack(); }};
}

caf::behavior router(actor* self, const rc::tracker& lobby) {
  rc::live_topic<agent> agents{self, lobby, "agents"};
  rc::live_topic queue{self, lobby, "queue"};
  std::set<std::string> taken; // These keys have been assigned, and no diff has shown that yet.
  // No diff says that a link is back, so the router also sends itself an empty one each second.
  const auto wake_later = [self] {
#if CAF_MAJOR_VERSION >= 1
    self->mail(rc::diff_msg{}).delay(1s).send(self);
#else
    self->delayed_send(self, 1s, rc::diff_msg{});
#endif
  };
  wake_later();
  return {[=](const rc::diff_msg& diff) mutable {
    if (diff.id == 0) wake_later();
    for (const auto& key : agents.apply(diff)) taken.erase(key);
    for (const auto& key : queue.apply(diff)) taken.erase(key);
    // A drain keeps listing a customer whose node has gone.
    const auto is_available = [&](const auto& listed) {
      return !taken.contains(listed.first) && lobby.is_reachable(listed.second.front().who);
    };
    const auto tell = [&](const char* topic, const std::string& key, const std::string& text) {
      taken.insert(key);
      rc::send_request(self, lobby, rc::dispatch_key_msg{topic, key, caf::make_message(text)})
          .then([](const rc::dispatch_reply&) {}, fail);
    };
    for (const auto& one : agents) {
      const auto& state = one.second.front();
      if (state.error || !state.value.customer.empty() || !is_available(one)) continue;
      const auto next = std::find_if(queue.begin(), queue.end(), is_available);
      if (next == queue.end()) return;
      tell("agents", one.first, next->first);
      tell("queue", next->first, one.first);
    }
  }};
}

caf::behavior wallboard(actor* self, const rc::tracker& lobby) {
  rc::live_topic<agent> agents{self, lobby, "agents", 1s};
  return {[=](const rc::diff_msg& diff) mutable {
    for (const auto& key : agents.apply(diff)) {
      const auto found = agents.find(key);
      const bool is_known = found != agents.end() && !found->second.front().error;
      const auto chat = is_known ? found->second.front().value.customer : "unavailable";
      fmt::print("{}: {}\n", key, chat.empty() ? "free" : chat);
    }
  }};
}

int main() {
  rc::testing::cluster net{/*seed=*/1, /*nodes=*/3, [](auto& system, const auto& options) {
                             const auto node = system.template spawn<rc::node_impl>(options);
                             system.template spawn<rc::tracker_impl>(rc::tracker_options{}, node);
                           }};
  const auto on = [&](auto at) { return or_exit(rc::find_tracker(net.system(at), "tracker")); };
  const auto start = [&](const char* node, auto function, auto... arguments) {
    auto spawned = net.system(node).spawn(function, on(node), arguments...);
    net.system(node).registry().put(spawned.id(), spawned);
    net.advance(5s);
    return spawned;
  };
  start("a", router);
  start("a", wallboard);
  start("a", desk, "grace");
  start("b", customer, "1-ada");
  const auto bob = start("c", customer, "2-bob");
  start("b", customer, "3-eve");

  // A deploy replaces Bob's node. He hangs up, and its drain keeps him listed for a minute.
  or_exit(on("c").drain(60s));
  caf::anon_send_exit(bob, caf::exit_reason::user_shutdown);
  net.stop("c");
  net.isolate("b"); // Eve is out of reach for a moment, just when Grace becomes free.
  net.advance(5s);
  or_exit(on("a").dispatch_key("agents", "grace", caf::make_message(std::string{})));
  net.heal();
  net.advance(5s);
  const auto grace = on("a").get_by_key("agents", "grace");
  const bool serves_eve = or_exit((*grace.begin()).meta().as<agent>()).customer == "3-eve";
  return serves_eve && on("a").get_by_key("queue", "2-bob").size() == 1 ? 0 : 1;
}
