// Users open, update and close tabs, as actors or as leases. A callback on each node is judged.
#include "test/system/virtual/runs/observer.hpp"

namespace runs {
namespace {

class users : public workload {
public:
  using workload::workload;

  /// A subscription in the node's main would block it until the node is ready.
  void started(process& home) override { unobserved_.push_back(&home); }
  void begins_to_drain(process& home) override { owners_.drain(home.name); }
  void ends(process& home) override { owners_.stop(home.name); }

  void check() override { observe_ready_nodes(); }

  void act(process& home) override {
    observe_ready_nodes();
    auto& tabs = tabs_[&home];
    if (tabs.empty() || random_.chance(0.4)) return open(home);
    const auto chosen = tabs.begin() + random_.index(tabs.size());
    if (random_.chance(0.5)) return update(home, *chosen);
    close(home, *chosen);
    tabs.erase(chosen);
  }

  void check_at_rest() override {
    observe_ready_nodes();
    run_.require(unobserved_.empty(), "at rest, a node is not ready");
    run_.net().advance(run_.with_jitter(0ms));
    for (auto& one : observers_) one.check_at_rest();
    const auto& lobby = run_.live().front()->lobby;
    for (const auto one : lobby.list("users")) {
      const auto handle = lobby.resolve(one.who());
      if (!one.key().starts_with("guest") && run_.succeeds(handle))
        run_.require((*handle)->id() == one.who().actor, "resolve has returned another actor");
    }
  }

private:
  struct tab {
    std::string key;
    meta_number number = 0;
    caf::actor actor{}; ///< It is null for a lease.
    lease held{};
  };

  void observe_ready_nodes() {
    for (auto* const home : std::exchange(unobserved_, {})) {
      if (home->has_ended) continue;
      if (home->is_paused || !home->is_ready) {
        unobserved_.push_back(home);
        continue;
      }
      auto& judged = observers_.emplace_back(run_, owners_, *home, "users", "a callback");
      const auto see = [&judged](std::uint32_t /*shard*/, const auto& what) { judged.see(what); };
      run_.succeeds(home->lobby.subscribe({selection::topic, "users", true}, {see, see}));
    }
  }

  /// The log cannot say when a lease expires, so each lease has a key of its own.
  void open(process& home) {
    const bool is_lease = random_.chance(0.3);
    const auto number = ++last_number_;
    tab fresh{is_lease ? fmt::format("guest{}", number) : fmt::format("user{}", random_.below(3)),
              number};
    owners_.join(number, home.name, "users", fresh.key);
    const meta data{{"n", number}};
    if (is_lease) {
      const auto reply = home.lobby.track_lease("users", fresh.key, data, 1h);
      if (run_.succeeds(reply)) fresh.held = reply->lease;
    } else {
      fresh.actor = home.system.spawn(
          [](caf::event_based_actor*) { return caf::behavior{[](std::int32_t) {}}; });
      run_.succeeds(home.lobby.track(fresh.actor, "users", fresh.key, data));
    }
    tabs_[&home].push_back(fresh);
  }

  void update(const process& home, tab& one) {
    owners_.update(one.number, ++last_number_);
    one.number = last_number_;
    const meta data{{"n", one.number}};
    run_.succeeds(one.actor ? home.lobby.update(one.actor, "users", one.key, data)
                            : home.lobby.update(one.held, data));
  }

  void close(const process& home, const tab& one) {
    const bool untracks = random_.chance(0.5);
    owners_.leave(one.number, untracks ? leave_reason::untracked : leave_reason::ended);
    if (untracks) {
      run_.succeeds(one.actor ? home.lobby.untrack(one.actor, "users", one.key)
                              : home.lobby.untrack(one.held));
    } else if (one.actor) {
      caf::anon_send_exit(one.actor, caf::exit_reason::kill);
      const auto has_left = [&] {
        for (const auto listed : home.lobby.list("users"))
          if (number_in(listed.meta()) == one.number) return false;
        return true;
      };
      run_.await(has_left, home.exit_delay(), "a killed tab is listed");
    } else {
      run_.succeeds(home.lobby.renew(one.held, millis{100 + random_.below(3000)}));
    }
  }

  owner_log owners_;
  std::vector<process*> unobserved_;
  std::deque<observer> observers_;
  std::map<const process*, std::vector<tab>> tabs_;
  meta_number last_number_ = 0;
};

const bool has_users = add_workload<users>("users");

} // namespace
} // namespace runs
