// The durations of the gateway that depend on each other, and the order that they must keep.
//
// A duration that concerns only one class stays with that class, and so does the pacing of sockets
// (load/). The defaults of options are not constants, so timing.test.cpp checks the order for them.
#pragma once

#include "rollcall/options.hpp"

#include <chrono>

namespace rollcall::gateway::timing {

// -- the start (`request_gate`)

/// A proxy may try several starting gateways, and its client should have a list within a second.
inline constexpr millis short_start_wait{100};
/// Once one peer has been heard, the others follow within this time, unless they hang.
inline constexpr millis start_stall{500};
/// No request waits longer for a starting gateway.
inline constexpr millis long_start_wait{8000};

static_assert(short_start_wait < start_stall && start_stall < long_start_wait);
static_assert(rollcall::detail::default_alone_after < long_start_wait,
              "a request must outlast the start of a node that finds no peers");

// -- tokens

/// A token whose key is missing is checked again at this interval. Each check costs a signature.
inline constexpr millis token_check_interval{500};
/// Clients cause one fetch of the keys in this time. Anyone can send a token with an unknown key,
/// and providers limit the rate of requests.
inline constexpr std::chrono::seconds key_fetch_interval{10};
/// A client that has connected without a token is disconnected after this time.
inline constexpr std::chrono::seconds time_to_show_a_token{30};

static_assert(key_fetch_interval + token_check_interval < time_to_show_a_token,
              "a client must be able to wait for a new key");

// -- events (`relay`, `backend_queue`, `poll_backpressure`)

/// The relay checks its deadlines at this interval.
inline constexpr millis relay_round{250};
/// The delay before unacknowledged entries are sent again doubles between these two.
inline constexpr millis first_resend_delay{500}, max_resend_delay{2000};
/// A long-poll client is healthy while it acknowledges each response within this time.
inline constexpr std::chrono::seconds poll_round_trip{1};
/// A peer that acknowledges nothing for this long no longer holds the backend back. Leases then go
/// to other gateways.
inline constexpr std::chrono::seconds backend_patience{2};
/// The backend's events are rejected while the oldest ones have waited for this long.
inline constexpr std::chrono::seconds max_backend_wait{3};
/// A removal waits this long for its confirmations. HTTP clients usually wait longer.
inline constexpr std::chrono::seconds confirmation_timeout{5};
/// The log is kept this long for an unreachable peer. A link comes back sooner, and older events
/// are of no use.
inline constexpr std::chrono::seconds peer_timeout{10};
/// A receiver remembers its position in the log of a peer that is gone for this long.
inline constexpr std::chrono::minutes peer_memory{10};

static_assert(first_resend_delay + relay_round < backend_patience,
              "one lost message must not make a peer overdue");
static_assert(poll_round_trip < backend_patience,
              "a gateway that waits for a healthy client must not become overdue");
static_assert(backend_patience + relay_round < max_backend_wait,
              "a peer that hangs must not cause the backend's events to be rejected");
static_assert(max_resend_delay + relay_round < confirmation_timeout,
              "a lost removal must be sent again before it times out");
static_assert(confirmation_timeout < peer_timeout,
              "the log must be kept for a peer whose confirmation is awaited");
static_assert(peer_timeout < peer_memory, "a receiver must recognize all that a peer repeats");

// -- removals (`recent_removals`, `expected_rejoins`)

/// phoenix.js and realtime-js repeat a failed connection or join at least this often.
inline constexpr std::chrono::seconds max_client_backoff{10};
/// The clients of a gateway that has gone count as moving for this long. A client whose join
/// was rejected or may have timed out is expected back equally long.
inline constexpr millis moving_time{15'000};
/// A starting gateway waits this long for a broken peer: for a link, and then for its state.
inline constexpr millis meeting_time{30'000};

static_assert(max_client_backoff < moving_time, "a removal must hold until its user reconnects");
static_assert(long_start_wait < meeting_time,
              "a removal must be remembered while a gateway without peers keeps its clients");

// -- bans (`ban_exchange`, `ban_store`)

/// Changes that a gateway has not acknowledged are sent at this interval.
inline constexpr millis ban_round{1000};
/// A starting gateway waits this long for the next bans of a peer, and `meeting_time` for all.
inline constexpr millis max_ban_wait{5000};
/// Expired records are forgotten at this interval, because each sweep looks at all records.
inline constexpr millis ban_sweep{10'000};
/// A user who got in while the wall clock was ahead stays for this long after it has gone back.
inline constexpr millis ban_clock_check{1000};
/// A ban waits as long for the disk as for the other gateways. A failed write is repeated after it.
inline constexpr millis disk_timeout = confirmation_timeout;

static_assert(3 * ban_round < max_ban_wait, "a starting gateway must outlast a few lost messages");
static_assert(max_ban_wait < long_start_wait,
              "a request must outlast the wait for a peer that hangs");

// -- leases (`lease_search`, `lease_handover`)

/// A search for a lease asks the gateways again after this time.
inline constexpr millis lease_round{500};
/// A search fails after this time, which is longer than a crashed gateway stays listed.
inline constexpr std::chrono::seconds search_timeout{7};
/// After a handover, a gateway does not deny having the lease for this long.
inline constexpr millis moved_lease_memory = 4 * lease_round;
/// Handovers are checked at this interval, so a gateway that stops has time for many attempts.
inline constexpr millis handover_round{20};

static_assert(rollcall::detail::default_alone_after + lease_round < search_timeout,
              "a search must outlast the start of its gateway");
static_assert(moved_lease_memory + lease_round < search_timeout,
              "a search must last until the former holder denies having the lease");

// -- successors (`successor_watch`)

/// The other gateways are asked at this interval whether they show a successor.
inline constexpr millis successor_round{100};
/// Nodes without a gateway cannot be asked. They get this time, which is longer than a one-way trip
/// between continents.
inline constexpr millis min_successor_wait{250};
/// An unanswered question is repeated this late, so that questions do not pile up in a slow link.
inline constexpr millis successor_repeat{1000};
/// A claim waits equally long for a peer that hangs.
inline constexpr millis max_successor_wait{10'000};

static_assert(2 * successor_round < min_successor_wait, "two rounds must fit into each wait");
static_assert(successor_repeat + successor_round < max_successor_wait,
              "a lost question must be repeated in time");

// -- forwarded long polls (`poll_relay`)

/// Forwarded requests are checked at this interval.
inline constexpr millis poll_round{500};
/// A session counts as lost after this time without a link to its gateway.
inline constexpr std::chrono::seconds link_patience{2};
/// A forwarded request may take this much longer than `poll_window`.
inline constexpr std::chrono::seconds poll_patience{5};
/// A POST whose response is not confirmed may be repeated, and must not be carried out twice. It is
/// remembered for much longer than its sender repeats it, since either process may be suspended.
inline constexpr std::chrono::minutes unconfirmed_post_time{10};

static_assert(link_patience % poll_round == millis{0},
              "a round must come at the moment at which a session counts as lost");
static_assert(link_patience < poll_patience, "a request must outlast a link that comes back");

// -- the stop (`stop_sequence`, `engine::max_stop_time`)

/// Clients get this time to finish a request, and to take the last response or frame.
inline constexpr millis goodbye{500};
/// A gateway that stops reads further requests for at most this long.
inline constexpr millis max_reading_time{2500};
/// It waits this long for the other gateways to acknowledge its last messages.
inline constexpr millis stop_wait{3000};
/// It waits this long if its leases need successors. No peer may add more to a shutdown.
inline constexpr millis stop_wait_for_successors{5000};
/// After a freeze, it gets this much time once to hand over its leases.
inline constexpr millis handover_after_freeze{2000};

static_assert(max_reading_time + goodbye <= stop_wait, "the last request must have time to finish");
static_assert(backend_patience + handover_round < stop_wait,
              "a lease whose heir hangs must have time to reach another one");
static_assert(stop_wait + min_successor_wait < stop_wait_for_successors,
              "the last lease that is handed over must have time for its successor");

} // namespace rollcall::gateway::timing
