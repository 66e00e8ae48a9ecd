// The trackers that run in this process, by actor system and name. Any thread may use it.
#pragma once

#include "rollcall/tracker.hpp"

#include <memory>
#include <string_view>
#include <vector>

namespace rollcall::actors::registry {

/// Errors: tracker_exists if the name is in use (with `only_shard`: that shard of it).
errc add(const std::shared_ptr<tracker_state>&);
void remove(const tracker_state*);
std::shared_ptr<tracker_state> find(const caf::actor_system&, std::string_view name);
std::vector<std::shared_ptr<tracker_state>> all_of(const caf::actor_system&);

} // namespace rollcall::actors::registry
