// Subscriptions to the presences of a topic, of all topics with a prefix, or of all
// topics: first the state, then each diff, without gap or overlap.
//
//     auto s = tracker.subscribe(rollcall::on_prefix("room:"),
//       {.state = [](std::uint32_t shard, const std::vector<rollcall::presence>& all) { ... },
//        .diff  = [](std::uint32_t shard, const rollcall::diff& d) { ... }});
//     ...
//     s->cancel();
//
// Each shard reports its own topics: one state, then its diffs. There is no order between
// shards. A slow subscriber gets the state again, in place of the diffs that it missed
// (limits::subscriber_credit). Without a `state` callback, it gets them as one diff.
//
// Threads: callbacks run in separate threads, at most `most_callback_threads` in the
// process. The callbacks of one subscription run one at a time and in order. They may
// block or call the tracker; a blocked callback occupies one of the threads. What a
// callback captures must live until `cancel`, or the tracker's `stop`, has returned. For
// subscriptions of actors see messages.hpp.
//
// Errors: an exception of a callback is reported as the notice `callback_failed` (notices.hpp).
// Later calls come as usual.
#pragma once

#include "rollcall/messages.hpp"
#include "rollcall/presence.hpp"
#include "rollcall/stats.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace rollcall {

/// Selects topics.
struct selector {
  selection what = selection::all;
  std::string text{}; ///< the topic, or the prefix
  /// Turn it off if you need neither `join::first` nor `leave::last`. That saves the shard a search
  /// in the topic for each leave.
  bool first_and_last = true;
};

inline selector on_topic(std::string topic) { return {selection::topic, std::move(topic)}; }
inline selector on_prefix(std::string prefix) { return {selection::prefix, std::move(prefix)}; }
inline selector on_all() { return {}; }

/// Either may be empty. Without `state`, the diffs add up to all changes since `subscribe`: if the
/// subscriber falls behind, or a shard restarts, one diff has the difference.
struct subscription_callbacks {
  /// The present state of a shard. It replaces all earlier calls for this shard.
  std::function<void(std::uint32_t shard, const std::vector<presence>&)> state{};
  std::function<void(std::uint32_t shard, const rollcall::diff&)> diff{};
};

using event_callback = std::function<void(const tracker_event&)>;

/// Limit of the threads for callbacks, over all subscriptions and observers of the
/// process. Threads start when they are needed and end with the last subscription.
inline constexpr std::size_t most_callback_threads = 32;

namespace actors {
class callback_gate;
class callback_queue;
class following;
struct access;
} // namespace actors
class roster;

/// Names a running subscription or observer. Destroying the value does not end it;
/// `cancel`, a `scoped_subscription` and the end of the tracker or node do. Copies name the same
/// one. The value keeps nothing alive, and may outlive the tracker and the actor system.
class subscription {
public:
  subscription() = default;

  std::uint64_t id() const noexcept { return id_; }
  /// Returns false once it has ended: by `cancel`, or with its tracker or node.
  bool active() const;

  /// Waits for the running callback. After it returns, no callback runs or begins, and
  /// the captures of the callbacks are destroyed. Called inside the callback, it returns
  /// at once, and no callback begins after that one. Idempotent. Any thread may call it, even
  /// several at once, and so may the destructor of a capture. Requires that the caller
  /// holds no lock that the callback takes.
  void cancel() const;

private:
  friend struct actors::access;
  friend class actors::following;
  friend class scoped_subscription;
  subscription(std::uint64_t id, const std::shared_ptr<actors::callback_queue>&);

  std::uint64_t id_ = 0;
  std::weak_ptr<actors::callback_gate> gate_;
};

/// Cancels a subscription or an observer at the end of its scope. As a data member, declare it
/// after the members that its callbacks use.
///
///     const rollcall::scoped_subscription feed{*tracker.subscribe(rollcall::on_all(), {...})};
class scoped_subscription {
public:
  scoped_subscription() = default;
  explicit scoped_subscription(subscription x) noexcept : value_(std::move(x)) {}
  /// Takes a subscriber of a roster. `id` is the result of `roster::subscribe`.
  scoped_subscription(const roster&, std::uint64_t id);
  scoped_subscription(scoped_subscription&& x) noexcept : value_(x.release()) {}
  /// Cancels the subscription that this object held before.
  scoped_subscription& operator=(scoped_subscription&& x) noexcept {
    std::exchange(value_, x.release()).cancel();
    return *this;
  }
  ~scoped_subscription() { value_.cancel(); }
  explicit operator bool() const noexcept { return value_.id() != 0; }

  const subscription& get() const noexcept { return value_; }
  const subscription& operator*() const noexcept { return value_; }
  const subscription* operator->() const noexcept { return &value_; }
  /// Returns the subscription. The destructor then cancels nothing.
  subscription release() noexcept { return std::exchange(value_, {}); }

private:
  subscription value_;
};

} // namespace rollcall
