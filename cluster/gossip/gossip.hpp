// The protocol of a shard, as a pure machine.
//
//     auto todo = machine.step(event, now);   // then carry out `todo` in order
//
// The machine uses no CAF, no IO, no clock and no randomness. Time is steady and passed
// in, and the same events give the same actions, so whole clusters run in one thread
// under a seed (sim).
//
// Each step changes the state, publishes it to readers, and then returns what to
// report and send (step_unpublished leaves the publishing to the caller).
//
// Thread-safety: one thread at a time; `state().table()` may be read from any thread.
#pragma once

#include "base/instant.hpp"
#include "cluster/wire/frame.hpp"
#include "crdt/store.hpp"
#include "rollcall/options.hpp"
#include "rollcall/stats.hpp"

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace rollcall::cluster {

/// A receiver is behind if it has more than `credit` frames or diffs to acknowledge, or if one has
/// waited for it longer than `max_lag`. Below that, batching would add more delay than it saves:
/// `max_lag` is the default `flush_interval`.
inline constexpr std::size_t credit = 32;
inline constexpr instant max_lag{25};

// -- events: input of the machine --------------------------------
// A presence has one form from here to the frames: a birth (crdt/delta.hpp). The machine gives it a
// dot, and a ref.
struct op_track : crdt::birth {
  op_track(std::string_view in, std::string_view under, std::uint64_t who,
           std::string_view with) noexcept
      : birth{0, in, under, who, with} {}
};
/// Tracks, and replaces the earlier claims of that key: see `actions::replaced`.
struct op_claim : op_track {
  std::uint64_t wall_us = 0;
  /// The session's own time, which is never raised. If a listed claim beats it, it does not join.
  std::optional<std::uint64_t> since_us{};
};
/// Tracks these keys as if one by one, all with this meta, up to the first that is refused.
/// `actions::tracked` counts those before it.
struct op_track_many {
  std::string_view topic;
  std::span<const std::string> keys;
  std::uint64_t actor;
  std::string_view meta;
};
/// With a `rank`, it renews the actor's claim, or fails with already_tracked: see `claims::can_renew`.
struct op_update : crdt::birth {
  op_update(std::string_view in, std::string_view under, std::uint64_t who,
            std::string_view with) noexcept
      : birth{0, in, under, who, with} {}
};
/// A presence of an earlier life of this shard, which died and was restarted. It is
/// born again and keeps its ref, which must be set.
struct op_restore {
  crdt::birth what;
};
struct op_untrack : crdt::identity {};
/// Untracks all presences of an actor, in pieces if there are many (`proceed`).
/// `actions::untracked` reports the end of the last one.
struct op_untrack_all {
  std::uint64_t actor;
};
/// The same for several actors that have ended, in one report.
struct op_actors_gone {
  std::span<const std::uint64_t> actors;
};
/// The node is going to stop. Its presences stay shown on all nodes until the lease
/// ends, or until the same topic and key is tracked elsewhere (crdt/view.hpp). From now
/// on new tracks fail with `draining`, and presences of actors that end stay until the
/// lease ends. A second drain may only shorten the lease. errc: bad_lease (not positive,
/// or more than permdown_period). Answer it once `gossip::drain_waits` returns false.
struct op_drain {
  instant lease;
};
/// The most time that `drain_waits` returns true: a peer may have stopped.
inline constexpr instant most_drain_wait{1'000};
/// Waits until each linked peer shows our changes so far, and we show its changes. `actions::sync`
/// is its number, and `actions::synced` of this or a later step has its result. errc: limit_reached.
struct op_sync {
  instant timeout;
  std::span<const std::string> strangers = {}; ///< Linked nodes that do not run this tracker.
};
/// The limit on open syncs times their peers. They take about 100 MB then.
inline constexpr std::size_t max_sync_waits = 262'144;
/// Sends these nodes the changes that wait for the next flush.
struct op_push {
  std::span<const std::string> nodes;
};
/// Starts the check whose result is `gossip::missing_drained`. Only the first one has an effect.
struct op_await_drained {};
/// Every broadcast_period. `wall_us`: the wall clock in µs, from which the lag of changes is
/// measured (tracker_stats::lag) and by which our changes are stamped; 0: unknown.
struct tick {
  std::uint64_t wall_us = 0;
};
/// Sends all peers the changes that wait.
struct op_flush {
  bool is_last = false; ///< The shard stops without `say_bye`.
};
struct timer_due {}; ///< at actions::wake_at; sent earlier, it flushes at once
struct proceed {};   ///< after a step whose actions::more is set

/// The ways in which a shard takes a frame. delayed_leaves.hpp says what each means for its leaves.
namespace taken {
/// The frame has its own report, and no message of its sender waits.
struct alone {};
/// The frame shares its report with others, and no message of its sender waits.
struct in_batch {
  /// Selects the presences whose key joins in the batch. Without it, any key may still join.
  crdt::presence_filter has_join{};
};
/// A message of its sender waits. The frame can wait, too (`actions::is_postponed`).
struct behind_message {
  crdt::topic_filter has_message;
};
/// A message of its sender waits, and the frame cannot.
struct past_message {};
/// This is the rest of a frame that was too large for one step.
struct resumed {
  bool was_past_message = false;
};
} // namespace taken
using frame_order = std::variant<taken::alone, taken::in_batch, taken::behind_message,
                                 taken::past_message, taken::resumed>;

struct frame_in {
  std::string_view bytes{};
  /// The node at the other end of the link. A frame that names another sender is
  /// refused. Empty: not checked.
  std::string_view link = {};
  /// The wall clock in µs. Lives that begin more than a day ahead of it are refused.
  /// 0: not checked.
  std::uint64_t wall_us = 0;
  frame_order order{};
};
/// Tells `delayed_leaves` how far the inbox is, while `actions::deferred_leaves` remain.
struct op_release_leaves {
  enum class stage : std::uint8_t { batch_merged, batch_reported, between_batches };

  stage when;
  /// Returns the clock of that replica's first waiting message, or `no_clock`.
  std::function<crdt::clock_value(const replica_id&)> first_message;
  crdt::presence_filter has_join{}; ///< Only `batch_merged` has it: see `taken::in_batch`.
};
/// The shard's actor was restarted. The own presences move to this incarnation, or to a higher one.
struct op_restart {
  incarnation life;
};
/// Frames to that node can be sent from now on.
struct link_up {
  std::string_view node;
  incarnation life{}; ///< of the node, not of its shard; another one: its process has started again
  bool lacks_tracker = false; ///< The node does not list this tracker among those that it runs.
};
/// That node has started or stopped this tracker while the link was up.
struct link_update {
  std::string_view node;
  bool lacks_tracker = false;
};
struct link_down {
  std::string_view node;
};
/// The link to that node is in the middle of receiving a message, for any shard. Frames for this
/// shard may be queued behind it.
struct link_receiving {
  std::string_view node;
};
/// For tests of the audit: corrupts a copy in memory.
struct flip_a_bit {
  std::string_view topic, key;
};
struct say_bye {}; ///< orderly stop: flushes, says bye to all; afterwards only reads work

using event =
    std::variant<op_track, op_track_many, op_update, op_restore, op_untrack, op_untrack_all,
                 op_actors_gone, op_drain, tick, timer_due, proceed, frame_in, link_up, link_down,
                 flip_a_bit, say_bye, link_receiving, op_sync, op_push, op_await_drained,
                 op_release_leaves, op_restart, op_claim, op_flush, link_update>;

// -- actions: what the shell carries out, in this order -----------------------
/// Joins and leaves of one slice in one step: one `handle_diff`. The handles are valid
/// until the next step begins.
struct report {
  replica_id whose;
  crdt::changes changes;
};

/// For people: `tracker_event` with its text is made of it. Kinds that concern one replica only.
struct replica_event {
  tracker_event_kind what;
  replica_id whose; ///< of `reborn`: the new life of ourselves; of `name_conflict`: the other
  std::string_view limit = {}; ///< of `no_room`: its name in `limits`
  bool is_earlier_run = false; ///< of `clock_ahead`: a peer remembers that incarnation of this node
};

/// One frame for one or more nodes.
struct outgoing {
  std::vector<std::string> to; ///< node names
  std::shared_ptr<const std::string> bytes;
};

/// How far readers see the changes of a peer.
struct visible_progress {
  /// The clock of an incarnation from which no more changes will come.
  static constexpr auto ended = crdt::no_clock;

  std::string node;
  std::uint64_t start_us = 0; ///< The start of its incarnation, or 0 if the peer is forgotten.
  crdt::clock_value clock = 0;
};

struct sync_result {
  std::uint64_t number = 0;
  std::vector<std::string> synced;    ///< Node names, sorted.
  std::vector<std::string> timed_out; ///< Node names, sorted.
};

/// An own claim that has lost and was untracked. Its actor must be told.
struct replacement {
  std::string topic;
  std::string key;
  std::uint64_t actor = 0;
  pid winner;
};

struct actions {
  errc code = errc::none;           ///< of an operation: what to answer
  std::optional<rollcall::ref> ref; ///< of track and update
  std::optional<rollcall::ref> prev_ref;
  std::size_t tracked = 0;     ///< of op_track_many: how many keys
  std::vector<report> reports; ///< 1. already visible to readers
  /// While we drain: all changes of the own slice in the order of their clocks,
  /// including those that no reader sees because the presence was taken over.
  crdt::changes own_changes;
  std::vector<outgoing> frames;         ///< 2.
  std::vector<replica_event> events;    ///< 3.
  std::vector<std::uint64_t> untracked; ///< actors whose op_untrack_all is complete
  std::vector<visible_progress> visible; ///< of the peers that this step concerned
  std::uint64_t sync = 0;                ///< of op_sync: its number
  std::vector<sync_result> synced;
  std::vector<replacement> replaced; ///< Only `op_claim`, `proceed` and `say_bye` have any.
  std::size_t deferred_leaves = 0; ///< of frame_in: new ones; of op_release_leaves: the rest
  /// When to send `timer_due`: the end of the flush window, of a link's grace or of a
  /// lease. Each step returns the current value: keep one timer, and set it again when
  /// the value has changed.
  std::optional<instant> wake_at;
  bool more = false; ///< long work is left: send `proceed` soon
  /// Pass on `gossip::peers_behind`. Set at each tick while the list has entries, and once more.
  bool report_behind = false;
  bool is_postponed = false;                   ///< of frame_in: pass the frame again later
  frame_fault rejected = frame_fault::none;    ///< of frame_in
  const crdt::presence_table* table = nullptr; ///< It has the presences of `reports`.
};

enum class replica_status : std::uint8_t { up, down };
struct replica_info {
  replica_id id;
  replica_status status;
  crdt::clock_value clock;
  bool linked = false; ///< frames can be sent to it
  /// Whether it takes our frames; false: we began too far ahead of its clock. Empty: it has not
  /// said yet.
  std::optional<bool> hears_us = std::nullopt;
  bool synced = false;    ///< we have merged all that it had when it first acknowledged us
  bool receiving = false; ///< its link has recently been in the middle of a message
  bool is_outdated = false; ///< of ourselves: a peer remembers a run that we cannot outbid
  /// Of a peer: those in our copy, visible or not.
  std::size_t presences = 0;
};

class gossip {
public:
  /// `self`: node name and this life's incarnation. `start`: now; the first
  /// tick is expected at `first_tick`. `wall_us`: the wall clock at `start`, as in `tick`.
  /// The options are valid (`validate`).
  gossip(replica_id self, const tracker_options&, instant start, instant first_tick,
         std::uint64_t wall_us = 0);
  ~gossip();
  gossip(gossip&&) noexcept;
  gossip& operator=(gossip&&) noexcept;

  actions step(const event&, instant now);
  /// The same, but readers see the changes only after the next `step` or `publish`. For
  /// several operations in a row, each with a report of its own. Carry out its actions
  /// after publishing and before the next step.
  actions step_unpublished(const event&, instant now);
  void publish();
  /// Says how much time `now` has left out so far. Peers are told the rest of a drain in real time.
  /// After a freeze, a drain lasts for its real rest, or for up to `grace` if that is longer.
  void set_frozen_time(instant total, instant grace) noexcept;
  /// Input that has arrived since then is not taken yet. It may have the joins of users who have
  /// moved, so no later grace or drain ends.
  void set_waiting_input(instant since) noexcept;
  /// Returns processed actions so that the next step reuses their buffers.
  void take_back(actions) noexcept;

  const replica_id& self() const noexcept; ///< changes with a rebirth
  const crdt::store& state() const noexcept;
  std::vector<replica_info> replicas() const; ///< self first, then by name
  bool draining() const noexcept;             ///< op_drain was taken
  /// Linked peers have yet to hear of the drain. A key that is tracked on another node
  /// after that is taken over there.
  bool drain_waits() const;
  /// Returns the peers whose presences are shown although our copy is out of date, by name.
  std::vector<std::string> peers_behind() const;
  /// Returns an empty string once the peers show no presences of a leaving node that we lack, and
  /// we have those that replaced them. Otherwise says what is missing. See `op_await_drained`.
  std::string missing_drained() const;
  bool is_linked(std::string_view node) const;
  /// Returns those of the peers' replicas whose process has a link.
  std::vector<incarnation> linked_incarnations() const;
  /// Returns true if only the drained presences of that replica are left.
  bool has_exited_in_drain(const replica_id&) const;
  bool has_unsent_changes() const noexcept;
  /// The counters of the machine; other members are 0.
  const tracker_stats& stats() const noexcept;

  /// Sizes of what is held beside the slices, for tests of the limits.
  struct held {
    std::size_t peers = 0;            ///< nodes linked or held
    std::size_t ended = 0;            ///< final lives remembered
    std::size_t answers = 0;          ///< under way to others
    std::size_t pulls = 0;            ///< under way to us
    std::size_t most_outstanding = 0; ///< bytes, of the peer that has the most
    std::size_t untracks = 0;         ///< actors whose presences still go
    std::size_t merging = 0;          ///< frames that are merged in pieces
    std::size_t lives = 0;            ///< of those peers
  };
  held holdings() const noexcept;

private:
  struct impl;
  std::unique_ptr<impl> impl_;
};

} // namespace rollcall::cluster
