#include "test/sim/mesh/installations.hpp"

#include "cluster/gossip/readiness.hpp"
#include "test/sim/mesh/world.hpp"

#include <array>
#include <deque>
#include <stdexcept>

namespace rollcall::cluster::mesh::test {

using namespace std::chrono_literals;

namespace {

class installation {
public:
  installation(std::uint64_t seed, std::ostream* story)
      : world_(seed),
        kind_(static_cast<seed_kind>(world_.pick(kind_names.size()))),
        hosts_(1 + world_.pick(8)),
        last_place_(hosts_.size()) {
    world_.story = story;
    if (world_.pick(2) == 0) world_.collision_percent = 0;
    const auto seeds = kind_ == seed_kind::several   ? 2 + world_.pick(hosts_.size())
                       : kind_ >= seed_kind::service ? hosts_.size()
                                                     : 1;
    for (std::size_t i = 0; i < hosts_.size(); ++i) {
      auto& x = hosts_[i];
      x.name = static_cast<char>('a' + world_.pick(26)) + std::to_string(i);
      x.place = i;
      x.is_seed = i < seeds;
      if (x.is_seed) seeds_.push_back(world::address_of(i));
      world_.names[x.name] = [&x](const life&) {
        return x.process != nullptr ? std::vector{x.place} : std::vector<std::size_t>{};
      };
    }
    world_.names["service"] = world_.balancers[balancer_place] = [this](const life&) {
      std::vector<std::size_t> all;
      for (const auto* x : running()) all.push_back(x->place);
      return all;
    };
    if (kind_ == seed_kind::host_name) seeds_ = {{hosts_[0].name, port}};
    if (kind_ == seed_kind::service) seeds_ = {{"service", port}};
    if (kind_ == seed_kind::balancer) seeds_ = {world::address_of(balancer_place)};
  }

  void play() {
    cold_start();
    for (auto rounds = 1 + world_.pick(3); rounds > 0; --rounds) {
      pass(up_to(8s));
      const auto choice = world_.pick(8);
      if (choice == 0) retire_seed();
      if (choice == 1) take_out();
      if (choice == 2) start_while_peers_stop();
      auto some = running();
      std::erase_if(some, [this](const host*) { return world_.pick(2) == 0; });
      if (world_.pick(2) == 0)
        restart(some);
      else
        for (auto* x : some) restart({x});
    }
    if (kind_ <= seed_kind::host_name && a_seed_runs() && world_.pick(2) == 0) add_nodes();
    if (a_seed_runs() && world_.pick(2) == 0) add_refused_node();
  }

private:
  enum class seed_kind : std::uint8_t { one, several, host_name, service, balancer };
  static constexpr std::array kind_names{"one seed", "several seeds", "a seed's host name",
                                         "a name for all nodes", "a balancer"};
  static constexpr std::size_t balancer_place = 999;
  static constexpr std::uint16_t port = 4369;
  static constexpr millis poll_interval{20};

  enum class refusal_kind : std::uint8_t {
    certificate, ///< TLS fails with an alert.
    release,     ///< The preambles do not fit.
    plain_tcp,
    caf_node_id,
    closed, ///< A limit on connections, or a certificate's name. The dialer is told nothing.
    cluster_name,
    max_replicas, ///< The link comes up, and the shards ignore the node.
  };

  struct host {
    std::string name;
    std::size_t place = 0;
    bool is_seed = false;
    std::vector<address> own_seeds; ///< Those of a node that was added later.
    life* process = nullptr;
    std::optional<readiness> starting; ///< Exists until the node is ready.
    std::vector<const life*> required; ///< The nodes whose presences it must have by then.
    std::optional<refusal_kind> refusal;
    std::set<std::string> refusers;
  };

  millis up_to(millis most) {
    return millis{world_.pick(static_cast<std::uint64_t>(most.count()) + 1)};
  }
  std::vector<host*> running() {
    std::vector<host*> result;
    for (auto& x : hosts_)
      if (x.process != nullptr) result.push_back(&x);
    return result;
  }
  bool a_seed_runs() { return std::ranges::any_of(running(), &host::is_seed); }
  bool all_ready() const {
    return std::ranges::none_of(hosts_, [](const host& x) { return x.starting.has_value(); });
  }
  void say(const host& x, const char* what) const {
    if (world_.story != nullptr)
      *world_.story << world_.now.count() << " ms: " << x.name << " " << what << "\n";
  }
  [[noreturn]] void fail(const std::string& what) {
    throw std::runtime_error(what + ", with " + kind_names.at(static_cast<std::size_t>(kind_))
                             + (a_seed_runs() ? "" : " that is gone") + ", at "
                             + std::to_string(world_.now.count()) + " ms\n" + world_.describe());
  }

