// Reports a thread limit (ulimit -u, TasksMax, pids.max) that is too low for a node. CAF and Asio
// throw or abort when a thread cannot be started, in places where no caller can recover.
#pragma once

#include <cstddef>
#include <string>

namespace rollcall::tool {

/// Returns the value of CAF's `scheduler.max-threads` for a node with that many shards. The
/// library's thread pool follows it.
std::size_t scheduler_threads(std::size_t shards);

/// Returns how many threads a node needs at least, including the main thread.
/// `companion`: it has a gateway or a bridge. `health`: it serves `--health`.
std::size_t threads_at_start(bool companion, bool health, std::size_t shards = 1);

/// Tries to run that many threads at once, including the caller's. Returns what is wrong and what
/// to do; empty without error.
std::string too_few_threads(std::size_t wanted);

/// From now on, a thread that cannot be started and whose exception nobody catches ends the
/// process with a message and exit code 2. Other processes may use up a shared limit at any time.
void exit_when_threads_run_out(const std::string& program);

} // namespace rollcall::tool
