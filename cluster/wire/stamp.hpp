// The stamp of a dispatched message: the clocks of its sender's shards.
//
//     stamp = (skipped start clock)*
//
// All three are varints. `skipped` is the number of shards that are left out before this one.
// `start` is the start time of the shard's incarnation, XORed with that of the previous entry.
//
// Pure: no IO. Throws nothing for malformed bytes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::cluster {

struct shard_clock {
  std::uint32_t shard = 0;
  std::uint64_t start_us = 0;
  std::uint64_t clock = 0;

  friend bool operator==(const shard_clock&, const shard_clock&) = default;
};

/// Requires ascending shard numbers.
std::string encode_stamp(std::span<const shard_clock>);
/// Returns no clocks if the stamp is malformed, or names a shard outside the pool.
std::vector<shard_clock> decode_stamp(std::string_view, std::size_t pool_size);

} // namespace rollcall::cluster
