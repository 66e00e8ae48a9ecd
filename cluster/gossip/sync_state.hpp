// What a shard remembers about the round trips of syncs. sync.cpp has the rules.
#pragma once

#include "base/instant.hpp"
#include "cluster/wire/frame.hpp"

#include <cstdint>
#include <optional>
#include <string>

namespace rollcall::cluster {

enum class sync_support : std::uint8_t {
  unknown, ///< No frame of the peer has named us yet.
  by_pull, ///< The peer runs a release before 0.10.0.
  native,
};

/// Our request to one peer.
struct sync_round {
  sync_mark request;
  instant sent_at{0};
  bool by_pull = false;
  bool is_void = false;                           ///< The response to this pull will prove nothing.
  std::optional<crdt::clock_value> their_clock{}; ///< Is set by the response.
};

/// The state for one incarnation of a peer.
struct peer_sync {
  sync_support support = sync_support::unknown;
  std::optional<sync_round> round;
  std::optional<sync_mark> owed; ///< Its request, until we show its changes up to that clock.

  // For peers that sync by pull.
  std::optional<instant> answered_at; ///< The last response, unless we have pulled since.
  /// It may lack changes up to this clock without asking for them. 0 once it has acknowledged them.
  crdt::clock_value doubtful = 0;
};

/// The state of `op_await_drained`.
struct drain_check {
  /// The first round shows that the presences have moved. The second one fetches the presences that
  /// have replaced them, which may belong to a peer that responded earlier in the first round.
  static constexpr int rounds_needed = 2;

  instant deadline{0};
  std::uint64_t sync = 0; ///< The number of the round in flight, or 0.
  int clean_rounds = 0;   ///< Consecutive rounds in which nothing was missing.
  bool is_clean = true;   ///< Nothing was missing in the round in flight so far.
  std::string missing{};  ///< The text for people.

  bool is_done() const noexcept { return clean_rounds >= rounds_needed; }
};

} // namespace rollcall::cluster
