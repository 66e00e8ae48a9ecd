// Remembers which shards have sent asks to an actor, so that its `retire` need not call all shards.
//
// Actors share a fixed number of slots, shards share 64 bits, and nothing is forgotten. So the
// result may name too many shards, which costs only time. It never misses one.
//
// Thread-safety: any thread.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace rollcall::actors {

class asking_shards {
public:
  explicit asking_shards(std::size_t shards)
      : shards_(shards), slots_(shards > 1 ? slots_of_a_pool : 1) {}

  void add(std::uint64_t actor, std::size_t shard) noexcept {
    auto& slot = slots_[actor % slots_.size()];
    if ((slot & bit_of(shard)) == 0) slot |= bit_of(shard); // Most calls need not write.
  }
  std::vector<std::size_t> of(std::uint64_t actor) const {
    const std::uint64_t bits = slots_[actor % slots_.size()];
    std::vector<std::size_t> result;
    for (std::size_t shard = 0; shard < shards_; ++shard)
      if ((bits & bit_of(shard)) != 0) result.push_back(shard);
    return result;
  }

private:
  /// These take 32 KiB. The number is a prime, so IDs with a common stride use all slots.
  static constexpr std::size_t slots_of_a_pool = 4093;

  static std::uint64_t bit_of(std::size_t shard) noexcept { return std::uint64_t{1} << shard % 64; }

  std::size_t shards_;
  std::vector<std::atomic<std::uint64_t>> slots_;
};

} // namespace rollcall::actors
