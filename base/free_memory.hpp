// Gives memory back: of a vector to the allocator, and freed memory from there to the system.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdlib> // defines __GLIBC__
#include <vector>

#if defined(__GLIBC__)
#  include <malloc.h>
#endif

namespace rollcall {

/// Destroys the elements and frees their memory. `x = {}` assigns an empty list of elements and
/// keeps the memory.
template <class T>
void free_elements(std::vector<T>& x) noexcept {
  std::vector<T>{}.swap(x);
}

/// Works with glibc only; elsewhere it does nothing. Holds the locks of the allocator for up
/// to some tens of milliseconds, so call it only after much memory was freed.
/// Thread-safety: any thread.
inline void give_back_free_memory() noexcept {
#if defined(__GLIBC__)
  ::malloc_trim(0);
#endif
}

/// Decides when a shard returns memory to the system: after much memory was freed, and no
/// more is being freed.
class memory_watch {
public:
  static constexpr std::size_t much = std::size_t{8} << 20;

  /// Call it once per period with the memory that the shard uses. Returns true if memory
  /// should be returned now.
  bool look(std::size_t held) noexcept {
    const bool settled = held == last_;
    last_ = held;
    most_ = std::max(most_, held);
    const auto freed = most_ - held;
    if (!settled || freed == 0 || freed < most_ / 4) return false;
    most_ = held;
    return (freed_by_all_ += freed) >= much && freed_by_all_.exchange(0) >= much;
  }

private:
  /// All shards of the process share one allocator, so what they free adds up.
  static inline std::atomic<std::size_t> freed_by_all_{0};
  std::size_t last_ = 0;
  std::size_t most_ = 0;
};

} // namespace rollcall
