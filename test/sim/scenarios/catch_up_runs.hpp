// Stories in which a copy takes many frames to catch up, while its users stay.
//
// Each function throws `violation` if a check fails, and prints its events unless the stream is
// null.
#pragma once

#include <iosfwd>

namespace rollcall::sim {

void updates_in_link_drop(std::ostream*);
void reload_in_link_drop(std::ostream*);
void endless_catch_up(std::ostream*);
void start_among_updates(std::ostream*);
void restart_with_large_state(std::ostream*);
void restart_in_drain(std::ostream*);

} // namespace rollcall::sim
