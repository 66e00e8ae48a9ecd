// A cluster of three honest `rollcall node` processes under load, and the checks that must hold
// whatever another member does.
#pragma once

#include "test/process/harness.hpp"

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace rollcall::test {

class honest_cluster {
public:
  /// `options`: additional options of the node of that name.
  using options_of = std::function<std::vector<std::string>(const std::string& name)>;
  explicit honest_cluster(const options_of& = {});
  ~honest_cluster();
  honest_cluster(const honest_cluster&) = delete;
  honest_cluster& operator=(const honest_cluster&) = delete;

  node& a() { return *nodes_[0]; }
  node& b() { return *nodes_[1]; }
  node& c() { return *nodes_[2]; }

  /// Makes joins on honest nodes, one after the other, and calls `meanwhile` before each. Checks
  /// that every join arrives, and that no presence is lost. Prints p50 and p99.
  void load(const std::string& what, int joins, const std::function<void(int)>& meanwhile = {});

  /// Checks that each node lives, sees the others and all their presences, and has not grown by
  /// more than 64 MiB.
  void must_be_whole();

  static std::size_t log_lines(const node&);

private:
  bool holds_all(node&);
  std::size_t rss_kib(node&);

  std::vector<std::unique_ptr<node>> nodes_;
  std::vector<std::size_t> rss_; ///< at the start, KiB
  keys expected_;                ///< sorted
};

} // namespace rollcall::test
