// Explores every state that an owner and a copy of its slice can reach.
//
// Only the owner answers for a slice, so the copies of other nodes have no effect on this one.
//
// Depth first, each state once. Visited states are remembered by a 64-bit hash: with ten million
// states, one run in a few hundred thousand has a collision, and then omits a state.
#pragma once

#include "test/system/exhaustive/cells.hpp"

#include <cstdint>
#include <string>
#include <vector>

namespace rollcall::exhaustive {

struct setting {
  std::string name;
  std::size_t operations = 6; ///< of the owner
  std::size_t keys = 1;
  std::size_t pulls = 1;
  std::size_t in_flight = 2; ///< frames under way at a time; further ones are lost
  std::size_t max_log = 1000;
  /// The keys are tabs of one user, and the copy holds leaves, so that she must not go offline.
  bool has_tabs = false;
};

struct result {
  std::size_t states = 0;
  std::size_t transitions = 0;
  std::size_t leaves = 0; ///< number of final states
  std::size_t parts = 0;
  std::size_t computed = 0; ///< number of transitions computed on the real store
  bool complete = true;     ///< false: the limit of states was reached
};

/// Throws std::runtime_error with the history of a violated invariant.
result explore(const setting&, std::size_t most);

/// A set of hashes with open addressing.
class hash_set {
public:
  hash_set() : slots_(1 << 16) {}
  bool insert(std::uint64_t x) {
    if (x == 0) x = 1;
    if (size_ * 10 > slots_.size() * 7) grow();
    if (!put(x)) return false;
    ++size_;
    return true;
  }
  std::size_t size() const noexcept { return size_; }

private:
  bool put(std::uint64_t x) {
    const auto mask = slots_.size() - 1;
    auto i = x & mask;
    for (; slots_[i] != 0; i = (i + 1) & mask)
      if (slots_[i] == x) return false;
    slots_[i] = x;
    return true;
  }
  void grow() {
    auto old = std::move(slots_);
    slots_.assign(old.size() * 2, 0);
    for (auto x : old)
      if (x != 0) put(x);
  }
  std::vector<std::uint64_t> slots_;
  std::size_t size_ = 0;
};

} // namespace rollcall::exhaustive
