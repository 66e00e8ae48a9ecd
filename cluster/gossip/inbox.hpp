// Decides when a shard takes what its peers have sent. docs/internals/design.md has the reasons.
//
// A shard that keeps up takes frames and messages one by one, in their order. A shard that is
// behind takes all that waits once per flush window. It reports the changes of each peer, delivers
// the messages, and then reports the leaves that had to wait for them (delayed_leaves.hpp).
//
// Pure: no actor, no clock. Thread-safety: none.
#pragma once

#include "cluster/gossip/dispatch_order.hpp"

#include <list>

namespace rollcall::cluster {

struct arrival {
  enum class kind : std::uint8_t {
    frame,
    messages,
    link_up,
    link_down,
    link_receiving,
    link_update
  };

  kind what = kind::frame;
  instant at{0};
  std::string from;
  std::string bytes{};
  std::string stamp{}; ///< Only messages have one.
  incarnation life{};  ///< Only `link_up` has one.
  bool lacks_tracker = false;
};

class frame_batch;

class inbox {
public:
  /// A shard stays behind for this long, because batches hide whether it could do without them.
  static constexpr instant recovery = 20 * max_lag;
  /// A batch is split for at most this long. A handler that needs longer could fall ever further
  /// behind.
  static constexpr instant max_splitting = 4 * max_lag;

  /// What the inbox needs of its `shard_driver`.
  class driver {
  public:
    virtual instant now() = 0;
    /// Takes a step without publishing it.
    virtual actions step_input(event) = 0;
    virtual void commit_input(actions) = 0;
    virtual void deliver(const dispatch_order::released&) = 0;

  protected:
    ~driver() = default;
  };

  inbox(dispatch_order order, const tracker_options& options)
      : order_(std::move(order)),
        window_(std::min(options.flush_interval, max_lag)),
        batch_size_(options.limits.batch) {}

  const dispatch_order& order() const noexcept { return order_; }
  void add(std::list<arrival>);
  /// Returns true if it has undelivered messages, and none of them waits for further input.
  bool is_delivering() const;
  /// Reports a subscriber's backlog: its number of diffs, and how long one of them has waited.
  void note_backlog(std::size_t diffs, instant wait, instant now) noexcept;
  /// The next `serve` does not wait for the end of the window.
  void hurry() noexcept { is_urgent_ = true; }
  /// Call it after `add`, when a shard that a message waits for has made progress, and at the
  /// time that it returns.
  std::optional<instant> serve(driver&);
  /// Returns for how long batches have been split, without the time to recover in between.
  instant time_of_splitting(instant now) const noexcept {
    return now < splits_end_ ? splits_end_ - recovery - splits_began_ : instant{0};
  }

private:
  using stage = op_release_leaves::stage;

  /// Time in which the shard chose to collect is no lag.
  instant due_at() const { return std::max(waiting_.front().at, window_ends_); }
  bool is_behind(instant now);
  actions take(driver&, arrival&, frame_order);
  frame_order order_in(frame_batch&, const arrival&);
  bool add_to_batch(driver&, frame_batch&, arrival&, instant began);
  void commit(driver&, frame_batch&, instant began);
  void take_in_order(driver&);
  void take_together(driver&);
  void release_messages(driver&);
  void release_leaves(driver&);
  actions announce(driver&, stage, crdt::presence_filter has_join = {});

  dispatch_order order_;
  instant window_;
  std::size_t batch_size_;
  std::list<arrival> waiting_; ///< The send windows of the peers limit its frames.
  instant behind_until_ = instant::min();
  instant window_ends_ = instant::min();
  instant unsplit_until_ = instant::min(); ///< A subscriber cannot take further diffs.
  instant splits_began_{0};
  instant splits_end_ = instant::min();
  std::optional<instant> release_at_;
  bool is_urgent_ = false;
  std::set<std::string> split_links_; ///< The rest of their batch waits for their messages.
  bool has_deferred_leaves_ = false;
  bool has_one_source_ = false; ///< Only one peer has changes in this batch.
};

} // namespace rollcall::cluster
