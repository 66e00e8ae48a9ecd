// A network namespace for each node, connected by a bridge in another namespace. Here packets
// can be lost silently.
//
// To cut one direction between two nodes, packets are sent to a MAC address that does not exist;
// no firewall is needed. Nothing is created in the namespace of this process. All namespaces are
// deleted with the object, or by the next run if this one is killed. Requires root and iproute2.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace rollcall::faults {

class namespaces {
public:
  /// `failure()` returns the error, if any.
  explicit namespaces(int nodes);
  ~namespaces();
  namespaces(const namespaces&) = delete;
  namespaces& operator=(const namespaces&) = delete;

  const std::string& failure() const noexcept { return failure_; }
  /// Returns the begin of a command line that runs in the namespace of that node.
  std::vector<std::string> prefix(int node) const;
  std::string ip(int node) const;

  void cut(int from, int to);
  void join(int from, int to);
  void link(int node, bool up);
  /// All packets to that node pass a line of this bandwidth, with a buffer of 400 ms.
  void limit_bandwidth(int node, std::int64_t kbit_per_second);
  void remove_bandwidth_limit(int node);
  /// Replaces the address of that node by a spare one, or the spare one by the original.
  void change_address(int node, bool to_spare);

private:
  bool run(const std::vector<std::string>& args);
  void remove_abandoned();
  void restore_neighbours(int node);
  void neighbour(int of, int to, bool real);
  std::string name(int node) const;

  int nodes_;
  std::string stem_, failure_;
  std::vector<std::string> made_;
};

} // namespace rollcall::faults
