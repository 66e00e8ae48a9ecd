// What is under way between a shard and its peers: the frames of a step, the deltas that a peer has
// not acknowledged, the pull that we wait for, and the answer that we give.
//
// Backpressure: the bytes of deltas that were sent to a peer and are not yet acknowledged
// by its clocks are bounded. Past the limit the peer gets no deltas; it pulls when it
// runs again, and a pull resets its window. So a suspended peer costs at most
// one window, and no queue.
#pragma once

#include "base/instant.hpp"
#include "cluster/gossip/gossip.hpp"
#include "cluster/wire/frame.hpp"
#include "crdt/slice.hpp"
#include "crdt/store.hpp"
#include "rollcall/stats.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::cluster {

/// Returns the time that so many bytes take at 1 kB/s, the slowest rate that is waited for.
constexpr instant max_transit_time(std::size_t bytes) noexcept {
  return instant{static_cast<instant::rep>(bytes)};
}

/// The frames of one step, in order.
class outbox {
public:
  explicit outbox(tracker_stats& stats) : stats_(stats) {}

  using bytes = std::shared_ptr<const std::string>;
  static bytes pack(const frame& f) { return std::make_shared<const std::string>(encode(f)); }

  /// About that many frames follow in this step.
  void expect(std::size_t frames) { frames_.reserve(frames_.size() + frames); }
  /// Consecutive sends of the same bytes become one `outgoing`.
  void send(std::string_view to, frame_kind, bytes);
  void send(std::string_view to, const frame& f) { send(to, f.kind, pack(f)); }
  std::vector<outgoing> take() noexcept;

  /// A number that depends on everything sent so far to all peers, so that no single
  /// receiver can predict it. Never 0.
  std::uint64_t unforeseen() noexcept;

private:
  tracker_stats& stats_;
  std::vector<outgoing> frames_;
  std::uint64_t mixed_ = 0;
};

/// The send window of one peer, and the acknowledgement that we owe it.
class send_window {
public:
  bool fits(std::size_t bytes, std::size_t limit) const noexcept {
    return outstanding_ + bytes <= limit;
  }
  /// Deltas up to our clock `upto` were sent.
  void sent(crdt::clock_value upto, std::size_t bytes, bool wants_ack = false);
  /// Returns true if the next deltas must ask for an acknowledgement, so that credit returns in
  /// time.
  bool needs_ack() const noexcept { return since_request_ + 1 >= credit / 2; }
  /// The peer has everything of ours up to `clock`.
  void acknowledged(crdt::clock_value clock) noexcept;
  void clear() noexcept;
  std::size_t outstanding() const noexcept { return outstanding_; }
  std::size_t entries() const noexcept { return sent_.size() - first_; }

  /// That many bytes of deltas came from the peer. Returns true if an acknowledgement is
  /// due: more than a quarter of the limit came since the last one.
  bool received(std::size_t bytes, std::size_t limit) noexcept;
  void told_clocks() noexcept { owed_ = 0; }

private:
  struct entry {
    crdt::clock_value upto;
    std::size_t bytes;
  };
  std::vector<entry> sent_; ///< from first_ on; there are few, or none
  std::size_t first_ = 0;
  std::size_t outstanding_ = 0;
  std::size_t since_request_ = 0;
  std::size_t owed_ = 0;
};

/// The answers under way to one peer. Each state frame carries a number that the next
/// pull repeats, which proves that the frame was read. A peer that pulls and does not
/// read gets one window of bytes, and then one frame per period, since frames may be
/// lost.
class answer_window {
public:
  static constexpr std::size_t max_unread = 8; ///< frames, whatever their size

  /// Call for each pull, with the number that it repeats. Returns false to drop it.
  bool may_answer(std::uint64_t read_proof, std::size_t limit, instant now, instant period);
  /// Returns true if a pull with that proof was sent before our last frame was read, and that frame
  /// is large enough to be still on its way.
  bool is_in_transit(std::uint64_t read_proof, instant now) const noexcept {
    return frames_ != 0 && read_proof != proof_ && now < in_transit_until_;
  }
  /// Counts such a pull. Returns their number since our last frame.
  std::size_t count_repeat() noexcept { return ++repeats_; }
  /// `is_slow`: the frame may take long although it is small.
  void sent(std::size_t bytes, std::uint64_t proof, bool is_slow, instant now);
  void clear() noexcept { *this = {}; }

private:
  std::size_t bytes_ = 0, frames_ = 0, repeats_ = 0;
  std::uint64_t proof_ = 0;
  instant last_{0};
  instant in_transit_until_{0};
};

