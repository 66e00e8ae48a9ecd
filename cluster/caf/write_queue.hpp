// Measures the write queue of a link, so that a sender of much data can wait until it has drained.
#pragma once

#include "cluster/runtime/caf_actors.hpp"

#include <cstddef>
#include <functional>

namespace rollcall::cluster {

/// Marks an actor that keeps to the limits of a link by itself. Its messages are never refused,
/// since a gap would go unnoticed.
struct paced_sender {};

/// Calls `done` in the I/O thread with the bytes in the write queue of the link to `peer`, or with
/// 0 if there is no such link. They include the messages sent before this call.
/// `broker` is the result of `start_links`.
void measure_write_queue(const caf::actor& broker, const caf::node_id& peer,
                         std::function<void(std::size_t)> done);

} // namespace rollcall::cluster
