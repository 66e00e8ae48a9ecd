// Hashes: of untrusted names and numbers, of bytes that are sent, and Erlang's.
//
// Thread-safety: pure functions. Throws nothing, allocates nothing.
#pragma once

#include <cstdint>
#include <string_view>

namespace rollcall {

// XXH3 with a random seed for each process, so that collisions cannot be chosen. These hashes must
// not be stored or sent.
std::uint64_t hash_bytes(std::string_view) noexcept;
std::uint64_t hash_number(std::uint64_t) noexcept;

/// XXH3-64 with the given seed: the same in every process, so it may be sent.
std::uint64_t stable_hash(std::string_view, std::uint64_t seed) noexcept;

/// The finalizer of SplitMix64: the same in every process and release.
constexpr std::uint64_t mix_bits(std::uint64_t x) noexcept {
  x = (x ^ (x >> 30)) * 0xBF58476D1CE4E5B9;
  x = (x ^ (x >> 27)) * 0x94D049BB133111EB;
  return x ^ (x >> 31);
}

// Erlang's portable hash of a binary, with equal values. It decides which shard of a tracker
// owns a topic, as in Phoenix.Tracker.
//
//     shard = phash2(topic, pool_size);   // erlang:phash2(<<"lobby">>, 4)
//
// `erlang:phash2(term, range)` is the whole 32-bit hash modulo the range, and
// `erlang:phash2(term)` the same hash modulo 2^27. So phash2/1 modulo n differs from phash2/2
// with n, unless n is a power of two: always pass the range.
//
// The algorithm is Bob Jenkins' of 1996 ("A hash function for hash table
// lookup", Dr. Dobb's Journal, September 1997), with the initial value that
// Erlang gives to binaries.

/// Returns the whole 32-bit hash of the bytes as an Erlang binary.
std::uint32_t phash2(std::string_view binary) noexcept;

/// erlang:phash2(Binary, Range): 0 ... range - 1. Requires range >= 1.
std::uint32_t phash2(std::string_view binary, std::uint32_t range) noexcept;

/// erlang:phash2(Binary) for the whole hash: its low 27 bits.
constexpr std::uint32_t phash2_default_range = std::uint32_t{1} << 27;

} // namespace rollcall
