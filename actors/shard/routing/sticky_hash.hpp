// Rendezvous hashing for `service::sticky`: an ID belongs to the key with the highest weight.
//
// All nodes and all releases must agree on these functions, although nothing of them is sent. So
// they never change.
#pragma once

#include "base/hash.hpp"

#include <cstdint>
#include <string_view>

namespace rollcall::actors {

inline std::uint64_t point_of_id(std::string_view id) { return stable_hash(id, 1); }
inline std::uint64_t point_of_key(std::string_view key) { return stable_hash(key, 2); }

/// Mixes two points with the finalizer of SplitMix64.
constexpr std::uint64_t sticky_weight(std::uint64_t id, std::uint64_t key) noexcept {
  auto x = id ^ key;
  x = (x ^ (x >> 30)) * 0xbf58476d1ce4e5b9;
  x = (x ^ (x >> 27)) * 0x94d049bb133111eb;
  return x ^ (x >> 31);
}

} // namespace rollcall::actors
