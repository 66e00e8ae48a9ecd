// Decides which files of bans a starting gateway reads.
//
// Thread-safety: only before the gateway's thread starts.
#pragma once

#include "gateway/engine/engine.hpp"
#include "gateway/shell/ban_disk.hpp"
#include "gateway/shell/options.hpp"

namespace rollcall::gateway {

/// Reads the gateway's own file. In a directory that was given, it then merges the other files of
/// its cluster, because the name of a file depends on the address. Errors: bad_option.
problem restore_saved_bans(engine&, ban_disk&);

} // namespace rollcall::gateway
