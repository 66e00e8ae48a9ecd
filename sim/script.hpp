// A simulation script: cluster size, network conditions, operations and faults with their times. A
// script can be printed, run, and shortened (shrink.hpp).
#pragma once

#include "sim/settings.hpp"

#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace rollcall::sim {

using links = std::set<std::pair<int, int>>;

/// An operation or a fault of a node or of links.
struct deed {
  enum class type : std::uint8_t {
    start,
    crash,
    bye,
    suspend,     ///< for `length`
    slow,        ///< for `length`: up to `amount` ms per event
    shard_crash, ///< of shard `amount`
    wall_clock,  ///< steps by `amount` us
    cut,         ///< `pairs`, for `length`
    clog,        ///< `pairs`, for `length`
    track,
    update,
    untrack,
    track_many, ///< `amount` keys
    end_actor,
    drain, ///< with a lease of `length`
    lie,   ///< of kind `amount`
    dispatch, ///< to `topic` on the node that is `amount` places further
    sync,     ///< with a timeout of `length`
  };
  type what = type::start;
  instant at{0};
  int node = 0;
  instant length{0};
  std::int64_t amount = 0;
  links pairs;
  std::string topic, key;
  std::uint64_t actor = 1;

  bool on_links() const noexcept { return what == type::cut || what == type::clog; }
};

/// The state of a node when all faults end.
enum class ending : std::uint8_t { runs, crashed, said_bye };

struct script {
  std::uint64_t seed = 1; ///< of the network: delays and losses of frames
  settings cluster;
  std::vector<deed> deeds;
  instant span{0}; ///< when all faults end
  std::vector<ending> ends;
  /// The limits are too small for all names that ever live. Then replicas that are down must be
  /// known to be down before all nodes agree, and which ones are refused depends on the order.
  bool crowded = false;

  /// There is no reason to call a living node down: no loss, corruption, partition or stall, and no
  /// delay of more than half a period.
  bool harmless() const;
};

std::string in_words(const deed&);
/// Returns lines for the cluster, then a line for each deed in order of time, and one for the end.
std::string in_words(const script&);

} // namespace rollcall::sim
