// Each node has a subscription with only a `diff` callback, which is sometimes slow. It falls
// behind in runs with little credit, and sees the restarts of shards. Its diffs must add up to the
// lists.
#include "test/system/virtual/runs/run.hpp"

#include <set>

namespace runs {
namespace {

class diff_callbacks : public workload {
public:
  using workload::workload;

  /// Such a subscription does not wait for readiness. So the lists are still empty, unless jitter
  /// has delayed this call. The callback is not told who was present before.
  void started(process& home) override {
    auto& me = ledgers_[&home];
    const auto write = [this, &me](std::uint32_t /*shard*/, const diff& changes) {
      run_.require(!changes.empty(), "a diff callback has got an empty diff");
      for (const auto& topic : changes) see(me, topic);
      cluster::sleep_for(std::exchange(me.next_delay, 0ms));
    };
    run_.succeeds(home.lobby.subscribe(on_prefix("ledger"), {.diff = write}));
    for (const auto& [name, refs] : list_of(home))
      for (const auto& one : refs)
        if (!me.seen.contains(name) || !me.seen[name].contains(one)) me.earlier[name].insert(one);
  }

  void act(process& home) override {
    auto& me = ledgers_[&home];
    if (random_.chance(0.5)) me.next_delay = millis{random_.below(2000)};
    if (!me.clerk)
      me.clerk = home.system.spawn(
          [](caf::event_based_actor*) { return caf::behavior{[](std::int32_t) {}}; });
    const auto send = [&](auto message) { run_.succeeds(home.lobby.async(message, nullptr)); };
    for (auto count = random_.below(12); count != 0; --count) {
      const auto topic = fmt::format("ledger{}", random_.below(2));
      const auto key = fmt::format("k{}", random_.below(4));
      const meta data{{"n", 0}};
      if (me.tracked.emplace(topic, key).second) {
        send(track_msg{me.clerk.address(), topic, key, data});
      } else if (random_.chance(0.3)) {
        send(update_msg{me.clerk.address(), topic, key, data});
      } else {
        send(untrack_msg{me.clerk.address(), topic, key});
        me.tracked.erase({topic, key});
      }
    }
  }

  void check_at_rest() override {
    for (const auto* const home : run_.live()) {
      auto known = ledgers_[home].seen;
      for (const auto& [name, refs] : ledgers_[home].earlier)
        known[name].insert(refs.begin(), refs.end());
      run_.require(list_of(*home) == known,
                   "the diffs of a diff callback on " + home->name + " do not add up to the list");
    }
  }

private:
  using entry = std::pair<std::string, std::string>; ///< A topic and a key.

  using presences = std::map<entry, std::set<ref>>;

  struct ledger {
    caf::actor clerk;
    std::set<entry> tracked;
    presences seen;
    presences earlier; ///< They were listed when `subscribe` returned, and no diff has named them.
    millis next_delay{0};
  };

  static presences list_of(const process& home) {
    presences listed;
    for (const auto* const topic : {"ledger0", "ledger1"})
      for (const auto one : home.lobby.list(topic))
        listed[{topic, std::string{one.key()}}].insert(one.ref());
    return listed;
  }

  void see(ledger& me, const topic_diff& changes) {
    std::map<entry, int> online; // Its value follows `first` and `last`.
    const auto status = [&](const presence& x) -> int& {
      return online.try_emplace({x.topic, x.key}, me.seen.contains({x.topic, x.key})).first->second;
    };
    const auto take_earlier = [&](const presence& x) {
      const auto found = me.earlier.find({x.topic, x.key});
      return found != me.earlier.end() && found->second.erase(x.ref) == 1;
    };
    for (const auto& one : changes.leaves) {
      status(one) -= one.last ? 1 : 0;
      run_.require(me.seen[{one.topic, one.key}].erase(one.ref) == 1 || take_earlier(one),
                   "a diff callback has seen a stranger leave");
    }
    for (const auto& one : changes.joins) {
      status(one) += one.first ? 1 : 0;
      take_earlier(one); // Its diff was on the way.
      run_.require(me.seen[{one.topic, one.key}].insert(one.ref).second,
                   "a diff callback has seen a presence join twice");
    }
    for (const auto& [name, is_online] : online) {
      if (me.seen[name].empty()) me.seen.erase(name);
      run_.require(is_online == (me.seen.contains(name) ? 1 : 0) || me.earlier.contains(name),
                   "a diff callback has seen a wrong first or last");
    }
    std::erase_if(me.earlier, [](const auto& key) { return key.second.empty(); });
  }

  std::map<const process*, ledger> ledgers_;
};

const bool has_diff_callbacks = add_workload<diff_callbacks>("diff callbacks");

} // namespace
} // namespace runs
