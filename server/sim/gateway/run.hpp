// Simulates gateways and their clients on a simulated cluster, on virtual time, from one seed.
//
// The gateways are real engines (server/gateway/engine) on real gossip machines (sim/world.hpp).
// The kernel, the balancer, the actors of the tracker and the clients are models. A run checks:
//
//   G1  at rest, each client's list is what its gateway's node has
//   G2  at rest, a topic has exactly the presences of the connected clients and the live leases
//   G3  a client whose join succeeds gets a state or an error
//   G4  events of one backend, or of one channel of a client, arrive in order and at most once, and
//       no message of a client is carried out twice
//   G5  a client that has lost an event has been told
//   G6  a confirmed disconnect has taken effect, and the client does not rejoin by itself
//   G7  a lease that is renewed in time survives graceful restarts, through any gateway
//   G8  an event that was rejected is not delivered, and a request of the backend gets its response
//   G9  a confirmed removal has closed the channels of that key in that topic; like a
//       disconnect, it also holds for a client that is moving away from a drained gateway
//   G10 no socket starves, and the wait of a quiet socket does not depend on the busy ones
//   G11 a gateway whose reads stay behind sheds events, and a gateway without faults sheds none
//   G12 at any time, no list, state, stream or query lacks a user who has stayed
//       connected, or has come back within the drain or the grace
//   G13 at any time, the list of a client that reads is at most `max_list_lag` behind, and its
//       heartbeats are answered within that time
//   G14 a starting gateway admits no page without its keys, and waits for no drain to expire
//   G15 a full room admits a user who is still listed, and no other; its presences stay bounded
//   G16 a starting gateway with its keys turns a client away only if it knows a better gateway,
//       or after `max_time_alone`
//   G17 a client within the limits gets all its channels and presences back, although it repeats
//       only what its library repeats
//   G18 a joined channel gets its list, and each event since the application admitted it, or is
//       told; a gateway without a tracker serves nothing
//   G19 at rest, each meta that a channel got has its profile; only new ones have temporary refs
//   G20 a gateway that was frozen takes no user offline whose request has waited in a socket
//   G21 no gateway that must know of a ban lets that user join, read, send or be present, and none
//       keeps a user out without a ban; this has its own runs (bans.hpp)
//   G22 a gateway that restarts with its file knows of each ban and lift that it has called saved
//
// The stream, and each channel of phoenix.js and realtime-js, also have a `history_judge`.
//
// G12 and G13 are checked in the runs without crashes, hangs and partitions. For WebSockets, G13 is
// also checked during crashes and partitions, until something hangs or is overloaded. A join at a
// restarted seed counts for G12 from when its peers have dialed it.
// In some of these runs, one link at a time stalls. A join at one of its ends then counts from the
// end of the stall, but a user who was online must stay so.
// In some runs, gateways also stop without a drain. Their pages then go offline, but no lease does.
#pragma once

#include <cstdint>
#include <iosfwd>
#include <string>
#include <string_view>

namespace rollcall::sim::gateways {

/// Seeded bugs. Each is applied at the boundary of the engine, and undoes one of its safeguards.
enum class canary : std::uint8_t {
  none,
  stale_diffs,       ///< diffs have no `join_ref`, and a client that rejoins gets one state only
  unacknowledged,    ///< a long-poll response counts as delivered once it is sent
  state_from_table,  ///< states are read from the table, which is ahead of the diffs
  swallowed_refusal, ///< a rejected subscription is not reported
  silent_loss,       ///< clients are not told of missed events
  no_handover,       ///< a gateway that stops keeps its leases
  no_quiet_line,     ///< quiet sockets wait behind busy ones to be read
  no_alarm,          ///< a delayed read or write waits until another socket needs a turn
  events_first,      ///< presences and replies wait behind all events of a slow client
  ready_too_early,   ///< a gateway is ready before it has the presences of its peers
  handover_once,     ///< a lease counts as handed over once it is sent
  rejoin_ghost,      ///< a rejoin that the tracker rejects leaves the old presence
  ungated_reads,     ///< queries and streams do not pass the gate of a starting gateway
  unnamed_movers,    ///< a gateway that stops says that it had no users
  lone_seed,         ///< a node that is its own only seed does not wait for its peers
  limit_first,       ///< the limit of a topic is checked before the takeover
  lost_seat,         ///< a full room treats a browser as any other actor
  unnoticed_exit,    ///< a gateway does not notice that its tracker has exited
  endless_start,     ///< a gateway that reaches no peer keeps its clients
  lost_track,        ///< a track that the tracker has rejected is not retried
  counted_freeze,    ///< deadlines count the time in which the gateway was frozen
  // The following ones are for the runs with bans.
  unrepaired_bans,    ///< a ban travels only through the relay
  unawaited_bans,     ///< a starting gateway does not wait for the bans of its peers
  false_confirmation, ///< a gateway confirms a ban before it has it
  early_users,        ///< a starting gateway admits users before it has the bans
  unread_file,        ///< a gateway starts without the bans in its file
  early_save,         ///< a gateway responds before the disk has the ban
  unsaved_lifts,      ///< the file does not get lifts
  trusted_clock,      ///< a starting gateway drops the saved bans that look expired
};

struct canary_name {
  canary what;
  std::string_view name;
};
inline constexpr canary_name all_canaries[] = {
    {canary::stale_diffs, "stale_diffs"},
    {canary::unacknowledged, "unacknowledged"},
    {canary::state_from_table, "state_from_table"},
    {canary::swallowed_refusal, "swallowed_refusal"},
    {canary::silent_loss, "silent_loss"},
    {canary::no_handover, "no_handover"},
    {canary::no_quiet_line, "no_quiet_line"},
    {canary::no_alarm, "no_alarm"},
    {canary::events_first, "events_first"},
    {canary::ready_too_early, "ready_too_early"},
    {canary::handover_once, "handover_once"},
    {canary::rejoin_ghost, "rejoin_ghost"},
    {canary::ungated_reads, "ungated_reads"},
    {canary::unnamed_movers, "unnamed_movers"},
    {canary::lone_seed, "lone_seed"},
    {canary::limit_first, "limit_first"},
    {canary::lost_seat, "lost_seat"},
    {canary::unnoticed_exit, "unnoticed_exit"},
    {canary::endless_start, "endless_start"},
    {canary::lost_track, "lost_track"},
    {canary::counted_freeze, "counted_freeze"},
    {canary::unrepaired_bans, "unrepaired_bans"},
    {canary::unawaited_bans, "unawaited_bans"},
    {canary::false_confirmation, "false_confirmation"},
    {canary::early_users, "early_users"},
    {canary::unread_file, "unread_file"},
    {canary::early_save, "early_save"},
    {canary::unsaved_lifts, "unsaved_lifts"},
    {canary::trusted_clock, "trusted_clock"},
};

struct run_options {
  canary bug = canary::none;
  std::ostream* story = nullptr; ///< gets what happens, in words
  /// Gets, as JSON Lines, the frames of the clients that model phoenix.js and realtime-js, and
  /// their lists after each frame.
  std::ostream* recording = nullptr;
  bool bans = false;   ///< plays the run of bans.hpp instead
  bool tokens = false; ///< the gateways have tokens, so at their start users wait for the bans
};

/// Returns the violated invariant and what happened; empty if the run has passed.
std::string run(std::uint64_t seed, const run_options& = {});

} // namespace rollcall::sim::gateways
