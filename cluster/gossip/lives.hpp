// The lives of peers: when each was last heard, when it counts as down, and which are over.
//
// These are the rules of time only; the machine hides, shows and drops slices.
#pragma once

#include "base/instant.hpp"
#include "cluster/gossip/freshness.hpp"
#include "crdt/delta.hpp"
#include "rollcall/options.hpp"
#include "rollcall/presence.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace rollcall::crdt {
struct remote_slice; // crdt/slice.hpp
} // namespace rollcall::crdt

namespace rollcall::cluster {

/// The life of a peer whose slice we hold.
struct peer_life {
  replica_id id;
  instant heard{0};                         ///< its last frame, plus time that is no silence
  bool up = true;                           ///< otherwise its slice is hidden
  std::optional<instant> lease;             ///< it drains: its slice is shown until then
  bool lease_over = false;                  ///< hidden, whether up or not
  crdt::clock_value announced_clock = 0;    ///< the highest clock that the owner announced
  const crdt::remote_slice* copy = nullptr; ///< of its slice, held as long as this life is
  incarnation node{};                       ///< the life of the node that sent its last frame
  instant real_lease = instant::max();      ///< It is `lease` in real time.
  instant first_frame{0};
  instant last_frame{0};
  /// The clock that it announced when it first acknowledged us.
  std::optional<crdt::clock_value> sync_clock{};
  freshness fresh{};
  /// After it was down, its hidden presences are shown when the prefix reaches this clock, or at
  /// the deadline.
  crdt::clock_value catch_up_clock = 0;
  instant catch_up_deadline{0};
  /// It has only responded to a pull for its predecessor, which says nothing about its own slice.
  bool is_unannounced = false;

  /// Returns true if we show all that it had when it first acknowledged us.
  bool is_synced() const noexcept;
};

/// The link to a node, if the shell has reported one.
struct link_state {
  bool up = false;
  /// With link_grace: down if the link is not back by then, or only with another life of the node,
  /// or without the tracker.
  std::optional<instant> deadline;
  incarnation node{}; ///< the life of the node that has the link; zero: not known
  std::optional<instant> received_at{}; ///< the last `link_receiving`
  bool awaits_frame = false;            ///< No frame has arrived since then.
  bool said_bye = false;                ///< Its shard has shut down, and no other has started.
  bool lacks_tracker = false;
  bool has_carried_frame = false; ///< If not, a `bye` may have been lost before this link came up.

  /// A slow link may deliver nothing for seconds, while TCP retransmits or serves other links.
  static constexpr instant max_pause{6000};
  bool is_receiving(instant now) const noexcept {
    return up && received_at && now - *received_at < max_pause;
  }

  /// On a congested line, repeated losses can hold up the rest of a message for much longer. The
  /// link survives that if its timeout was raised.
  static constexpr instant max_stall{20'000};
  bool may_be_receiving(instant now) const noexcept {
    return up && received_at && now - *received_at < (awaits_frame ? max_stall : max_pause);
  }
};

enum class verdict : std::uint8_t { fine, down, permdown };

/// Failure detection.
///
/// A peer is up at its first frame other than bye (a mention by others is no sign of life),
/// down after `down_period` of silence, permdown after `permdown_period`.
class liveness {
public:
  /// Expects the first tick at `first_tick`, the others a period apart.
  liveness(const tracker_options&, instant first_tick);

  /// Call at each tick. Returns the time to add to the last-heard time of every peer: others were
  /// not silent while this node did not run.
  instant tick_came(instant now);
  /// Rule "late": a shard that was blocked or starved must not declare its peers down
  /// before it has read the frames that queued meanwhile.
  static void forgive(peer_life&, instant lateness, instant now);

  verdict judge(const peer_life&, instant now) const;
  /// There is nothing to do up to that time, unless the peer comes up.
  instant fine_until(const peer_life& x) const noexcept {
    return x.heard + (x.up ? shortest_silence() : permdown_);
  }
  /// The shortest silence that matters. Rule "probe": a peer that is silent for longer is asked for
  /// a sign of life. Otherwise the loss of three heartbeats in a row is a false down, which happens
  /// all the time among a thousand nodes.
  instant shortest_silence() const noexcept { return std::min(down_, permdown_) * 3 / 4; }

  /// Silent ticks before an empty heartbeat. Rule "silence": at least three heartbeats
  /// per down_period, whatever max_silent_periods says. Otherwise one lost heartbeat is
  /// a false down, and an idle cluster may flap for ever.
  std::size_t silent_ticks() const noexcept { return silent_ticks_; }

  /// Call when the link is lost. Starts the grace period, if there is one and it does not run yet.
  void link_lost(link_state&, instant now) const;
  void start_grace(link_state&, instant now) const;
  /// Returns true if the grace of a lost link is over. If this call comes very late,
  /// this node did not run, nor did its side of the link: the grace starts again.
  bool grace_over(link_state&, instant now) const;

private:
  instant period_;
  instant down_;
  instant permdown_;
  std::optional<instant> grace_;
  std::size_t silent_ticks_;
  instant next_tick_;
};

inline constexpr std::uint64_t hour_us = 3'600'000'000;
/// A life that begins further ahead of the wall clock is refused: otherwise a member
/// could claim any name for ever with an incarnation of the far future.
inline constexpr std::uint64_t max_ahead_us = 24 * hour_us;

/// Lives that are over, and new lives of our own.
///
/// A life that said bye or was superseded is final. It is remembered for
/// `permdown_period`; its frames, and those of older lives, are ignored (rule "ended").
/// Otherwise a late heartbeat would bring the dead replica back, and no bye would ever
/// come to end it.
class lives {
public:
  /// Rebirths within one permdown_period that need not wait. More are most likely due
  /// to two living nodes of one name: each further rebirth waits twice as long as the
  /// one before, a broadcast_period at first.
  static constexpr std::size_t max_rebirths = 3;

  explicit lives(const tracker_options&);

  /// That life is over for good. At most `limits::max_ended` are remembered; past that
  /// the one that would be forgotten first goes.
  void end(const replica_id&, instant now);
  /// The latest life of that name that is over.
  std::optional<incarnation> ended(std::string_view name) const;
  void forget(instant now); ///< drops those that are due; O(1) if none is
  /// This node did not run for `lateness`, so frames of dead lives may still be queued:
  /// remembers those lives for that much longer, but not past now + permdown_period.
  void forgive(instant lateness, instant now);
  std::size_t size() const noexcept { return ended_.size(); }

  /// Counts a rebirth of our own. Returns false if it has to wait.
  bool may_be_reborn(instant now);
  /// True if the rebirth counted last was the last one that need not wait.
  bool was_last_rebirth() const noexcept { return rebirths_.size() == max_rebirths; }

private:
  struct entry {
    incarnation inc;
    instant until{0};
  };
  std::map<std::string, entry, std::less<>> ended_;
  instant next_due_ = instant::max(); ///< no entry is due before
  std::deque<instant> rebirths_;
  instant period_, beat_;
  std::size_t limit_;
};

} // namespace rollcall::cluster
