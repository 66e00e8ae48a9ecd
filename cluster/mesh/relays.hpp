// Finds a relay for a peer that cannot be reached directly, and acts as a relay for others.
//
// A relay is a node with direct links to both ends. It copies bytes and reads none of them, so a
// relayed link has the same handshakes and limits as any other. Packets and options call a relayed
// connection a *passage*.
//
//     a                      c                      b
//     | who has b? --------> |                      |
//     | <----- b is a member |                      |
//     | ask_passage: to b -> | ping, pong --------> |   Is b still there?
//     | <- passage: ticket 1 |                      |
//     | == ticket 1 =======> | ===================> |   a connects to c, and c connects to b.
//     | <---- TLS, preamble, CAF, hello: from a to b, copied by c ---->
//
// If c has never connected to b, it sends `come: ticket 2`, and b connects to c with that ticket.
// So both a and b may be behind a NAT. Both ends keep dialing each other directly, and the driver
// closes the relayed connection when a direct one has finished its handshake.
//
// The first question is part of peer exchange (members.cpp) and covers all missing peers at once.
// So a node sends no more packets when half of the cluster dies than when one node does.
//
// Pure. Thread-safety: none.
#pragma once

#include "cluster/mesh/backoff.hpp"
#include "cluster/mesh/context.hpp"
#include "cluster/wire/packet.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::cluster::mesh {

class relay_finder {
public:
  void link_up(const step_context&, channel_id, bool peer_relays);
  void link_down(channel_id channel) { links_.erase(channel); }
  /// Returns true if the peer on any link could be a relay.
  bool has_candidate(const step_context&) const;

  void tick(const step_context&);
  instant next_due(const step_context&) const;

  // -- as the node that needs a relay
  /// The peer on that link has sent an update, which lists nodes that it has links to.
  void on_update(const step_context&, channel_id, const hello&);
  /// Handles a ticket or a rejection. Returns true if the relay's address should be checked now.
  bool on_response(const step_context&, channel_id, const passage_note&);
  /// The peer on that link accepts connections, so its tickets are worth using.
  void on_address_verified(const step_context&, channel_id);
  /// Reports that an attempt through the relay `via` has failed, and tries the next ticket.
  void on_attempt_failed(const step_context&, peer&, const std::string& via, errc,
                         const std::string& reason);
  /// The same without a report, since another connection has taken its place.
  void on_attempt_superseded(const step_context& ctx, peer& target) { use_ticket(ctx, target); }

  // -- as the relay
  /// Returns the link whose address must be checked before the request can be granted, if any.
  std::optional<channel_id> on_request(const step_context&, channel_id, const passage_note&);
  /// The peer on that link is alive: grants the requests that were waiting for this.
  void on_pong(const step_context&, channel_id);

  // -- as the far end
  void on_come(const step_context&, channel_id, const passage_note&);
  void on_ping(const step_context&, channel_id, std::uint64_t nonce);
  /// Returns the link of a peer at that IP address that has just offered to relay a connection to
  /// us, or 0. A connection that fails before its preamble has no other sign of being relayed.
  channel_id find_active_relay(const step_context&, std::string_view host) const;

private:
  /// Limits the questions over one link and the connections that its peer can cause. The rate is
  /// below that of `packet_meter`.
  using request_limit = rate_limit<16, 8>;

  struct link_state {
    bool peer_relays = false; ///< The peer requests and offers relays.
    request_limit requests;
    instant ask_at = instant::max(); ///< When this peer alone is asked for all missing peers.
    instant last_ping{0};
    instant last_pong{0};
    instant relaying_until{0}; ///< Until then, a connection from this peer may be a relayed one.
    /// The requests for a relay to this peer that wait for its pong: their IDs, by requester.
    std::map<channel_id, std::uint64_t> waiting;
  };

  struct ticket {
    std::string secret;
    channel_id relay = 0;
    instant received{0};
  };

  /// The search for a relay to one peer. It ends when that peer has a link.
  struct search {
    std::uint64_t id = 0;        ///< Identifies our requests; 0 before the first question.
    std::size_t links_asked = 0; ///< The links that were asked without success.
    std::size_t requests = 0;    ///< The relays that got a request since the last question.
    instant responses_until{0};  ///< Until then, a list of members is a response to our question.
    instant next_question{0};    ///< The earliest time of the next question.
    std::vector<ticket> tickets; ///< The tickets that were not used yet.
    backoff wait{{millis{500}, millis{60'000}}};
  };

  instant question_due(const step_context&, const peer&) const;
  bool can_relay(const step_context&, channel_id) const;
  std::string make_question(const step_context&, const std::vector<const peer*>& missing);
  void ask_in_turn(const step_context&, const std::vector<const peer*>& missing);
  void ask_one(const step_context&, channel_id, link_state&);
  void use_ticket(const step_context&, peer&);
  static void grant_waiting(const step_context&, channel_id far_end, link_state&);

  std::map<channel_id, link_state> links_;
  std::map<peer_key, search> searches_;
  std::uint64_t last_search_id_ = 0;
  channel_id last_asked_ = 0; ///< Links are asked in turn, starting after this one.
};

} // namespace rollcall::cluster::mesh
