#include "test/actors/schedules/histories.hpp"

#include "rollcall/flow.hpp"
#include "sim/history_judge.hpp"
#include "sim/random.hpp"

#include <thread>

namespace schedules {

using namespace rollcall;
using namespace std::chrono_literals;

namespace {

/// A diff may precede the reply with its ref, so each meta has a number of its own.
using meta_number = std::int64_t;
meta_number number_in(meta_view data) { return data["n"].as_int().value_or(0); }

/// The judges of all observers. Thread-safety: any thread.
class court {
public:
  using judge = sim::history_judge<meta_number>;

  explicit court(sim::path links) : links_(links) {}

  void with(const std::string& observer, const std::function<void(judge&)>& check) {
    const auto lock = lock_records();
    const auto links = [this](const std::string& /*node*/) { return links_; };
    try {
      check(judges_.try_emplace(observer, owners, links).first->second);
    } catch (const sim::violation& broken) {
      require(false, observer + ": " + broken.what());
    }
  }

  /// The observer is so slow that the rules of a catch-up apply to it.
  void add_slow(const std::string& observer) {
    const auto lock = lock_records();
    judges_.try_emplace(observer, owners,
                        [](const std::string& /*node*/) { return sim::path::catching_up; });
  }

  void see(const std::string& observer, const std::vector<presence>& state) {
    std::vector<meta_number> all;
    all.reserve(state.size());
    for (const auto& x : state) all.push_back(number_in(x.meta.view()));
    with(observer, [&](judge& one) { one.see_state(all); });
  }

  void see(const std::string& observer, const diff& changes) {
    std::vector<sim::told<meta_number>> all;
    std::map<ref, meta_number> left;
    for (const auto& topic : changes) {
      if (topic.topic != "users") continue;
      for (const auto& x : topic.leaves) {
        left[x.ref] = number_in(x.meta.view());
        all.push_back({left[x.ref], false, x.reason, x.last});
        require(!x.last || x.key != "device", observer + ": a key that moves stays online");
      }
      for (const auto& x : topic.joins)
        all.push_back(
            {number_in(x.meta.view()), true, {}, x.first, left[x.prev_ref.value_or(ref{})]});
    }
    with(observer, [&](judge& one) { one.see(all); });
  }

  bool all_agree() const {
    const auto lock = lock_records();
    return std::ranges::all_of(judges_, [this](const auto& one) {
      return std::ranges::equal(one.second.listed(), owners.live(), {}, {},
                                [](const auto& live) { return live.first; });
    });
  }
  std::size_t observers() const {
    const auto lock = lock_records();
    return judges_.size();
  }

  sim::owner_log<meta_number> owners; ///< It requires `lock_records`.
  std::atomic<int> open_messages{0};

private:
  sim::path links_;
  std::map<std::string, judge> judges_;
};

class judged_handler : public tracker_handler {
public:
  explicit judged_handler(std::shared_ptr<court> judges) : court_(std::move(judges)) {}

  bool wants_first_and_last() const override { return true; }
  void handle_info(const info& /*message*/) override { std::this_thread::sleep_for(40ms); }
  void handle_diff(const diff& changes) override { court_->see("a handler", changes); }

private:
  std::shared_ptr<court> court_;
};

std::vector<sim::told<meta_number>> told_by(const roster_diff& changes) {
  std::vector<sim::told<meta_number>> all;
  for (const auto* side : {&changes.leaves, &changes.joins})
    for (const auto& [key, entry] : *side)
      for (const auto& x : entry.metas)
        all.push_back({number_in(x.meta.view()), side == &changes.joins});
  return all;
}

class judged_roster : public roster_handler {
public:
  explicit judged_roster(std::shared_ptr<court> judges) : court_(std::move(judges)) {}

