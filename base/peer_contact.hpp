// How far a node has come in connecting to one peer. The membership state machine reports it, and
// the readiness check reads it.
#pragma once

#include "rollcall/options.hpp"

#include <cstdint>
#include <string>
#include <vector>

namespace rollcall::cluster {

enum class contact_state : std::uint8_t {
  untried,     ///< No attempt to connect, or to resolve the host name, has finished yet.
  unreachable, ///< The last attempt failed, or the link was lost.
  rejected,    ///< A node responds at the address, but one side rejects the other.
  left,        ///< The peer has shut down gracefully.
  linked,
};

struct peer_contact {
  std::string name; ///< Empty for a seed that has not responded yet.
  std::string address;
  contact_state state = contact_state::untried;
  std::string reason{}; ///< Why there is no link, for people.
  /// The time since this node, or a peer that told it so, last had a link to the peer.
  millis absent_for{0};
  std::vector<std::string> trackers{}; ///< The trackers that a linked peer runs.
  /// True if both nodes run trackers, and no name is common to both.
  bool shares_no_tracker = false;
  /// The trackers of this node that a linked peer is known not to run. The peer has confirmed its
  /// list after they were started.
  std::vector<std::string> missing_trackers{};
  /// True while all linked peers are starting, too, and nodes that stayed up may still dial them.
  bool may_lack_members = false;
  /// True if the last attempt has reached a node, and has failed all the same. A node cannot always
  /// say why it closes a connection.
  bool has_responded = false;
  bool is_port_closed = false; ///< The host refused the last dial, so no node runs there.
  bool is_self = false;        ///< It stands for the peers that may still dial this node.
};

} // namespace rollcall::cluster
