// Tracks that the state machine has carried out, but that are not published or answered yet.
//
// Publishing a track costs as much as inserting it, because the next change must copy the tree
// nodes that readers can see. So tracks that wait in the mailbox together are published together.
// A shard that dies answers the tracks in its batch with an error.
//
// Thread-safety: none.
#pragma once

#include "actors/shard/callers.hpp"
#include "cluster/gossip/shard_driver.hpp"

#include <cstddef>
#include <span>
#include <utility>
#include <vector>

namespace rollcall::actors {

using cluster::unpublished_step;

/// The reply to a track, while it waits in its shard for the end of the batch.
struct deferred_reply {
  /// It refers to the shard's own pointer, since all shards would contend for the count of a copy.
  struct reason {
    const std::shared_ptr<tracker_state>* home;
    errc operator()() const { return why_unanswered(home->get()); }
  };

  deferred_reply(const message_caller<track_reply>& from, track_reply result, std::uint64_t actor)
      : tell(from.notice()), to({from.self, reason{&from.tracker}}), reply(result), caller(actor) {}
  void operator()() {
    to(reply);
    tell({});
  }

  presence_notice tell;
  pending_reply<to_promise<track_reply, reason>> to;
  track_reply reply;
  std::uint64_t caller; ///< See `follower_batch::caller`.
};

class track_batch {
public:
  /// The size at which a batch of messages is published at the latest. Larger batches
  /// gain little.
  static constexpr std::size_t max_size = 32;

  /// Adds the step of a track with that meta.
  void add(cluster::actions&& actions, meta data) {
    steps_.push_back({std::move(actions)});
    metas_.push_back(std::move(data));
  }
  /// Keeps the reply to a track until the batch is published.
  void defer(const message_caller<track_reply>& to, track_reply reply, std::uint64_t caller) {
    replies_.emplace_back(to, reply, caller);
  }
  /// Lets `publish` take over the replies that must wait for longer.
  std::vector<deferred_reply> take_replies() noexcept { return std::exchange(replies_, {}); }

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
  void release(Publish publish) {
    for (std::size_t i = 0; i < steps_.size(); ++i) steps_[i].known = &metas_[i];
    publish(std::span{steps_});
    for (auto& send : replies_) send();
    clear();
  }
  /// Empties the batch. The replies that were not sent fail.
  void clear() noexcept {
    steps_.clear();
    metas_.clear();
    replies_.clear();
  }

private:
  std::vector<unpublished_step> steps_;
  std::vector<meta> metas_; ///< Has one element for each step.
  std::vector<deferred_reply> replies_;
};

} // namespace rollcall::actors
