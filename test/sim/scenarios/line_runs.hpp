// Runs over lines with a size. Each function throws `violation` if a check fails, and prints all
// events to the stream unless that is null.
#pragma once

#include "base/instant.hpp"

#include <cstddef>
#include <cstdint>
#include <iosfwd>

namespace rollcall::sim {

struct slow_line {
  int peers = 1;
  int shards = 1;
  std::size_t kbit_per_second = 64;
  cluster::instant round_trip{20};
  std::size_t kilobytes_per_peer = 600;
  cluster::instant buffer_time{400}; ///< The line drains a full buffer in this time.
  int loss_percent = 0;
  bool links_time_out = false; ///< After the default time. Otherwise they never do.
  std::uint64_t seed = 1;

  /// With less than 32 kbit/s each, TCP sometimes delivers nothing on one connection for over 20 s.
  bool starves_connections() const noexcept {
    return kbit_per_second < 32 * static_cast<std::size_t>(peers);
  }

  /// Returns 1 to 6 peers, 64 to 2,000 kbit/s, a round trip of up to 300 ms, a buffer of up to 2 s,
  /// and up to 5 % loss.
  static slow_line drawn(std::uint64_t seed);
};

/// What a transfer took, as multiples of what plain TCP needs for the metadata alone.
struct transfer_cost {
  double time = 0;
  double bytes = 0;
};

/// L5: a node joins over a slow line. It gets all presences in at most 1.5 times the time and 1.2
/// times the bytes that the line needs, and it is ready at the end. With several shards on a line
/// that starves connections, the factor of the bytes is 1.4. No peer is declared down unless the
/// line starves connections or its links time out.
transfer_cost join_over_slow_line(const slow_line&, std::ostream* story = nullptr);

/// L4: a path drops large packets, so links keep connecting and stalling.
void change_over_narrow_path(std::ostream* story = nullptr);

/// L4: a peer makes changes faster than the line can carry them.
void overload_slow_line(std::ostream* story = nullptr);

/// L4: the wall clocks of both ends of a slow line are set forward and back.
void set_clocks_on_slow_line(std::ostream* story = nullptr);

} // namespace rollcall::sim
