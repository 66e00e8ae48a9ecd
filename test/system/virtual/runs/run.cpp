#include "test/system/virtual/runs/run.hpp"

#include "actors/messages/access.hpp"
#include "actors/state/node_state.hpp"
#include "cluster/runtime/simulator.hpp"

namespace runs {

std::map<std::string, workload_factory>& all_workloads() {
  static std::map<std::string, workload_factory> all;
  return all;
}

run::run(std::uint64_t seed)
    : seed_(seed),
      random_(seed, "faults"),
      faults_(static_cast<faults>(random_.below(4))),
      options_{.name = "lobby", .pool_size = 1 + random_.below(3)},
      uses_relays_(random_.chance(0.8)),
      jitter_(sim::random{seed, "jitter"}.pick({0ms, 5ms, 50ms, 200ms})) {
  if (!is_calm() && random_.chance(0.3)) options_.limits.max_frame_presences = 2;
  if (!is_calm() && random_.chance(0.3)) options_.limits.subscriber_credit = 2;
  if (!is_calm() && random_.chance(0.3)) options_.limits.batch = 8;
  for (const auto& [name, make] : all_workloads()) workloads_.push_back(make(*this, {seed, name}));
}

void run::node_main(caf::actor_system& system, cluster_options options) {
  options.passages = uses_relays_;
  if (has_one_seed_ && !latest_.contains(options.node_name))
    options.seeds = {options.node_name == "a" ? options.listen : options.seeds.front()};
  auto own = options_;
  rollout_.vary(own);
  rollout_.vary(options.timeouts);
  const auto node = system.spawn<node_impl>(options);
  const auto history = std::make_shared<full_history>();
  const auto recorder = make_handler<history_recorder>(history, std::make_shared<first_contacts>());
  const auto lobby =
      system.spawn<tracker_impl>(is_calm() ? handler_factory{} : recorder, own, node);
  auto& home = processes_.emplace_back(process{options.node_name, system, *find_node(node),
                                               *find_tracker(lobby), history,
                                               options.timeouts.silence + own.link_grace.value()});
  latest_[home.name] = &home;
  succeeds(home.lobby.async(ready_msg{86'400'000}, [&home](const expected<void>& ready) {
    home.is_ready = static_cast<bool>(ready);
  }));
  for (const auto& one : workloads_) one->started(home);
}

std::string run::execute() try {
  net_ = std::make_unique<testing::cluster>(
      seed_, random_.pick({2U, 3U, 3U, 3U, 4U}),
      [this](auto& system, const auto& options) { node_main(system, options); },
      [this](auto& config) { rollout_.vary(config); });
  net_->jitter(jitter_);
  note(fmt::format("faults of level {}, {} shards", static_cast<int>(faults_), options_.pool_size));
  if (is_calm() || random_.chance(0.7)) start();
  has_had_faults_ = !is_calm();
  for (auto rounds = 3 + random_.below(10); rounds != 0 && failure_.empty(); --rounds) {
    disturb();
    const auto disturbed_at = net_->now();
    for (auto acts = random_.below(2 * workloads_.size()); acts != 0; --acts) {
      if (auto& home = any_process(); !home.has_ended && !home.is_paused && !home.is_draining)
        workloads_[random_.below(workloads_.size())]->act(home);
      if (random_.chance(0.5)) net_->advance(random_.pick({0ms, 1ms, 30ms}));
    }
    if (random_.chance(0.8))
      net_->advance(millis{random_.below(random_.pick({100U, 3000U, 12'000U}))});
    if (faults_ != faults::drains) check_failure_detection(net_->now() - disturbed_at);
    for (const auto& one : workloads_) one->check();
    if (!is_calm() && hangs_.chance(0.04)) hang();
  }
  net_->heal();
  for (const auto& [name, home] : latest_) recover(*home);
  // A link may wait 30 s before it tries a failing path again, and a claim 20 s for its peers.
  net_->advance(is_calm() ? 5s : 55s);
  for (const auto& one : workloads_)
    if (failure_.empty()) one->check_at_rest();
  return failure_;
} catch (const std::exception& thrown) {
  return failure_.empty() ? std::string{"an exception: "} + thrown.what() : failure_;
}

/// Distant nodes start within a few round trips of each other, so that their dials cross.
void run::start() {
  if (starts_.chance(0.6)) return net_->advance(5s);
  const auto farthest = starts_.pick({20U, 100U, 300U});
  for (const auto& [one, home] : latest_)
    for (const auto& [other, peer] : latest_)
      if (one < other) net_->delay(one, other, millis{starts_.below(farthest)});
  for (const auto& [name, home] : latest_) net_->pause(name);
  for (auto waiting = live(); !waiting.empty();) {
    const auto next = waiting.begin() + starts_.index(waiting.size());
    net_->resume((*next)->name);
    waiting.erase(next);
    net_->advance(millis{starts_.below(starts_.pick({1U, farthest, 3 * farthest}))});
  }
  net_->advance(8s);
  net_->heal();
  net_->advance(1s);
}

std::vector<process*> run::live() {
  std::vector<process*> result;
  for (const auto& [name, home] : latest_)
    if (!home->has_ended) result.push_back(home);
  return result;
}

process& run::any_process() {
  return *std::next(latest_.begin(), random_.index(latest_.size()))->second;
}

// -- faults -------------------------------------------------------------------------

void run::disturb() {
  auto& one = any_process();
  const auto& other = any_process();
  if (random_.chance(0.1)) net_->skew(one.name, millis{random_.index(20'000) - 10'000});
  if (is_calm()) {
    if (&one != &other) net_->delay(one.name, other.name, millis{random_.below(20)});
  } else if (one.has_ended || one.is_paused || one.is_draining) {
    recover(one);
  } else if (faults_ >= faults::processes && random_.chance(0.5)) {
    disturb_process(one);
  } else if (random_.chance(0.15)) {
    pause(one);
  } else {
    disturb_network(one, other);
  }
}

void run::disturb_network(const process& one, const process& other) {
  if (&one == &other) return net_->heal();
  switch (random_.below(5)) {
  case 0:
    return net_->cut(one.name, other.name);
  case 1:
    return net_->cut_one_way(one.name, other.name);
  case 2:
    return net_->isolate(one.name);
  case 3:
    return net_->delay(one.name, other.name, millis{random_.below(400)});
  default:
    return net_->heal(one.name, other.name);
  }
}

void run::disturb_process(process& home) {
  if (faults_ == faults::drains && random_.chance(0.5)) {
    note("drain " + home.name);
    home.is_draining = true;
    for (const auto& one : workloads_) one->begins_to_drain(home);
    succeeds(home.lobby.async(drain_msg{1000 + random_.below(15'000)}, nullptr));
  } else if (random_.chance(0.4)) {
    kill_part_of(home);
  } else {
    end(home, random_.chance(0.4));
    if (random_.chance(0.4)) net_->start(home.name);
  }
}

void run::pause(process& home) {
  net_->pause(home.name);
  home.is_paused = true;
  home.paused_at = net_->now();
}

/// The kernel of a process that hangs still acknowledges all packets.
void run::hang() {
  auto& home = *std::next(latest_.begin(), hangs_.index(latest_.size()))->second;
  if (home.has_ended || home.is_draining) return;
  if (!home.is_paused) pause(home);
  for (const auto end = net_->now() + 61s + millis{hangs_.below(20'000)}; net_->now() < end;) {
    net_->advance(2s);
    for (const auto& one : workloads_) one->check();
  }
}

void run::kill_part_of(process& home) {
  if (++home.killed_actors > 2) return; // A third one may be too many restarts.
  const bool is_shard = random_.chance(0.7);
  note((is_shard ? "kill a shard of " : "kill the endpoint of ") + home.name);
  caf::anon_send_exit(
      is_shard ? caf::actor_cast<caf::actor>(home.lobby.shard(random_.below(options_.pool_size)))
               : actors::access::state_of(home.node)->endpoint,
      caf::exit_reason::kill);
}

void run::end(process& home, bool is_graceful) {
  for (const auto& one : workloads_) one->ends(home);
  home.has_ended = true;
  is_graceful ? net_->stop(home.name) : net_->crash(home.name);
}

void run::recover(process& home) {
  if (std::exchange(home.is_paused, false)) {
    home.resumed_at = net_->now();
    return net_->resume(home.name);
  }
  if (home.is_draining && !home.has_ended) end(home, /*is_graceful=*/true);
  if (home.has_ended) net_->start(home.name);
}

// -- verdicts -----------------------------------------------------------------------

void run::check_failure_detection(millis since_fault) {
  for (const auto* const home : live()) {
    // Packets that were sent before the fault may arrive 1.5 s after it.
    if (since_fault <= home->detection_time + 1500ms) continue;
    for (const auto& [topic, count] : home->lobby.topics())
      for (const auto one : home->lobby.list(topic)) {
        const auto& owner = *latest_.at(one.who().replica.name);
        require(home->is_paused || (!owner.has_ended && !owner.is_paused),
                home->name + " still lists the silent node " + owner.name);
      }
  }
}

sim::path run::path() const noexcept {
  if (is_calm()) return sim::path::healthy;
  return faults_ == faults::drains ? sim::path::reordering : sim::path::catching_up;
}

void run::note(const std::string& text) { cluster::simulator::current()->trace("# " + text); }

void run::require(bool holds, std::string_view otherwise) {
  if (holds || !failure_.empty()) return;
  failure_ = otherwise;
  note("FAILED: " + failure_);
}

void run::judge(const std::string& observer, const std::function<void()>& may_throw_violation) {
  try {
    may_throw_violation();
  } catch (const sim::violation& broken) {
    require(false, observer + ": " + broken.what());
  }
}

} // namespace runs
