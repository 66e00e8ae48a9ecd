// Runs cycles of faults and healing on one cluster, and collects the results.
#pragma once

#include "faults/arguments.hpp"
#include "faults/cluster.hpp"

#include <map>
#include <string>
#include <vector>

namespace rollcall::faults {

struct tally {
  std::uint64_t passed = 0, failed = 0;
  std::map<fault_kind, std::uint64_t> kinds;
  std::map<std::string, std::uint64_t> findings;
  std::uint64_t presences_hit = 0, faults = 0;
  double seconds = 0;
  std::string first_failed; ///< the command that replays it
};

/// Makes the current cycle the last one. Async-signal-safe.
void end_after_this_cycle() noexcept;

class campaign {
public:
  campaign(const arguments&, cluster&, std::vector<fault_kind> kinds);

  /// Runs the requested cycles, then a last check without load.
  tally run();
  /// Runs only stalls of 0.8 * down period.
  tally run_stalls();

private:
  void cycle(std::uint64_t number);
  void play(const std::vector<fault>&);
  /// Some nodes are cut from each other, and the others reach them all: while that lasts, and also
  /// when the others are killed in turn, all nodes must agree, and no presence may be absent.
  bool go_around(std::uint64_t number, const fault&, const std::string& story);
  enum class moment {
    healed,
    beside_a_cut, ///< of `cluster::keep_shown`; begins when the links are lost
    cut_healed,   ///< the same links must be direct again
    the_end,      ///< without load; all links are direct, and pass through the proxy, if any
  };
  /// Waits until all nodes agree, observes for some time, and checks.
  bool settle(std::uint64_t number, const std::string& story, moment);
  /// Returns the fewest descriptors that each node has had open within that time. An attempt to
  /// connect takes one for a moment. It returns early once no node is above `enough`.
  std::vector<std::size_t> fewest_descriptors(milliseconds, const std::vector<std::size_t>& enough);
  bool has_no_leak(const std::vector<std::size_t>& at_start);
  void count(bool passed) { ++(passed ? sum_.passed : sum_.failed); }
  bool over(std::uint64_t done) const;
  void wait(milliseconds, const std::function<bool()>& until = nullptr);

  const arguments& args_;
  cluster& cluster_;
  schedule_settings schedule_;
  tally sum_;
  std::chrono::steady_clock::time_point start_;
};

} // namespace rollcall::faults
