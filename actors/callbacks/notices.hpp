// Notices to operators (rollcall/notices.hpp).
#pragma once

#include "cluster/runtime/caf_actors.hpp"
#include "rollcall/notices.hpp"

namespace rollcall::actors {

/// Does not block. If CAF's log is the sink, call it inside an actor. A program that chose no sink
/// writes only notices that need an action of people.
void notify(notice, bool needs_action = true);

/// Logs a mistake of the program that would stay silent. The text must name the cure.
void notify_misuse(std::string node, std::string tracker, std::string text);

} // namespace rollcall::actors
