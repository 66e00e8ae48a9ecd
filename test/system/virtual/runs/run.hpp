// One random run: two to four nodes with one tracker each, jitter, faults, and all workloads at
// once. Then the faults are healed, and each workload checks the cluster at rest.
//
// To add a workload, add a file to this directory:
//
//     class my_load : public workload { ... };
//     const bool has_my_load = add_workload<my_load>("my load");
#pragma once

#include "rollcall/rollcall.hpp"
#include "rollcall/testing.hpp"
#include "sim/history_judge.hpp"
#include "sim/random.hpp"
#include "test/system/virtual/runs/full_history.hpp"
#include "test/system/virtual/runs/rollout.hpp"

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace runs {

using namespace rollcall;
using namespace std::chrono_literals;

class run;

/// One process of a node. A restart makes a new one, and the old one stays valid.
struct process {
  std::string name;
  caf::actor_system& system;
  cluster_node node;
  tracker lobby;
  std::shared_ptr<full_history> history; ///< Is empty in a calm run, which has no handler.
  millis detection_time;                 ///< It hides a silent node within this time.
  bool is_ready = false;
  bool is_paused = false;
  bool is_draining = false;
  bool has_ended = false;
  millis paused_at{0};
  millis resumed_at{0};
  int killed_actors = 0; ///< The number of its shards and endpoints that were killed.

  /// Before readiness, an exit may wait that long behind the messages of other actors.
  millis exit_delay() const noexcept { return is_ready ? 0ms : 4500ms; }
};

/// It is destroyed before the cluster, so it may hold actor handles. Its actors may point to it,
/// except in their destructors.
class workload {
public:
  workload(run& its_run, sim::random random) : run_(its_run), random_(random) {}
  virtual ~workload() = default;

  /// Runs in the node's main.
  virtual void started(process& /*home*/) {}
  virtual void begins_to_drain(process& /*home*/) {}
  /// The process is about to crash or stop.
  virtual void ends(process& /*home*/) {}
  /// Does one random thing on a process that runs and does not drain. It may block.
  virtual void act(process& home) = 0;
  /// Is called after each round, and every few seconds while a process hangs.
  virtual void check() {}
  /// All nodes run, and have been connected for a while.
  virtual void check_at_rest() = 0;

protected:
  run& run_;
  sim::random random_;
};

using workload_factory = std::function<std::unique_ptr<workload>(run&, sim::random)>;
std::map<std::string, workload_factory>& all_workloads();

template <class Workload>
bool add_workload(const char* name) noexcept {
  all_workloads()[name] = [](run& its_run, sim::random random) {
    return std::make_unique<Workload>(its_run, random);
  };
  return true;
}

class run {
public:
  /// Each level includes the faults of those before it.
  enum class faults : std::uint8_t { small_delays, network, processes, drains };

  explicit run(std::uint64_t seed);
  /// Returns the first failure, or an empty string.
  std::string execute();

  testing::cluster& net() { return *net_; }
  /// Returns the processes that have not ended.
  std::vector<process*> live();
  /// Returns true if no link and no process fails in this run.
  bool is_calm() const noexcept { return faults_ == faults::small_delays; }
  /// Returns true once a link or a process may have failed.
  bool has_had_faults() const noexcept { return has_had_faults_; }
  /// Returns the time limit of an exchange, given its limit without jitter. Its start, its two
  /// directions and its end can each be late.
  millis with_jitter(millis limit) const noexcept { return limit + 4 * jitter_; }
  /// Runs until the condition holds, and records a failure after `with_jitter(limit)`.
  void await(const std::function<bool()>& condition, millis limit, std::string_view otherwise) {
    require(net_->run_until(condition, with_jitter(limit)), otherwise);
  }
  /// Returns what a `history_judge` may assume in this run.
  sim::path path() const noexcept;

  /// Adds a line to the trace.
  static void note(const std::string&);
  /// These three record a failure, and throw nothing. Actors may call them.
  void require(bool holds, std::string_view otherwise);
  void judge(const std::string& observer, const std::function<void()>& may_throw_violation);
  template <class T>
  bool succeeds(const expected<T>& result) {
    if (!result) require(false, "a call has failed: " + render(result.error()));
    return static_cast<bool>(result);
  }

private:
  void node_main(caf::actor_system&, cluster_options);
  void start();
  process& any_process();
  void disturb();
  void disturb_network(const process&, const process&);
  void disturb_process(process&);
  void pause(process&);
  void hang();
  void kill_part_of(process&);
  void end(process&, bool is_graceful);
  void recover(process&);
  void check_failure_detection(millis since_fault);

  const std::uint64_t seed_;
  sim::random random_;
  sim::random starts_{seed_, "starts"};
  sim::random hangs_{seed_, "hangs"};
  rollout rollout_{seed_};
  const faults faults_;
  tracker_options options_;
  bool uses_relays_;
  const millis jitter_;
  const bool has_one_seed_ = starts_.chance(0.3);
  bool has_had_faults_ = false;
  std::string failure_;
  std::unique_ptr<testing::cluster> net_;
  std::deque<process> processes_;
  std::map<std::string, process*> latest_;
  std::vector<std::unique_ptr<workload>> workloads_;
};

} // namespace runs