  address address_of(const host& x) const {
    const bool has_name = kind_ == seed_kind::host_name && x.own_seeds.empty();
    return has_name ? address{x.name, port} : world::address_of(x.place);
  }

  void start(host& x, std::vector<const life*> required) {
    say(x, "starts");
    world_.black.erase(x.place);
    x.process = &world_.start(x.name, x.place, {}, [&](options& config) {
      config.seeds = x.own_seeds.empty() ? seeds_ : x.own_seeds;
      config.passages = true;
      if (x.refusal == refusal_kind::cluster_name) config.cluster = "another";
      config.address = to_string(address_of(x));
    });
    x.starting.emplace(world_.now, rollcall::detail::default_alone_after);
    x.required = std::move(required);
  }

  void stop(host& x, bool graceful) {
    say(x, graceful ? "stops" : "crashes");
    graceful ? world_.leave(*x.process) : world_.kill(*x.process);
    x.process = nullptr;
    x.starting.reset();
  }

  void poll(host& x) {
    if (!x.starting) return;
    node_snapshot node{"lobby", x.process->machine->contacts(), {{}}};
    for (const auto& [name, channel] : x.process->links) {
      auto& replica = node.shards[0].emplace_back();
      replica.id.name = name;
      replica.status = replica_status::up;
      replica.synced = !x.refusers.contains(name);
    }
    if (!x.starting->evaluate(node, world_.now).ready()) return;
    say(x, "is ready");
    x.starting.reset();
    for (const auto* other : x.required)
      if (!x.process->links.contains(other->config.node))
        fail("early: " + x.name + " is ready without " + other->config.node);
  }

  void pass(millis time) {
    for (const auto end = world_.now + time; world_.now < end;) {
      world_.run(all_ready() ? end - world_.now : std::min(poll_interval, end - world_.now));
      if (!world_.broken.empty()) fail("links: " + world_.broken);
      for (auto& x : hosts_) poll(x);
    }
  }

  /// Waits until all nodes are ready and linked. Dials that collide cost seconds, so `ready_within`
  /// holds only in runs without them.
  void settle(millis ready_within = 30s) {
    const auto began = world_.now;
    while (!all_ready() || !world_.full_mesh()) {
      if (!all_ready() && world_.collision_percent == 0 && world_.now - began > ready_within)
        fail("slow: not all nodes are ready after " + std::to_string(ready_within.count()) + " ms");
      if (world_.now - began > 30s) fail("split: the nodes are not one cluster");
      pass(poll_interval);
    }
  }

  std::vector<const life*> processes() {
    const auto all = world_.living();
    return {all.begin(), all.end()};
  }

  void cold_start() {
    const auto first = world_.pick(hosts_.size());
    const auto gap = world_.pick(2) == 0 ? 0ms : 300ms;
    for (std::size_t i = 0; i < hosts_.size(); ++i) {
      pass(up_to(gap));
      start(hosts_[(first + i) % hosts_.size()], {});
    }
    settle(hosts_.size() > 1 ? 3s : 6s);
  }

