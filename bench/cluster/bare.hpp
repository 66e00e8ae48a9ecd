// An actor system with a middleman that listens, and nothing else: the baseline for the cost of an
// idle node.
#pragma once

#include "program/process/child_process.hpp"

namespace rollcall::bench {

/// A process with such an actor system.
class bare_caf {
public:
  bare_caf();
  pid_t pid() const noexcept { return process_.pid(); }

private:
  tool::child_process process_;
};

/// The program of that process, until its stdin ends.
int run_bare_caf();

} // namespace rollcall::bench
