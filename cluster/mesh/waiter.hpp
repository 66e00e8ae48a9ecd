// Something that waits for any number of links.
//
// Each link holds a copy, and drops it when its part of the wait is over. So the wait also ends if
// a link is lost, or if its owner exits.
//
// Pure. Thread-safety: as `std::shared_ptr`.
#pragma once

#include <functional>
#include <memory>
#include <utility>

namespace rollcall::cluster {

using waiter = std::shared_ptr<void>;

/// The destructor of the last copy calls `resume`.
inline waiter make_waiter(std::function<void()> resume) {
  struct state {
    explicit state(std::function<void()> x) : resume(std::move(x)) {}
    ~state() { resume(); } // NOLINT(bugprone-exception-escape): only std::bad_alloc
    state(const state&) = delete;
    state& operator=(const state&) = delete;
    std::function<void()> resume;
  };
  return std::make_shared<state>(std::move(resume));
}

} // namespace rollcall::cluster
