// What `membership` lends to its parts: its links and peers, and the means to act.
#pragma once

#include "base/instant.hpp"
#include "cluster/mesh/actions.hpp"
#include "cluster/mesh/dial_throttle.hpp"
#include "cluster/mesh/liveness.hpp"
#include "cluster/mesh/options.hpp"
#include "cluster/mesh/peers.hpp"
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

/// What several parts need to know of a link.
struct link {
  peer_key peer = 0;
  address reached; ///< Where the peer has accepted our connection; empty if it never has.
  std::vector<hello::tracker> trackers; ///< The trackers that the peer runs.
  std::uint64_t verify = 0;   ///< The ID of the running check of its advertised address, or 0.
  unsigned verify_failed = 0; ///< The number of checks in a row that have failed.
};
using link_table = std::map<channel_id, link>;

/// A dial that is running, or whose hello awaits a response.
struct attempt {
  peer_key dialed;
  address where;
  instant started;
  dial_class why = dial_class::hearsay;
  std::string via{};  ///< The name of the relay at `where`; empty for a direct dial.
  address explores{}; ///< If no peer is dialed: the address or host name that has led to `where`.
};

struct dial_table {
  dial_throttle throttle;
  std::map<std::uint64_t, attempt> running{}; ///< By ID.
  std::uint64_t last_id = 0; ///< Address checks and pings take their IDs from here.
};

struct step_context {
  const options& config;
  const instant& now;
  const std::vector<hello::tracker>& trackers;
  const link_table& links;
  const link_liveness& liveness;
  peer_book& peers;
  dial_table& dials;
  random_stream& random;
  cluster_stats& stats;
  action_list& out;

  /// Requires a link on the channel.
  peer& peer_on(channel_id channel) const { return peers.all().at(links.at(channel).peer); }
  bool has_link(const address& where) const {
    const auto* x = peers.is_ours(where, now) ? nullptr : peers.at(where);
    return x != nullptr && x->link != 0;
  }
  bool has_link(const name_entry& name) const {
    return std::ranges::any_of(name.addresses, [this](const address& x) { return has_link(x); });
  }
  /// A node without links reports each cause of a rejection once, since its readiness check goes on
  /// naming it. Other failures repeat after `say_again`.
  void report(const refused& x, const peer* about = nullptr) const {
    const bool is_rejection = about != nullptr ? about->has_responded : x.code != errc::unreachable;
    out.report_refusal(about, x, now, is_rejection && links.empty());
  }
  /// Returns this node's hello, without members.
  hello own_hello() const;
  /// Returns how long a lost peer is remembered: as long as any tracker remembers its replica.
  millis forget_after() const {
    auto result = trackers.empty() ? config.forget_after : millis{0};
    for (const auto& x : trackers) result = std::max(result, x.permdown_period);
    return result;
  }
  millis jittered(millis most) const {
    return most - millis{random.up_to(static_cast<std::uint64_t>((most / 4).count()))};
  }
};

} // namespace rollcall::cluster::mesh
