// The servers of one row: processes that the benchmark starts, or one that is already running.
#pragma once

#include "program/process/child_process.hpp"

#include <cstdint>
#include <memory>
#include <string>
#include <sys/types.h>
#include <vector>

namespace fanout {

struct server_options {
  std::string program;                   ///< The `rollcall` program.
  std::vector<std::string> gateway_args; ///< Passed to each gateway.
  std::string floor_program;
  std::uint16_t port = 0; ///< If not 0, the running server that replaces a single gateway.
  pid_t pid = 0;
};

/// Returns the CPU time that all threads of a process have used.
double cpu_seconds_of(pid_t pid);

class servers {
public:
  /// Starts a cluster of gateways, and waits until events pass between all of them.
  static servers gateways(const server_options& options, std::size_t count, bool tls = false);
  static servers floor(const server_options& options, bool tls);

  const std::vector<std::uint16_t>& ports() const { return ports_; }
  double cpu_seconds(std::size_t index) const { return cpu_seconds_of(pids_[index]); }
  double cpu_seconds() const;

  /// The resident memory of the largest server, now and at its peak.
  double memory_mb() const { return largest_status_mb("VmRSS:"); }
  double peak_memory_mb() const { return largest_status_mb("VmHWM:"); }

private:
  /// Starts a server, and returns the line in which it names its addresses.
  std::string start(std::vector<std::string> command, bool tls);
  void wait_until_linked(bool tls) const;
  double largest_status_mb(const std::string& field) const;

  std::vector<std::shared_ptr<rollcall::tool::child_process>> children_;
  std::vector<std::uint16_t> ports_;
  std::vector<pid_t> pids_;
};

} // namespace fanout