/// The pull under way to one peer, and the answer that we wait for.
///
/// Each peer has at most one pull under way: for one broadcast period, or while its link is
/// receiving. Each pull brings one frame.
/// We go on only from the frame that we wait for, or from the first frame of a later answer.
class pull_state {
public:
  /// Returns true if a new pull may go out now.
  bool may_ask(instant now, instant period) const noexcept;
  /// Returns true if the frame that we wait for may still be in transit on a slow link. It may
  /// be queued behind a frame of each other shard.
  bool may_be_in_transit(instant now, std::size_t shards) const noexcept;
  /// A state frame had to be discarded, so there is no point in waiting for it.
  void discarded() noexcept {
    if (open_) open_->discarded = true;
  }
  void asked(instant now, std::optional<answer_position> at);

  /// Returns true for the state frame that we wait for, and for the first frame of a
  /// later answer: the peer begins a new one if a late or duplicated pull replaced the
  /// answer under way. Any other frame is a duplicate, or belongs to an answer that we
  /// gave up.
  bool waits_for(const answer_position&) const noexcept;
  /// The frame came; `moved`: it advanced the prefix.
  void came(bool moved) noexcept { open_->moved |= moved; }
  /// A state frame came; the next pull repeats its number.
  void read(std::uint64_t proof) noexcept { read_ = proof; }
  std::uint64_t read() const noexcept { return read_; }
  /// The answer is complete. Returns true if it advanced the prefix: only then is a
  /// remaining gap worth another pull at once, or pulls would never end.
  bool finish() noexcept;
  /// Forgets the pull under way: the link is lost.
  void abandon() noexcept { open_.reset(); }
  bool under_way() const noexcept { return open_.has_value(); }

private:
  struct pull {
    instant at{0};
    std::optional<answer_position> next;
    bool moved = false;
    bool discarded = false;
  };
  std::optional<pull> open_;
  std::uint64_t read_ = 0;
};

/// An answer to a pull: the changes of our slice that a peer lacks, cut into frames as the peer
/// asks for them.
///
/// It is a cursor (crdt::extraction), not a copy. Each peer has at most one, for a bounded time. If
/// a frame is asked for again, because it or the pull was duplicated, it is cut again between the
/// same dots. If the answer no longer exists, a new one begins at the clock of the pull.
class answer {
public:
  /// Answers a peer that has everything up to `clock`.
  answer(crdt::answer_id, const crdt::store&, crdt::clock_value clock);

  /// Fills in frame k. Returns false if this answer cannot give it: k is neither the
  /// next frame nor the one given last, or the removal log was cut.
  /// A frame that is cut again keeps its first size.
  bool cut(std::uint32_t k, const crdt::store&, crdt::piece_size, frame& out, instant now);
  /// Returns the limit of bytes with which the last frame was cut.
  std::size_t last_limit() const noexcept { return given_size_.bytes; }

  const crdt::answer_id& id() const noexcept { return id_; }
  /// Records the size of the frame that was cut last.
  void sent(std::size_t bytes, bool is_slow) noexcept {
    transit_ = max_transit_time(is_slow ? std::max(bytes, limits{}.max_frame_bytes) : bytes);
  }
  /// Returns when the answer is given up if the peer does not ask for more.
  instant expires_at(instant period) const noexcept {
    return used_ + std::max(4 * period, transit_);
  }

private:
  crdt::answer_id id_;
  crdt::extraction rest_;
  crdt::extraction given_; ///< of frame k_
  crdt::piece_size given_size_{};
  std::uint32_t k_ = 0;
  bool started_ = false;
  instant used_{0};
  instant transit_{0};
};

} // namespace rollcall::cluster
