// The membership machine: decides which nodes belong to the cluster, whom to dial, and which
// links are up.
//
//     for (auto& todo : mesh.step(event, now)) carry_out(todo);   // in order
//
// A single seed is enough for a full mesh: two nodes that meet compare digests of the members
// that they know and list those that differ, and each node tells its peers of newcomers. In each
// pair of nodes the one with the smaller name dials. The other one dials as well, but later: a
// seed's name is not known before the first contact, and a peer may not know us, or may be unable
// to reach us. There is at most one link for each name, whichever side dialed. Failed attempts are
// repeated with backoff and jitter: for ever to addresses of seeds, else for `forget_after`.
//
// A *seed* is a host name and a port. The name may have any number of addresses, and each is
// dialed. The name is looked up again for ever, since its addresses may change, and at first
// may be only our own.
//
// A *channel* is the number that the shell gives a remote endpoint in one life. It stays the
// same however the endpoint was reached, and is not used again after the endpoint was lost.
// The machine identifies the senders of packets by it.
//
// This class does the handshakes and keeps the links. README.md lists the parts that it calls.
//
// No CAF, no IO, no clock: time and the seed of the jitter are passed in, and the same events
// give the same actions. Thread-safety: none; one call at a time.
#pragma once

#include "cluster/mesh/context.hpp"

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

namespace rollcall::cluster::mesh {

class membership {
public:
  membership(options, instant start);
  membership(membership&&) noexcept;
  ~membership();

  actions step(const event&, instant now);

  /// Returns when a `tick` is due. Call it after each step, which may make it earlier. If
  /// nothing else is due, it is the time of the next sign of life, so an idle node sleeps.
  instant next_tick() const noexcept;

  /// Notes that something was received over this channel. Cheap: call it for each frame.
  /// Returns false if the channel has no link: drop what was received.
  bool heard(channel_id channel, instant now) noexcept;

  /// Returns the channel of the link to that node; 0 if there is none.
  channel_id link_to(std::string_view node) const noexcept;
  /// Returns the life that has, or had, the link; zero if none is known.
  incarnation life_of(std::string_view node) const noexcept;
  /// Returns the node at the other end of the link; empty if there is none.
  std::string_view node_of(channel_id) const noexcept;
  /// Returns our trackers that the peer's latest list lacks, in the order of `trackers_changed`.
  std::vector<std::string> unlisted_trackers(channel_id) const;
  /// Returns the peer at that IP address that is relaying a new connection to us; empty if there is
  /// none.
  std::string_view relay_on_host(std::string_view host);

  std::vector<cluster_peer> peers() const; ///< by name, then address
  std::vector<peer_contact> contacts() const; ///< the same peers, for the readiness check
  std::size_t links() const noexcept;
  /// Returns `sum` plus the counters of the machine: links, dials, refused handshakes, and
  /// unreadable packets (`dropped_unknown`).
  cluster_stats stats(cluster_stats sum = {}) const noexcept;
  bool ended() const noexcept;

private:
  struct impl;
  std::unique_ptr<impl> impl_;
};

} // namespace rollcall::cluster::mesh
