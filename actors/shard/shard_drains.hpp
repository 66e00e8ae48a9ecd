// Finds out whether the peers list presences of a drained node that this node cannot get.
//
// This is not part of `ready_check`. A program that waits until it is ready, and only then tracks
// its keys again, would wait for its own drain to expire.
#pragma once

#include "rollcall/tracker.hpp"

#include <cstddef>
#include <string>

namespace rollcall::actors {

/// `hosting::missing_drained` for one shard.
struct await_drained_msg {};
expected<std::string> missing_drained(const tracker&, std::size_t shard);

/// Returns `store::count_leaving` of one shard. A drain makes lists differ by at most that number.
struct count_leaving_msg {};
expected<std::size_t> count_leaving(const tracker&, std::size_t shard);

} // namespace rollcall::actors
