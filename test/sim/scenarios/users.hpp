// The users of one simulated shard. They stay long, update often, keep their keys, have several
// tabs, and reload.
#pragma once

#include "cluster/gossip/gossip.hpp"
#include "sim/history_judge.hpp"
#include "sim/random.hpp"

namespace rollcall::sim {

class users {
public:
  struct driver {
    owner_log<ref>& owners;
    const cluster::gossip& machine;
    std::function<cluster::actions(const cluster::event&)> step;
    std::function<void(const cluster::actions&)> commit;
    /// Dispatches to the topic for the tab with that ref.
    std::function<void(const ref&)> speak = [](const ref& /*tab*/) {};
  };

  /// Each group of a shard has its own numbers for actors. The harness has the lowest ones.
  explicit users(std::uint64_t group = 1) : last_actor_(group * 1'000'000) {}

  /// Lets the user with that key do one thing.
  void act(const driver& shard, random& draw, const std::string& topic, const std::string& key) {
    const user one{shard, draw, topic, key, tabs_[key], last_actor_};
    if (one.tabs.empty()) return one.open();
    switch (draw.below(12)) {
    case 0:
      return one.tabs.size() < 3 ? one.open() : one.close();
    case 1:
      return one.tabs.size() > 1 || draw.chance(0.3) ? one.close() : one.update();
    case 2: // The new tab opens before the old one has closed.
      one.open();
      return one.close();
    case 3:
      one.close();
      return one.open();
    default:
      return one.update();
    }
  }

private:
  struct tab {
    std::uint64_t actor = 0;
    ref current;
  };

  struct user {
    void open() const {
      const auto did = shard.step(cluster::op_track{topic, key, ++last_actor, meta{}.bytes()});
      if (did.ref) { // A node that drains rejects it.
        tabs.push_back({last_actor, *did.ref});
        shard.owners.join(*did.ref, shard.machine.self().name, topic, key);
      }
      shard.commit(did);
      if (did.ref && draw.chance(0.3)) shard.speak(*did.ref);
    }

    void update() const {
      auto& one = tabs[draw.below(tabs.size())];
      const auto did = shard.step(cluster::op_update{topic, key, one.actor, meta{}.bytes()});
      if (!did.ref) throw violation("S2: an update has failed");
      shard.owners.update(std::exchange(one.current, *did.ref), *did.ref);
      shard.commit(did);
    }

    void close() const {
      const auto one = tabs.front();
      tabs.erase(tabs.begin());
      if (draw.chance(0.3)) shard.speak(one.current);
      const bool exits = draw.chance(0.5) && !shard.machine.draining();
      shard.owners.leave(one.current, exits ? leave_reason::ended : leave_reason::untracked);
      shard.commit(exits ? shard.step(cluster::op_actors_gone{{&one.actor, 1}})
                         : shard.step(cluster::op_untrack{{topic, key, one.actor}}));
    }

    const driver& shard;
    random& draw;
    const std::string& topic;
    const std::string& key;
    std::vector<tab>& tabs;
    std::uint64_t& last_actor;
  };

  std::map<std::string, std::vector<tab>> tabs_;
  std::uint64_t last_actor_;
};

} // namespace rollcall::sim
