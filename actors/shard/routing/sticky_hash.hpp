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

constexpr std::uint64_t sticky_weight(std::uint64_t id, std::uint64_t key) noexcept {
  return mix_bits(id ^ key);
}

} // namespace rollcall::actors
