#include "test/sim/scenarios/deploy_runs.hpp"

#include "sim/world.hpp"

#include <string>
#include <vector>

namespace rollcall::sim {

namespace {

class deploy_run {
public:
  deploy_run(std::uint64_t seed, std::ostream* story)
      : seed_(seed), random_(seed), world_(seed, draw_settings(), story) {}

  void run() {
    world_.weather.exact = false;
    world_.weather.in_order = true;
    world_.weather.delay = instant{random_.pick({1, 5, 20})};
    for (int n = 0; n + 1 < world_.size(); ++n) world_.start(n);
    for (int i = 0; i < 24; ++i) {
      users_.push_back({"u" + std::to_string(i), i % (world_.size() - 1)});
      world_.track(users_.back().node, "t", users_.back().key);
    }
    pass(instant{5000});
    int spare = world_.size() - 1;
    for (int n = 0; n + 1 < world_.size(); ++n)
      replace(n, random_.below(2) == 0 ? n : std::exchange(spare, n));
    pass(drain_time);
    std::erase_if(users_, [](const user& x) { return x.node == drained; });
    check_lists();
  }

private:
  static constexpr instant drain_time{40'000};
  static constexpr int drained = -1;
  static constexpr int gone = -2;

  struct user {
    std::string key;
    int node = 0; ///< or `drained`, or `gone`
  };

  settings draw_settings() {
    auto result = settings::calm(random_.pick({3, 4, 5}));
    result.options.limits.max_frame_presences = random_.below(2) == 0 ? 4 : 4096;
    return result;
  }

  void pass(instant time) { world_.run_until(world_.now() + time); }

  void expect(bool holds, int n, const std::string& problem) const {
    if (!holds)
      throw violation("S20: " + world::name_of(n) + problem + ", in deploy "
                      + std::to_string(seed_));
  }

  /// A new node starts after the old one has exited, or under another name while it still runs.
  void replace(int old, int next) {
    world_.drain(old, drain_time);
    for (auto& x : users_)
      if (x.node == old) x.node = drained;
    pass(instant{100});
    for (int i = random_.index(8); i > 0; --i) move_user();
    const bool says_bye = old != next || random_.below(3) != 0;
    if (old == next)
      world_.stop(old, says_bye);
    else
      world_.at(world_.now() + instant{random_.pick({0, 3, 15, 60, 800})},
                [this, old] { world_.stop(old, true); });
    world_.start(next);
    for (int ms = 0; ms < 1500; ++ms) {
      if (ms < 100 && random_.below(6) == 0) move_user();
      pass(instant{1});
      if (!is_synced(next)) {
        expect(ms < 1000, next, " waits for the drain");
      } else if (ms < 300) {
        for (const auto& x : users_)
          expect(x.node == gone || world_.sees(next, "t", x.key), next,
                 " is ready without " + x.key);
      }
    }
    check_lists();
  }

  /// The world's own readiness check would wait for the node that does not run.
  bool is_synced(int n) const {
    int missing = -1;
    for (int other = 0; other < world_.size(); ++other) missing += world_.running(other) ? 1 : 0;
    for (const auto& replica : world_.machine(n).replicas())
      if (replica.synced && world_.running(std::stoi(replica.id.name.substr(1)))) --missing;
    return missing == 0;
  }

  void move_user() {
    auto& x = users_[random_.below(users_.size())];
    const int to = random_.index(static_cast<std::size_t>(world_.size()));
    if (x.node != drained || world_.track(to, "t", x.key) != errc::none) return;
    x.node = to;
    if (random_.below(3) != 0) return;
    // A join and a leave in one delta cancel, so the user stays until all nodes have seen the join.
    world_.at(world_.now() + instant{1200},
              [this, &x] { world_.untrack(std::exchange(x.node, gone), "t", x.key); });
  }

  void check_lists() const {
    for (int n = 0; n < world_.size(); ++n) {
      if (!world_.running(n)) continue;
      std::size_t expected = 0;
      for (const auto& x : users_) {
        const auto listed = world_.machine(n).state().table().get_by_key("t", x.key).size();
        expect(listed == (x.node == gone ? 0U : 1U), n,
               " lists " + x.key + " " + std::to_string(listed) + " times");
        expected += listed;
      }
      expect(world_.presences(n, "t").size() == expected, n, " lists expired presences");
    }
  }

  std::uint64_t seed_;
  random random_;
  world world_;
  std::vector<user> users_;
};

} // namespace

void run_deploy(std::uint64_t seed, std::ostream* story) { deploy_run{seed, story}.run(); }

} // namespace rollcall::sim