  void handle_metas(const std::string& /*topic*/, const roster_diff& changes,
                    const roster_metas& now) override {
    std::set<meta_number> listed;
    for (const auto& [key, metas] : now)
      for (const auto& x : metas) listed.insert(number_in(x.meta.view()));
    court_->with("a roster", [&](court::judge& one) {
      one.see(told_by(changes));
      require(one.listed() == listed, "the presences of a roster are the sum of its diffs");
    });
  }

private:
  std::shared_ptr<court> court_;
};

caf::behavior judged_subscriber(caf::event_based_actor* self, const std::shared_ptr<court>& judges,
                                const std::string& name, const caf::actor& source) {
  const subscribe_msg request{.what = selection::topic, .text = "users", .first_and_last = true};
  send_request(self, source, request, caf::infinite).then([](const subscribe_reply& /*reply*/) {});
  return {[=](const state_msg& x) { judges->see(name, x.presences); },
          [=](const diff_msg& x) { judges->see(name, *x.changes); }};
}

/// A message names its node, and the moment of its dispatch.
caf::behavior judged_receiver(const std::shared_ptr<court>& judges, const tracker& people) {
  return {[=](const std::string& node, std::uint64_t sent) {
    judges->with("a handler", [&](court::judge& /*unused*/) {
      std::vector<meta_number> list;
      for (const auto x : people.list("users")) list.push_back(number_in(x.meta()));
      judges->owners.check_list(list, node, sent);
    });
    --judges->open_messages;
  }};
}

class history_run {
public:
  history_run(const std::vector<std::unique_ptr<site>>& sites, std::uint64_t seed)
      : sites_(sites), random_(seed) {
    tracker_options options{.name = "people", .pool_size = 1 + random_.below(3)};
    options.broadcast_period = 200ms;
    options.down_period = options.link_grace = 10min; // A busy machine hides nobody.
    if (trouble_ != trouble::none) options.limits.max_frame_presences = 2;
    if (random_.chance(0.3)) options.limits.subscriber_credit = 2;
    note(fmt::format("users act in {} shards, with trouble {}", options.pool_size,
                     static_cast<int>(trouble_)));
    for (const auto& here : sites) {
      const auto handler = people_.empty() ? make_handler<judged_handler>(court_) : nullptr;
      const auto actor = here->system.spawn<tracker_impl>(handler, options, here->node);
      people_.push_back(find_tracker(actor)->with_timeout(patience));
    }
  }

  void run() {
    watch();
    const auto reader = watch_listed_roster();
    for (int step = 1; step <= 240; ++step) {
      const auto home = random_.below(sites_.size());
      step % 80 == 0 ? disturb() : act(home);
      if (step % 60 == 0) subscribe_callback("a callback since step " + std::to_string(step));
      if (random_.chance(0.02))
        compat::anon_send(people_[0].shard(random_.below(people_[0].pool_size())), info_msg{});
      if (trouble_ == trouble::none && random_.chance(0.2)) dispatch(home);
    }
    await("each observer ends with what the owners hold", [this] { return court_->all_agree(); });
    await("each dispatch arrives", [this] { return court_->open_messages == 0; });
    for (const auto& one : people_) succeeds(one.stop());
    for (const auto& actor : actors_) caf::anon_send_exit(actor, caf::exit_reason::kill);
  }

private:
  enum class trouble : std::uint8_t { none, link_drops, restarts };
  struct tab {
    caf::actor actor;
    meta_number number = 0;
  };

  template <class Result>
  static void succeeds(const Result& result) {
    require(static_cast<bool>(result),
            "a call succeeds: " + (result ? "" : render(result.error())));
  }

  void subscribe_callback(const std::string& name) {
    const auto see = [judges = court_, name](std::uint32_t /*shard*/, const auto& what) {
      judges->see(name, what);
    };
    succeeds(people_[0].subscribe({selection::topic, "users", true}, {see, see}));
  }

  void watch() {
    auto& system = sites_[0]->system;
    const auto& here = people_[0];
    const auto subscribe = [&](const std::string& name, const auto& source) {
      actors_.push_back(
          system.spawn(judged_subscriber, court_, name, caf::actor_cast<caf::actor>(source)));
    };
    subscribe("a subscriber", here.as_actor());
    subscribe("a reader", here.reader());
    subscribe_callback("a callback");
    succeeds(roster::start(here, std::make_shared<judged_roster>(court_), on_topic("users")));
    court_->see("a roster", diff{});
#if !ROLLCALL_CAF_0
    actors_.push_back(system.spawn([here, judges = court_](caf::event_based_actor* self) {
      subscribe_flow(self, here, {selection::topic, "users", true})
          .for_each([judges](const presence_event& x) {
            x.state ? judges->see("a flow", *x.state) : judges->see("a flow", *x.changes);
          });
    }));
#endif
    actors_.push_back(system.spawn(judged_receiver, court_, here));
    for (const auto& room : rooms) succeeds(here.track(actors_.back(), room, "receiver"));
    await("all observers have begun", [this] { return court_->observers() == 6 - ROLLCALL_CAF_0; });
    for (const auto& one : people_)
      await("the trackers find each other", [&] {
        const auto reply = one.sync(patience);
        return reply && reply->synced.size() == sites_.size() - 1;
      });
  }

