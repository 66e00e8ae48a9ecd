// All times by which a node decides that a link or a connection attempt has failed.
//
// Users set the four members of `link_timeouts`; the rest is derived here.
// docs/internals/design.md has the same table with the default values.
#pragma once

#include "rollcall/cluster_limits.hpp"

#include <algorithm>
#include <cstddef>

namespace rollcall::cluster::mesh {

struct failure_times {
  /// The interval that a keepalive without a body promises. It is part of the protocol.
  static constexpr millis standard_keepalive{2000};
  /// With many links the keepalive interval grows, so that a node sends this many per second.
  static constexpr std::size_t keepalives_per_second = 16;

  // -- starts (see discovery.cpp). Each node relies on its peers' values, so they are fixed.
  /// A node that has no link by then is ready alone, whatever its release.
  static constexpr millis alone_after{5000};
  /// Within this time after its start, a seed is dialed by all nodes that stayed up.
  static constexpr millis discovery = alone_after / 2;
  static_assert(discovery < rollcall::detail::default_alone_after);
  /// The longest pause between the dials, and between the lookups, of a seed that is missing.
  /// `discovery` covers one pause, the second that a dial into the void may lose, and a handshake.
  static constexpr millis redial = discovery * 2 / 5;

  constexpr failure_times() : failure_times(link_timeouts{}) {}
  constexpr explicit failure_times(const link_timeouts& set)
      : keepalive(set.keepalive),
        max_keepalive(4 * std::max(keepalive, standard_keepalive)),
        silence(set.silence),
        connect(set.connect),
        handshake(set.handshake),
        probe(std::max(millis{2000}, handshake * 2 / 5)),
        hello(2 * probe),
        link_setup(2 * (hello + probe)),
        relay_connect(connect / 2),
        relay_silence(std::max(silence, silence_for(max_keepalive)) * 3 / 2) {}

  /// Returns the silence that ends a link whose peer sends keepalives at that interval. One
  /// keepalive may be lost, and the next one late.
  static constexpr millis silence_for(millis interval) { return interval * 5 / 2; }

  // -- established links
  millis keepalive;     ///< The interval between keepalives on a node with few links.
  millis max_keepalive; ///< The longest interval that is used, or accepted from a peer.
  millis silence;       ///< Ends a link, unless the peer has promised a longer interval.

  // -- connection attempts, in the order of their steps
  millis connect;    ///< For the TCP connection.
  millis handshake;  ///< For TLS and the preamble, and again for CAF's handshake.
  millis probe;      ///< For the pong of a node whose name another incarnation claims.
  millis hello;      ///< For the response to a hello, which may have to wait for a probe.
  millis link_setup; ///< After this, a connection that has not become a link is closed.
  /// An attempt that takes longer is a sign of congestion. It leaves a wide margin to the shortest
  /// timeout, because the attempts of a busy node differ a lot.
  constexpr millis slow_handshake() const { return hello / 4; }

  // -- relays
  millis relay_after{500}; ///< The time without a link before a relay is requested.
  /// For each leg of a relayed connection. It is short, because a second relay must still be tried
  /// within `link_grace` if the first one fails.
  millis relay_connect;
  millis relay_silence; ///< A relay closes a connection that is idle for this long.

  // -- failing paths (see `path_health`)
  millis stable_link{600'000};     ///< A direct link of this age clears the record of its path.
  millis min_path_backoff{30'000}; ///< The first wait before a failing path is tried again.
  millis max_path_backoff{960'000};
  millis pause_report{1000}; ///< The time that a reconnected peer has to say that it was paused.
};

} // namespace rollcall::cluster::mesh
