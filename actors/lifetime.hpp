// Watches whether the program still needs a tracker or a node, and carries out what
// `lifetime_policy` decides.
#pragma once

#include "actors/lifetime_policy.hpp"
#include "rollcall/detail/caf_compat.hpp"

#include <atomic>
#include <cstddef>
#include <functional>
#include <string>

namespace rollcall::actors {

/// Thread-safety: none. It is part of an actor, and runs in that actor.
class lifetime_watch {
public:
  struct subject {
    std::string node;
    std::string tracker; ///< empty for a node
    /// The number of strong references that rollcall and CAF hold while the actor runs.
    std::function<std::size_t()> own_references;
    /// Returns true while a `tracker` or `cluster_node` of the program refers to it.
    std::function<bool()> has_value;
    /// Stops it gracefully, if it can stop now.
    std::function<void()> stop;
  };

  /// Tests clear this to get the behavior of a platform that does not show waiting threads.
  static inline std::atomic<bool> sees_waiting_threads{true};

  lifetime_watch(caf::local_actor& self, bool stops_with_program)
      : self_(self), policy_(stops_with_program) {}

  void start(subject);
  void cancel() { subject_ = {}; }

private:
  void schedule();
  void observe();
  void report(const char* problem) const;

  caf::local_actor& self_;
  lifetime_policy policy_;
  subject subject_;
};

} // namespace rollcall::actors
