// A frame in flight, with the data that checks need. Decoded once, when it is sent, for all
// receivers.
#pragma once

#include "base/instant.hpp"
#include "cluster/wire/frame.hpp"
#include "sim/truth.hpp"

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace rollcall::sim {

using cluster::instant;

struct letter {
  struct piece { ///< a part
    const life* of;
    crdt::answer_id answer;
    crdt::clock_value x, y, a;
  };

  std::shared_ptr<const std::string> bytes;
  cluster::frame_kind kind{};
  const life* sender = nullptr;
  std::optional<crdt::clock_value> announces; ///< the sender's own clock
  std::optional<instant> drain;               ///< its sender drains with this lease
  crdt::clock_value cut_at = 0;               ///< The latest clock that its deltas reflect.
  bool has_drained_piece = false;
  bool lie = false;                ///< of a malicious member; the members below are not set
  bool newer = false;              ///< of a kind or version that no machine here reads
  std::vector<const life*> about;  ///< the slices of its deltas
  std::vector<const life*> ranges; ///< the slice of each range
  std::vector<piece> parts;
};

} // namespace rollcall::sim
