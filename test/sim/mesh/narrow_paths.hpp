// Random runs in which the path between two nodes drops large packets, while all others work.
#pragma once

#include <cstdint>
#include <string>

namespace rollcall::cluster::mesh::test {

/// Runs one seed. Returns the first violation, or an empty string. It starts with the check:
///
///     relayed   within 30 s the link goes through a third node
///     silent    a warning names the likely cause
///     flapping  the direct path is retried at growing intervals only
///     direct    the link is direct again after the path is repaired
std::string narrow_path_run(std::uint64_t seed);

} // namespace rollcall::cluster::mesh::test
