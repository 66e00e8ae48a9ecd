// A game lobby behind the gateway. Players connect by browser to any gateway of the cluster, and
// join the topic "lobby". This program is another node, which seats two players at a table. A table
// is an actor, tracked under "tables": browsers that listen there see when it begins, and when it
// ends since a player has left.
//
//     rollcall gateway --name web --listen 127.0.0.1:4001 --http 127.0.0.1:4000 --leave-grace 10s
//     example_match 127.0.0.1:4001
//
// The grace keeps a player at the table during a reload. The program ends with its input, or fails
// if its tracker exits.
#include <caf/all.hpp>
#include <fmt/format.h>

#include <cstdio>
#include <cstdlib>
#include <iostream>
#include <map>
#include <rollcall/service.hpp>
#include <set>
#include <string>
#include <utility>

namespace {

void print(const std::string& line) {
  fmt::print("{}\n", line);
  std::fflush(stdout);
}

/// A table, where the game would be played. The end of the actor is its leave.
caf::behavior table(caf::event_based_actor* self, const rollcall::tracker& players,
                    const std::string& name, const rollcall::meta& seats) {
  const rollcall::own_presence me{self, players};
  me.set("tables", name, seats);
  return {[](caf::unit_t) {}};
}

class referee : public caf::event_based_actor {
public:
  referee(caf::actor_config& cfg, rollcall::tracker players)
      : event_based_actor(cfg), players_(std::move(players)) {}

  caf::behavior make_behavior() override {
    rollcall::follow(this, players_, rollcall::on_topic("lobby"));
    return {[this](const rollcall::diff_msg&) { seat(); }};
  }

  void on_exit() override {
    for (const auto& [name, x] : tables_) anon_send_exit(x.actor, caf::exit_reason::user_shutdown);
  }

private:
  struct game {
    caf::actor actor;
    std::string white, black;
  };

  /// The list shows at least the changes of the diff, and each player once, for any number of open
  /// tabs.
  void seat() {
    std::set<std::string> waiting;
    for (const auto& p : players_.list("lobby")) waiting.emplace(p.key());
    for (auto it = tables_.begin(); it != tables_.end();) {
      const auto& x = it->second;
      if (waiting.count(x.white) != 0 && waiting.count(x.black) != 0) {
        waiting.erase(x.white);
        waiting.erase(x.black);
        ++it;
        continue;
      }
      print(fmt::format("{} is over", it->first));
      send_exit(x.actor, caf::exit_reason::user_shutdown);
      // The player who stays is among the waiting ones again.
      it = tables_.erase(it);
    }
    while (waiting.size() >= 2) {
      auto white = waiting.extract(waiting.begin()).value();
      open(std::move(white), waiting.extract(waiting.begin()).value());
    }
  }

  void open(std::string white, std::string black) {
    const auto name = fmt::format("table-{}", next_++);
    auto actor = spawn(table, players_, name, rollcall::meta{{"white", white}, {"black", black}});
    print(fmt::format("{}: {} and {}", name, white, black));
    tables_.emplace(name, game{actor, std::move(white), std::move(black)});
  }

  rollcall::tracker players_;
  std::map<std::string, game> tables_;
  std::size_t next_ = 1;
};

int fail(const caf::error& why) {
  fmt::print(stderr, "{}\n", rollcall::render(why));
  return 1;
}

} // namespace

int main(int argc, char** argv) {
  rollcall::config cfg;
  caf::actor_system system{cfg};
  rollcall::cluster_options options;
  options.node_name = "match";
  options.seeds.assign(argv + 1, argv + argc);
  auto node = rollcall::find_node(system.spawn<rollcall::node_impl>(options));
  if (!node) return fail(node.error());
  auto players = rollcall::find_tracker(
      system.spawn<rollcall::tracker_impl>(rollcall::tracker_options{.name = "lobby"}, *node));
  if (!players) return fail(players.error());

  auto actor = system.spawn<referee>(*players);
  actor->attach_functor([](const caf::error& why) { // The main thread waits for input.
    if (why != caf::exit_reason::user_shutdown) std::_Exit(fail(why));
  });
  for (std::string line; std::getline(std::cin, line);) {
  }
  caf::anon_send_exit(actor, caf::exit_reason::user_shutdown);
  return 0;
}