  /// Stops these nodes at once, and starts them again in any order.
  void restart(std::vector<host*> some) {
    if (!a_seed_runs() && some.size() == running().size()) return; // Nobody would know anybody.
    const bool seed_returns = a_seed_runs();
    for (auto* x : some) {
      stop(*x, world_.pick(3) != 0);
      if (world_.pick(3) == 0) world_.black.insert(x->place);
      pass(up_to(50ms));
    }
    const auto stayed = processes();
    const bool is_beside_ready_seed = some.size() == 1 && kind_ == seed_kind::one && a_seed_runs();
    pass(200ms + up_to(std::array{500ms, 500ms, 6000ms, 90'000ms}.at(world_.pick(4))));
    const auto gap = std::array{0ms, 300ms, 7000ms}.at(world_.pick(3));
    while (!some.empty()) {
      auto& x = *some[world_.pick(some.size())];
      std::erase(some, &x);
      const bool may_move = x.is_seed ? kind_ >= seed_kind::host_name : seed_returns;
      const bool moves = may_move && world_.pick(3) == 0;
      if (moves) x.place = ++last_place_;
      const bool can_be_found = !moves || x.is_seed || a_seed_runs();
      start(x, can_be_found ? stayed : std::vector<const life*>{});
      if (!some.empty()) pass(up_to(gap));
    }
    settle(is_beside_ready_seed ? 2s : 30s);
  }

  /// The seeds of the new nodes name all nodes. The others keep their seeds, and their host fails.
  void add_nodes() {
    const auto old = running();
    const auto count = 1 + world_.pick(2);
    auto seeds = seeds_;
    for (const auto* x : old)
      if (!x->is_seed) seeds.push_back(address_of(*x));
    for (std::size_t i = 1; i <= count; ++i) seeds.push_back(world::address_of(last_place_ + i));
    for (std::size_t i = 0; i < count; ++i) {
      auto& x = hosts_.emplace_back();
      x.place = ++last_place_;
      x.name = static_cast<char>('a' + world_.pick(26)) + std::to_string(x.place);
      x.own_seeds = seeds;
      start(x, processes());
      settle();
    }
    for (auto* x : old) {
      stop(*x, false);
      world_.black.insert(x->place);
    }
    const auto stayed = processes();
    pass(200ms + up_to(40s));
    for (auto* x : old) start(*x, stayed);
    settle();
  }

  static std::optional<dial_failed> failure_of(refusal_kind kind) {
    switch (kind) {
    case refusal_kind::certificate:
      return dial_failed{0, "the certificate is revoked", errc::bad_tls};
    case refusal_kind::release:
      return dial_failed{0, "it has another CAF", errc::version_mismatch, false, true};
    case refusal_kind::plain_tcp:
      return dial_failed{0, "it speaks TLS", errc::bad_frame, false, true};
    case refusal_kind::caf_node_id:
      return dial_failed{0, "CAF confuses the nodes", errc::unreachable, false, true};
    case refusal_kind::closed:
      return dial_failed{0, "it has closed the connection", errc::unreachable, true};
    default:
      return std::nullopt;
    }
  }

  /// All nodes refuse a new one. Then its seeds accept it, or all nodes are gone.
  void add_refused_node() {
    const auto others = running();
    const auto kind = static_cast<refusal_kind>(
        world_.pick(static_cast<std::uint64_t>(refusal_kind::max_replicas) + 1));
    auto& x = hosts_.emplace_back();
    x.place = ++last_place_;
    x.name = static_cast<char>('a' + world_.pick(26)) + std::to_string(x.place);
    x.refusal = kind;
    for (const auto* other : others) x.refusers.insert(other->name);
    world_.names[x.name] = [&x](const life&) { return std::vector{x.place}; };
    world_.refusal = [&x, kind](const life& from, const life& to) {
      const bool applies = (&from == x.process && x.refusers.contains(to.config.node))
                           || (&to == x.process && x.refusers.contains(from.config.node));
      return applies ? failure_of(kind) : std::nullopt;
    };
    start(x, {});
    pass(6s + up_to(30s));
    if (!x.starting) fail("early: " + x.name + " is ready, although all nodes refuse it");
    const bool is_accepted = kind != refusal_kind::cluster_name && world_.pick(2) == 0;
    for (auto* other : others)
      if (!is_accepted)
        stop(*other, false);
      else if (other->is_seed)
        x.refusers.erase(other->name);
    for (const auto end = world_.now + 60s; x.starting; pass(poll_interval))
      if (world_.now > end) fail("slow: " + x.name + " is not ready after its refusals have ended");
  }

  void retire_seed() {
    if (hosts_[0].process == nullptr) return;
    stop(hosts_[0], world_.pick(3) != 0);
    pass(up_to(5s));
  }

  /// The last node goes on without seeds at its old address, also while the seed restarts.
  void take_out() {
    auto& x = hosts_.back();
    if (x.is_seed || x.process == nullptr || hosts_[0].process == nullptr) return;
    stop(x, true);
    pass(200ms);
    auto& outside = world_.start(x.name, x.place, {});
    pass(failure_times::redial + up_to(5s));
    stop(hosts_[0], true);
    pass(5s);
    if (!outside.links.empty()) fail("recalled: " + x.name + " has links again");
    world_.kill(outside);
    start(hosts_[0], processes());
    settle();
  }

  void start_while_peers_stop() {
    const auto all = running();
    if (all.size() < 3 || !all.front()->is_seed) return;
    stop(*all[1], true);
    pass(1s);
    start(*all[1], {all.front()->process});
    for (auto i = 2 + world_.pick(all.size() - 2); i < all.size(); ++i) {
      pass(up_to(150ms));
      stop(*all[i], true);
    }
    settle(6s);
  }

  world world_;
  seed_kind kind_;
  std::deque<host> hosts_;
  std::size_t last_place_;
  std::vector<address> seeds_;
};

} // namespace

std::string installation_run(std::uint64_t seed, std::ostream* story) {
  try {
    installation{seed, story}.play();
    return {};
  } catch (const std::runtime_error& x) {
    return x.what();
  }
}

} // namespace rollcall::cluster::mesh::test
