// Tracks that the state machine has carried out, but that are not published or answered yet.
//
// Publishing a track costs as much as inserting it, because the next change must copy the tree
// nodes that readers can see. So tracks that wait in the mailbox together are published together.
// A shard that dies answers the tracks in its batch with an error.
//
// Thread-safety: none.
#pragma once

#include "cluster/gossip/shard_driver.hpp"
#include "cluster/runtime/library_turn.hpp"
#include "cluster/runtime/wake_batch.hpp"
#include "rollcall/messages.hpp"

#include <cstddef>
#include <span>
#include <utility>
#include <vector>

namespace rollcall::actors {

using cluster::unpublished_step;

class track_batch {
public:
  using promise = caf::typed_response_promise<track_reply>;
  struct deferred {
    cluster::held_actor sender; ///< It outlives the promise.
    promise to;
    track_reply reply;
    std::uint64_t caller;
  };

  /// The size at which a batch of messages is published at the latest. Larger batches
  /// gain little.
  static constexpr std::size_t max_size = 32;

  /// Adds the step of a track with that meta.
  void add(cluster::actions&& actions, meta data) {
    steps_.push_back({std::move(actions)});
    metas_.push_back(std::move(data));
  }
  /// Keeps the reply to a track until the batch is published.
  void defer(promise to, track_reply reply, std::uint64_t caller = 0,
             cluster::held_actor sender = {}) {
    replies_.push_back({std::move(sender), std::move(to), reply, caller});
  }
  /// Lets `publish` take over the replies that must wait for longer.
  std::vector<deferred> take_replies() noexcept { return std::exchange(replies_, {}); }

  bool empty() const noexcept { return steps_.empty(); }
  /// A claim that replaces another one ends the batch, so that a restart cannot lose the news of
  /// it. So does the renewal of a claim, which is an update and needs a diff of its own.
  bool full() const noexcept {
    if (empty()) return false;
    const auto& last = steps_.back().actions;
    return steps_.size() >= max_size || !last.replaced.empty() || last.prev_ref.has_value();
  }

  /// Calls `publish(std::span<unpublished_step>)`, then sends the replies and empties the batch.
  template <class Publish>
  void release(caf::local_actor& shard, Publish publish) {
    for (std::size_t i = 0; i < steps_.size(); ++i) steps_[i].known = &metas_[i];
    publish(std::span{steps_});
    const cluster::wake_batch together{shard};
    for (auto& one : replies_) one.to.deliver(one.reply);
    clear();
  }
  /// Sends this error in place of each reply, and empties the batch.
  void fail(errc why) {
    for (auto& one : replies_) one.to.deliver(make_error(why));
    clear();
  }

private:
  void clear() noexcept {
    steps_.clear();
    metas_.clear();
    replies_.clear();
  }

  std::vector<unpublished_step> steps_;
  std::vector<meta> metas_; ///< Has one element for each step.
  std::vector<deferred> replies_;
};

} // namespace rollcall::actors
