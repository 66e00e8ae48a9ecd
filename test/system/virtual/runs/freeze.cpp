#include "test/system/virtual/runs/freeze.hpp"

#include "test/system/virtual/runs/run.hpp"

#include <array>
#include <utility>

namespace runs {
namespace {

/// The node `a` freezes, and its subscriber watches the user Ada.
class freeze_run {
public:
  explicit freeze_run(std::uint64_t seed)
      : random_(seed, "freeze"),
        pool_size_(1 + random_.below(2)),
        net_(seed, 3, [this](caf::actor_system& system, const cluster_options& options) {
          const auto node = system.spawn<node_impl>(options);
          const tracker_options lobby{.name = "lobby", .pool_size = pool_size_};
          on_[options.node_name] =
              *find_tracker(system.spawn<tracker_impl>(handler_factory{}, lobby, node));
        }) {
    net_.advance(3s + up_to(2s));
  }
  ~freeze_run() { on_.clear(); }

  freeze_result play(std::uint64_t number) {
    const std::array stories{&freeze_run::lease,     &freeze_run::link_grace,
                             &freeze_run::restart,   &freeze_run::drain_of_peer,
                             &freeze_run::own_drain, &freeze_run::readiness,
                             &freeze_run::catch_up,  &freeze_run::real_crash};
    (this->*stories.at(number % stories.size()))();
    return {failure_, net_.trace()};
  }

private:
  static constexpr millis grace = 3s, drain_time = 4s, alone_after = 4s, catch_up_time = 10s;

  // -- the deadlines

  void lease() {
    const auto ttl = random_.pick({1000ms, 3000ms, 9000ms});
    watch();
    const auto held = on_["a"].track_lease("room", "ada", {}, ttl)->lease;
    net_.advance(ttl / 3);
    freeze(ttl - ttl / 3);
    net_.advance(up_to(50ms)); // The application reads the renewal from its socket.
    static_cast<void>(on_["a"].renew(held, 1h));
    expect("a lease", "online");
  }

  void link_grace() {
    begin_on("c");
    net_.crash("c");
    net_.advance(100ms);
    freeze(grace - 100ms, "b");
    expect("link-grace", "online");
  }

  void restart() {
    begin_on("c");
    net_.crash("c");
    net_.start("c");
    net_.advance(300ms);
    freeze(grace - 300ms, "c");
    expect("a restart", "online");
  }

  void drain_of_peer() {
    begin_on("c");
    require(static_cast<bool>(on_["c"].drain(drain_time)), "the drain has failed");
    net_.stop("c");
    freeze(drain_time, "b");
    expect("the drain of a peer", "online");
  }

  void own_drain() {
    begin_on("a");
    require(static_cast<bool>(on_["a"].drain(drain_time)), "the drain has failed");
    freeze(drain_time, "b");
    expect("its own drain", "online");
  }

  void readiness() {
    join("b");
    net_.stop("a");
    net_.advance(1s);
    for (const auto* const peer : {"b", "c"}) net_.delay("a", peer, 20ms);
    net_.start("a");
    const auto sent = on_["a"].async(ready_msg{120'000}, [this](const expected<void>& result) {
      told_ = result && on_["a"].count("room") == 1 ? "online" : "an empty list";
    });
    require(static_cast<bool>(sent), "the request has failed");
    net_.advance(up_to(250ms));
    freeze(random_.pick({alone_after, 10'000ms, 20'000ms}));
    static_cast<void>(net_.run_until([this] { return !told_.empty(); }));
    expect("readiness", "online");
  }

  /// Ada has left during a partition, and the freeze begins when her node is back.
  void catch_up() {
    const auto held = begin_on("c");
    net_.isolate("c");
    net_.advance(9s);
    static_cast<void>(on_["c"].untrack(held));
    net_.advance(1s);
    net_.heal();
    net_.delay("a", "c", 20ms);
    const auto is_back = [this] {
      const auto all = on_["a"].replicas();
      return all && std::ranges::any_of(*all, [](const auto& one) {
               return one.id.name == "c" && one.up;
             });
    };
    while (!is_back() && net_.now() < 1min) net_.advance(15ms);
    freeze(catch_up_time);
    expect("a catch-up", "online offline");
  }

  /// A freeze must delay the verdict on a dead node by no more than its own length.
  void real_crash() {
    begin_on("c");
    net_.crash("c");
    net_.advance(1s);
    freeze(grace - 1s);
    expect("a crash", "online offline", grace - 1s + 100ms);
  }

  // -- their steps

  millis up_to(millis longest) {
    return millis{random_.below(static_cast<std::uint64_t>(longest.count()) + 1)};
  }

  rollcall::lease join(const std::string& node) {
    return on_[node].track_lease("room", "ada", {}, 1h)->lease;
  }

  void watch() {
    const auto see = [this](std::uint32_t /*shard*/, const diff& changes) {
      for (const auto& topic : changes) {
        for (const auto& one : topic.leaves) told_ += one.last ? " offline" : "";
        for (const auto& one : topic.joins)
          if (one.first) told_ += told_.empty() ? "online" : " online";
      }
    };
    const auto ignore = [](std::uint32_t /*shard*/, const std::vector<presence>& /*state*/) {};
    require(static_cast<bool>(on_["a"].subscribe({selection::topic, "room", true}, {ignore, see})),
            "the subscription has failed");
  }

  rollcall::lease begin_on(const std::string& node) {
    watch();
    const auto held = join(node);
    net_.advance(200ms);
    return held;
  }

  /// Most freezes end just before or just after the deadline. Ada may return on another node.
  void freeze(millis deadline, const std::string& returns_on = {}) {
    const auto spread = random_.pick({2ms, 100ms, 600ms});
    length_ = random_.chance(0.7) ? deadline - spread + up_to(2 * spread) : up_to(40s);
    net_.pause("a");
    if (!returns_on.empty()) join(returns_on);
    net_.advance(length_);
    net_.resume("a");
  }

  void expect(std::string_view story, std::string_view wanted, millis after = 6s) {
    net_.advance(after);
    require(told_ == wanted, fmt::format("{}: after a freeze of {} ms, the node has reported '{}'",
                                         story, length_.count(), told_));
  }

  void require(bool holds, std::string_view otherwise) {
    if (!holds && failure_.empty()) failure_ = otherwise;
  }

  sim::random random_;
  const std::size_t pool_size_;
  std::string told_, failure_;
  millis length_{0};
  std::map<std::string, tracker> on_;
  testing::cluster net_;
};

} // namespace

freeze_result run_freeze(std::uint64_t seed) { return freeze_run{seed}.play(seed); }

} // namespace runs
