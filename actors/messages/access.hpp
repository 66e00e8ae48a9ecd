// What rollcall's own code and tests can do with public values beyond their public functions.
#pragma once

#include "host/host.hpp"
#include "rollcall/cluster.hpp"
#include "rollcall/subscription.hpp"
#include "rollcall/tracker.hpp"

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace rollcall::cluster {
struct replica_info;
} // namespace rollcall::cluster

namespace rollcall::actors {

/// The internals of the values.
struct access {
  static tracker make_tracker(std::shared_ptr<tracker_state> x) { return tracker{std::move(x)}; }
  static cluster_node make_node(std::shared_ptr<node_state> x) {
    return cluster_node{std::move(x)};
  }
  static subscription make_subscription(std::uint64_t id, std::shared_ptr<callback_queue> x) {
    return {id, std::move(x)};
  }
  /// Null once the subscription has ended.
  static std::shared_ptr<callback_gate> gate_of(const subscription& x) { return x.gate_.lock(); }
  /// Null for a default-constructed tracker.
  static tracker_state* state_of(const tracker& x) noexcept { return x.home_.get(); }
  /// Returns a handle whose reads do not log `not_ready`. That notice is for the application.
  static tracker for_own_reads(tracker x) noexcept {
    x.expects_early_reads_ = true;
    return x;
  }
  /// Sends that message to a shard, and waits for the reply.
  template <class Reply, class Message>
  static constexpr auto ask() {
    return &tracker::ask<Reply, Message>;
  }
  template <class Reply, class Message>
  static constexpr auto submit() {
    return &tracker::submit<Reply, Message>;
  }
  /// Null for a default-constructed node.
  static const std::shared_ptr<node_state>& state_of(const cluster_node& x) noexcept {
    return x.state_;
  }
};

/// As `start_tracker`, for a tracker of rollcall itself. The actor system does not wait for it.
expected<tracker> start_own_tracker(caf::actor_system&, const tracker_spec&, const cluster_node&);

/// The message of `flip_a_bit`.
struct damage {
  std::string topic;
  std::string key;
};

/// See `hosting::corrupt_presence`.
expected<void> flip_a_bit(const tracker&, std::string_view topic, std::string_view key);

/// Some of the keys of a `track_many`. Its error also counts the keys of the earlier pieces.
struct track_piece : track_many_msg {
  std::uint64_t tracked_before = 0;
};
/// Waits for the shard, as `tracker::track_many` does.
expected<track_many_reply> track_next_piece(const tracker&, track_piece);

/// A dispatch whose reply never waits for room on a link.
struct prompt_dispatch : dispatch_msg {
  std::shared_ptr<void> delayed; ///< The shard keeps it for as long as the reply would have waited.
};
expected<dispatch_reply> dispatch_promptly(const tracker&, prompt_dispatch);

/// What a shard knows of each replica: more than `tracker::replicas` tells.
struct replica_infos_msg {};
using replica_infos = std::vector<cluster::replica_info>;
expected<replica_infos> replicas_of(const tracker&, std::size_t shard);

using hosting::lease_changes;
using hosting::lease_changes_reply;
/// Waits for the shard, as the operations of `tracker` do. Errors: those of all operations.
expected<lease_changes_reply> change_leases(const tracker&, std::size_t shard, lease_changes);

} // namespace rollcall::actors
