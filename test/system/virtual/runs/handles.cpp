// Actors hold and monitor handles of other nodes: of a resolved actor, or of a reader, at which
// they also subscribe. A handle must either work or have ended.
#include "test/system/virtual/runs/run.hpp"

namespace runs {
namespace {

class handles : public workload {
public:
  using workload::workload;

  /// A tracker of its own has no subscribers of other workloads.
  void started(process& home) override {
    auto& fresh = desks_[&home];
    fresh.desk = *find_tracker(
        home.system.spawn<tracker_impl>(tracker_options{.name = "desk"}, home.node.as_actor()));
    fresh.clerk = home.system.spawn([] { return caf::behavior{[](std::int32_t x) { return x; }}; });
    run_.succeeds(fresh.desk.track(fresh.clerk, "clerks", home.name));
  }

  void act(process& home) override {
    const auto all = run_.live();
    const auto* const peer = all[random_.below(all.size())];
    if (peer == &home) return;
    auto& one = holders_.emplace_back(holder{&home, peer->name, random_.chance(0.5)});
    one.actor =
        home.system.spawn([this, &one](caf::event_based_actor* self) { return hold(self, one); });
  }

  /// CAF's own timeout would end a handle after 40 s.
  void check() override {
    for (const auto& one : holders_) {
      if (!is_waiting(one) || one.home->is_paused || !one.owner->is_paused) continue;
      const auto since = std::max({one.owner->paused_at, one.home->resumed_at, one.since});
      run_.require(run_.net().now() - since <= 40s,
                   "a handle of " + one.home->name + " outlasts the hang of " + one.peer);
    }
  }

  void check_at_rest() override {
    for (const auto* const home : run_.live())
      run_.succeeds(desks_.at(home).desk.track_lease("rest", home->name, {}, 1h));
    for (auto& one : holders_) {
      if (!is_waiting(one)) continue;
      compat::anon_send(one.actor, std::int32_t{0});
      run_.await([&] { return one.has_responded; }, 1s, "a handle neither works nor has ended");
      if (one.is_of_reader)
        run_.await([&] { return one.seen.size() == 2 * run_.live().size(); }, 1s,
                   "a subscriber on another node has a wrong list");
    }
    for (const auto& one : holders_)
      if (!one.home->has_ended) caf::anon_send_exit(one.actor, caf::exit_reason::user_shutdown);
    run_.net().advance(run_.with_jitter(200ms));
    for (const auto* const home : run_.live())
      if (const auto stats = desks_.at(home).desk.stats(); run_.succeeds(stats))
        run_.require(stats->subscriptions == 0, "a subscription outlasts its remote subscriber");
  }

private:
  struct front_desk {
    tracker desk;
    caf::actor clerk;
  };
  struct holder {
    const process* home;
    std::string peer;
    bool is_of_reader;
    caf::actor actor{};
    caf::actor handle{};
    const process* owner = nullptr; ///< It is set together with the handle.
    millis since{0};
    std::set<ref> seen{};
    bool has_fired = false;
    bool has_responded = false;
  };

  static bool is_waiting(const holder& one) {
    return one.handle && !one.has_fired && !one.home->has_ended;
  }

  caf::behavior hold(caf::event_based_actor* self, holder& me) {
    compat::ignore_error_messages(self);
    me.is_of_reader ? find_reader(self, me) : resolve(self, me);
    return {[&me](const state_msg& state) {
              me.seen.clear();
              for (const auto& one : state.presences) me.seen.insert(one.ref);
            },
            [&me](const diff_msg& diff) {
              for (const auto& topic : *diff.changes) {
                for (const auto& one : topic.leaves) me.seen.erase(one.ref);
                for (const auto& one : topic.joins) me.seen.insert(one.ref);
              }
            },
            [self, &me](std::int32_t number) {
              const auto responded = [&me](const auto& /*reply*/) { me.has_responded = true; };
              const auto failed = [](const caf::error& /*why*/) {};
              if (me.is_of_reader)
                send_request(self, caf::actor_cast<reader_actor>(me.handle), count_msg{"rest"})
                    .then([responded](const count_reply& x) { responded(x); }, failed);
              else
                compat::request(self, me.handle, 1min, number)
                    .then([responded](std::int32_t x) { responded(x); }, failed);
            }};
  }

  void find_reader(caf::event_based_actor* self, holder& me) {
    send_request(self, me.home->node.as_actor(), find_reader_msg{me.peer, "desk"})
        .then(
            [this, self, &me](const reader_reply& found) {
              watch(self, me, caf::actor_cast<caf::actor>(found.reader));
              send_request(self, found.reader, subscribe_msg{})
                  .then([](const subscribe_reply&) {}, failure());
            },
            failure());
  }

  void resolve(caf::event_based_actor* self, holder& me) {
    const auto& desk = desks_.at(me.home).desk;
    for (const auto clerk : desk.get_by_key("clerks", me.peer))
      send_request(self, desk, resolve_msg{{clerk.who()}})
          .then(
              [this, self, &me](const resolve_reply& found) {
                const auto& handle = found.actors.front().handle;
                if (handle) watch(self, me, caf::actor_cast<caf::actor>(handle));
              },
              failure());
  }

  void watch(caf::event_based_actor* self, holder& me, const caf::actor& handle) {
    if (me.handle) return; // The lists had two incarnations of the peer.
    me.handle = handle;
    me.since = run_.net().now();
    for (const auto& [home, one] : desks_)
      if (home->system.node() == handle->node()) me.owner = home;
    const compat::down_handler fired = [&me](const auto& /*who*/, const auto& /*why*/) {
      me.has_fired = true;
    };
    compat::set_down_handler(self, fired);
    compat::monitor(self, handle, fired);
  }

  std::function<void(const caf::error&)> failure() {
    return [this](const caf::error& why) {
      run_.require(!run_.is_calm(), "a request for a handle has failed: " + render(why));
    };
  }

  std::map<const process*, front_desk> desks_;
  std::deque<holder> holders_;
};

const bool has_handles = add_workload<handles>("handles");

} // namespace
} // namespace runs
