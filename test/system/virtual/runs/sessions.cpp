// Sessions use `own_presence`, also while their shard crashes. Followers start at any time, stall
// now and then, and are judged.
#include "actors/messages/call.hpp"
#include "rollcall/service.hpp"
#include "test/system/virtual/runs/observer.hpp"

namespace runs {
namespace {

class sessions : public workload {
public:
  using workload::workload;

  void started(process& home) override { add_follower(home); }
  void begins_to_drain(process& home) override { owners_.drain(home.name); }
  void ends(process& home) override { owners_.stop(home.name); }

  void act(process& home) override {
    if (random_.chance(0.1)) add_follower(home);
    if (!run_.is_calm())
      for (const auto& [where, follower] : followers_)
        if (!where->has_ended && random_.chance(0.3))
          compat::anon_send(follower, caf::timespan{millis{1 + random_.below(4000)}});
    for (auto count = 1 + random_.below(4); count != 0; --count) change(home);
  }

  void check_at_rest() override {
    for (auto& one : observers_) one.check_at_rest();
  }

private:
  static constexpr const char* topic = "sessions";

  struct session {
    caf::actor actor;
    std::string key{};
    meta_number number = 0; ///< Is 0 while it is not listed.
  };

  static caf::behavior serve(caf::event_based_actor* self, const tracker& lobby) {
    const own_presence me{self, lobby};
    return {[me](const std::string& key, meta_number number) {
      number == 0 ? me.untrack() : me.set(topic, key, {{"n", number}});
    }};
  }

  void add_follower(process& home) {
    auto& judged = observers_.emplace_back(run_, owners_, home, topic, "a follower");
    const auto watch = [&judged, &home](caf::event_based_actor* self) -> caf::behavior {
      follow(self, home.lobby, on_prefix(topic));
      return {[&judged](const diff_msg& diff) { judged.see_as_follower(*diff.changes); },
              [self](caf::timespan stall) { // It cannot reply to itself while it waits.
                send_request(self, caf::actor{self}, true, stall)
                    .await([] {}, [](const caf::error& /*timeout*/) {});
              },
              [](bool) {}};
    };
    followers_.emplace_back(&home, home.system.spawn(watch));
  }

  void change(process& home) {
    auto& all = sessions_[&home];
    if (all.empty() || random_.chance(0.2)) all.push_back({home.system.spawn(serve, home.lobby)});
    const auto chosen = all.begin() + random_.index(all.size());
    const session before{nullptr, chosen->key, chosen->number};
    const bool exits = random_.chance(0.1);
    const auto number = chosen->number = exits || random_.chance(0.15) ? 0 : ++last_number_;
    chosen->key = fmt::format("user{}", random_.below(3));
    if (before.number != 0 && number != 0 && before.key == chosen->key) {
      owners_.update(before.number, number);
    } else {
      if (number != 0) owners_.join(number, home.name, topic, chosen->key);
      if (before.number != 0)
        owners_.leave(before.number, exits ? leave_reason::ended : leave_reason::untracked);
    }
    // The calls of other workloads would fail if they waited behind the crash of a late shard.
    std::weak_ptr<int> pending_crash;
    if (!run_.is_calm() && random_.chance(0.05) && ++home.killed_actors <= 2) {
      run::note("crash a shard of " + home.name);
      const auto token = std::make_shared<int>();
      pending_crash = token;
      actors::post(caf::actor_cast<caf::actor>(home.lobby.shard_for(topic)),
                   [token] { throw std::runtime_error("crash"); });
    }
    if (exits) {
      caf::anon_send_exit(chosen->actor, caf::exit_reason::user_shutdown);
      all.erase(chosen);
    } else {
      compat::anon_send(chosen->actor, caf::make_message(chosen->key, number));
    }
    const auto has_changed = [&] {
      if (!pending_crash.expired()) return false;
      std::set<meta_number> listed;
      for (const auto one : home.lobby.list(topic)) listed.insert(number_in(one.meta()));
      return !listed.contains(before.number) && (number == 0 || listed.contains(number));
    };
    run_.await(has_changed, 1s + (exits ? home.exit_delay() : 0ms),
               "a call of own_presence has had no effect");
  }

  owner_log owners_;
  std::deque<observer> observers_;
  std::vector<std::pair<const process*, caf::actor>> followers_;
  std::map<const process*, std::vector<session>> sessions_;
  meta_number last_number_ = 0;
};

const bool has_sessions = add_workload<sessions>("sessions");

} // namespace
} // namespace runs
