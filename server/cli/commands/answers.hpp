// The JSON form of replicas and counters; that of presences and peers is in server/json/.
//
// Pure: values in, members appended to a writer.
#pragma once

#include "json/cluster.hpp"
#include "json/presence.hpp"
#include "json/writer.hpp"
#include "rollcall/cluster.hpp"
#include "rollcall/stats.hpp"
#include "rollcall/story.hpp"
#include "cli/commands/arguments.hpp"

#include <cstddef>
#include <map>
#include <string>
#include <vector>

namespace rollcall::tool {

void append(json_writer&, const story_entry&);

/// `shards`: of the tracker; the number of a shard is written only if there are several.
void append(json_writer&, const replica_state&, std::size_t shards);
/// Appends the members of the answer to `stats`.
void append_members(json_writer&, const tracker_stats&);
void append_members(json_writer&, const cluster_stats&);

/// Begins an answer: `{"id":7,"ok":true`. The caller closes it.
json_writer begin_answer(const arguments&);

} // namespace rollcall::tool
