// What `membership` lends to its parts for the duration of one call: its links and peers, and the
// means to act.
#pragma once

#include "base/instant.hpp"
#include "cluster/mesh/actions.hpp"
#include "cluster/mesh/liveness.hpp"
#include "cluster/mesh/options.hpp"
#include "cluster/mesh/peers.hpp"
#include "cluster/mesh/tracker_check.hpp"
#include "cluster/mesh/traffic.hpp"
#include "cluster/wire/hello.hpp"
#include "rollcall/cluster_state.hpp"

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace rollcall::cluster::mesh {

/// Limits the lists of members that are sent over one link.
using member_list_limit = rate_limit<4, 4>;

struct link {
  peer_key peer = 0;
  address reached; ///< Where the peer has accepted our connection; empty if it never has.
  /// When to warn of the failing path, unless the peer has reported a pause by then.
  instant blame_path_at = instant::max();

  // -- peer exchange
  std::vector<hello::tracker> trackers;    ///< The trackers that the peer runs.
  bool tell_trackers = false;              ///< The next update must list our trackers.
  std::vector<hello::member> tell_members; ///< The newcomers that the next update lists.
  std::vector<hello::member> tell_departed;
  instant listed_at{0};           ///< When we last sent members, of whom some may have left since.
  bool lists_all_members = false; ///< The peer knew the whole cluster when the link came up.
  member_list_limit answers;
  tracker_check their_trackers; ///< It starts anew whenever our own trackers change.

  // -- the check of the peer's advertised address
  instant verify_at = instant::max(); ///< When the next check starts.
  std::uint64_t verify = 0;           ///< The ID of the running check, or 0.
  address verified;                   ///< The address that the running check dials.
  unsigned verify_failed = 0;         ///< The number of checks in a row that have failed.
};
using link_table = std::map<channel_id, link>;

/// A dial that is running, or whose hello awaits a response.
struct attempt {
  peer_key dialed;
  address where;
  dial_class why = dial_class::hearsay;
  std::string via{};  ///< The name of the relay at `where`; empty for a direct dial.
  address explores{}; ///< If no peer is dialed: the address or host name that has led to `where`.
};

struct dial_table {
  std::map<std::uint64_t, attempt> running; ///< By ID.
  std::uint64_t last_id = 0;                ///< Address checks and pings take their IDs from here.
};

struct step_context {
  const options& config;
  instant now;
  const std::vector<hello::tracker>& trackers;
  const link_table& links;
  const link_liveness& liveness;
  peer_book& peers;
  dial_table& dials;
  random_stream& random;
  cluster_stats& stats;
  action_list& out;

  /// Requires a link on the channel.
  const peer& peer_on(channel_id channel) const { return peers.all().at(links.at(channel).peer); }
};

/// Returns this node's hello, without members.
hello make_hello(const options&, const std::vector<hello::tracker>&, std::size_t links);

} // namespace rollcall::cluster::mesh
