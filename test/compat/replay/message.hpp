// Messages between replicas: real frames, encoded.
//
// A message is cut from a store and encoded at once, and decoded at each merge. So a recording can
// deliver it late, twice, or to another replica, as a network may.
#pragma once

#include "crdt/store.hpp"
#include "rollcall/options.hpp"

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace rollcall::replay {

struct message {
  replica_id from;
  bool answer = false;             ///< the answer to a pull; else a flushed delta
  std::vector<std::string> frames; ///< in order
  /// The prefix of each slice at the intended receiver after the merge.
  std::map<replica_id, crdt::clock_value> reach;
};

/// Limit of a piece of a message. One presence always fits.
struct piece_size {
  std::size_t presences;
  std::size_t bytes;
};

/// Returns the open delta of the store's own slice, (flushed, clock].
message cut_delta(const crdt::store& own, crdt::clock_value flushed, std::uint64_t number,
                  piece_size);

/// Returns the answer to a pull of the replica whose store is `asker`: for every slice that `from`
/// holds, including its own, the changes since the asker's clock (0 for a slice that it lacks).
message cut_answer(const crdt::store& from, const crdt::store& asker, std::uint64_t number,
                   piece_size);

struct merge_outcome {
  std::string problem;   ///< the codec refuses one of our frames
  bool moved = false;    ///< a prefix grew
  crdt::changes changes; ///< as the store reports them
};

merge_outcome merge(crdt::store& into, const message&, const limits&);

/// Returns true if the store, after merging the message, knows less of one of its slices than the
/// intended receiver would.
bool fell_short(const crdt::store&, const message&);

} // namespace rollcall::replay