  /// A subscriber applies every diff, and the returned thread keeps listing its topic.
  std::jthread watch_listed_roster() {
    static constexpr auto name = "the subscriber of a roster that is listed";
    const auto users = roster::start(people_[0], nullptr, on_topic("users"));
    succeeds(users);
    court_->add_slow(name);
    const bool stalls = people_[0].options().limits.subscriber_credit == 2;
    users->subscribe("users", [judges = court_, stalls](const roster_diff& changes) {
      judges->with(name, [&](court::judge& one) { one.see(told_by(changes)); });
      if (stalls) std::this_thread::sleep_for(10ms);
    });
    return std::jthread{[users = *users](const std::stop_token& stop) {
      for (; !stop.stop_requested(); std::this_thread::sleep_for(1ms)) users.list("users");
    }};
  }

  void act(std::size_t home) {
    const auto user = random_.below(5);
    const auto key = sites_[home]->name + std::to_string(user);
    auto& tabs = tabs_[key];
    const auto kind = random_.below(8);
    if (!tabs.empty() && kind > 3) return update(home, key, tabs[random_.below(tabs.size())]);
    if (user == 0) return open(home, key, /*claims=*/true);
    if (tabs.empty() || kind < 2) open(home, key);
    if (kind > 0 || tabs.size() > 3) close(home, key);
    if (kind > 1) open(home, key);
  }

  void open(std::size_t home, const std::string& key, bool claims = false) {
    const auto idle = [](int /*unused*/) {
      return caf::behavior{[](const replaced_msg& /*x*/) {}};
    };
    const tab fresh{actors_.emplace_back(sites_[home]->system.spawn(idle, 0)), ++last_number_};
    auto lock = lock_records();
    court_->owners.join(fresh.number, sites_[home]->name, "users", key);
    if (claims)
      for (const auto& old : std::exchange(tabs_[key], {}))
        court_->owners.leave_with_join(old.number);
    lock.unlock();
    tabs_[key].push_back(fresh);
    const meta data{{"n", fresh.number}};
    succeeds(claims ? people_[home].claim(fresh.actor, "users", key, data)
                    : people_[home].track(fresh.actor, "users", key, data));
  }

  void update(std::size_t home, const std::string& key, tab& one) {
    auto lock = lock_records();
    court_->owners.update(one.number, ++last_number_);
    lock.unlock();
    one.number = last_number_;
    succeeds(people_[home].update(one.actor, "users", key, meta{{"n", one.number}}));
  }

  void close(std::size_t home, const std::string& key) {
    const auto one = tabs_[key].front();
    tabs_[key].pop_front();
    auto lock = lock_records();
    court_->owners.leave(one.number, leave_reason::untracked);
    lock.unlock();
    succeeds(people_[home].untrack(one.actor, "users", key));
  }

  void dispatch(std::size_t home) {
    ++court_->open_messages;
    succeeds(people_[home].dispatch(rooms[random_.below(rooms.size())],
                                    caf::make_message(sites_[home]->name, court_->owners.now())));
  }

  void disturb() {
    if (trouble_ == trouble::link_drops) {
      for (const auto& here : sites_) here->relay->reset(test::relay::side::both);
    } else if (trouble_ == trouble::restarts) {
      if (++restarts_ > 2) return; // More may be too many restarts.
      const auto old = people_[1].shard_for("users");
      caf::anon_send_exit(old, caf::exit_reason::kill);
      await("a shard restarts",
            [&] { return people_[1].stats() && people_[1].shard_for("users") != old; });
    } else {
      const auto home = random_.below(sites_.size());
      open(home, "device", /*claims=*/true);
      succeeds(people_[home].sync(patience));
      for (const auto& one : people_)
        await("a loser leaves", [&] { return one.get_by_key("users", "device").size() == 1; });
    }
  }

  const std::vector<std::unique_ptr<site>>& sites_;
  sim::random random_;
  const trouble trouble_ =
      random_.pick({trouble::none, trouble::none, trouble::link_drops, trouble::restarts});
  const std::shared_ptr<court> court_ = std::make_shared<court>(
      trouble_ == trouble::none ? sim::path::healthy : sim::path::catching_up);
  std::vector<tracker> people_; ///< Has one element for each site.
  std::vector<caf::actor> actors_;
  std::map<std::string, std::deque<tab>> tabs_;
  meta_number last_number_ = 0;
  int restarts_ = 0;
};

} // namespace

void check_histories(const std::vector<std::unique_ptr<site>>& sites, std::uint64_t seed) {
  history_run{sites, seed}.run();
}

} // namespace schedules
