// Finds options of a node or a tracker that the operator has set in vain.
#pragma once

#include "rollcall/config.hpp"

namespace rollcall::actors {

/// Logs the options in the config that differ from those in use. A program that has called
/// `read_cluster_options` may have changed them on purpose, so it gets no notice.
void warn_of_unread_options(const caf::actor_system_config&, const cluster_options& in_use);
/// The same for a tracker and `read_tracker_options`.
void warn_of_unread_options(const caf::actor_system_config&, const tracker_options& in_use,
                            const std::string& node);

/// Returns an error if rollcall's section is inside CAF's, where nothing would read it.
problem check_section_place(const caf::actor_system_config&);

} // namespace rollcall::actors
