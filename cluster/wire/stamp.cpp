#include "cluster/wire/stamp.hpp"

#include "cluster/wire/bytes.hpp"

#include <utility>

namespace rollcall::cluster {

std::string encode_stamp(std::span<const shard_clock> clocks) {
  std::string bytes;
  writer out{bytes};
  std::uint32_t next_shard = 0;
  std::uint64_t previous_start = 0;
  for (const auto& entry : clocks) {
    out.varint(entry.shard - std::exchange(next_shard, entry.shard + 1));
    out.varint(entry.start_us ^ std::exchange(previous_start, entry.start_us));
    out.varint(entry.clock);
  }
  return bytes;
}

std::vector<shard_clock> decode_stamp(std::string_view bytes, std::size_t pool_size) {
  std::vector<shard_clock> clocks;
  reader in{bytes};
  std::uint64_t start = 0;
  for (std::uint64_t shard = 0; in.left() != 0; ++shard) {
    shard += in.varint(pool_size);
    start ^= in.varint();
    const auto clock = in.varint();
    if (!in.ok() || shard >= pool_size) return {};
    clocks.push_back({static_cast<std::uint32_t>(shard), start, clock});
  }
  return clocks;
}

} // namespace rollcall::cluster
