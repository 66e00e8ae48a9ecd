// What a host, such as the gateway, the CLI or the Phoenix bridge, needs beyond the public API.
//
// This header and those of base/ promise no stability. Any release may change them, so a host must
// be built with the release of the library that it runs with.
//
// Thread-safety: any thread, unless a comment says otherwise.
#pragma once

#include "base/running_clock.hpp"
#include "base/tls_lifetime.hpp"
#include "rollcall/cluster.hpp"
#include "rollcall/notices.hpp"
#include "rollcall/roster.hpp"
#include "rollcall/tracker.hpp"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

struct ssl_ctx_st;

namespace rollcall::hosting {

// -- the process: a host shares the library's clock, log and TLS code ----------------------------

/// The running time of this process, as a clock of `std::chrono`. See base/running_clock.hpp.
struct process_clock {
  using time_point = cluster::running_clock::time_point;
  using duration = time_point::duration;
  using rep = duration::rep;
  using period = duration::period;
  static constexpr bool is_steady = false;

  static time_point now() noexcept;
  /// Returns the length of the freezes that `now` has noticed.
  static duration frozen_time() noexcept;
  /// Returns the clock with all freezes up to now.
  static cluster::running_clock snapshot() noexcept;
};

/// Passes a log message to the program's sink. It does not block.
void notify(notice);

/// Calls code of the application. Returns the message of the exception if that code throws.
[[nodiscard]] std::optional<std::string> call_application(const std::function<void()>&);

/// Makes the context present the certificate in these PEM files, even if it has expired. Returns
/// its lifetime, without `what`. An error names the file, and says what to do.
std::expected<tls_lifetime, std::string> use_certificate(ssl_ctx_st*, const std::string& file,
                                                         const std::string& key_file,
                                                         const std::string& passphrase);

// -- actors: these hide the differences between the versions of CAF ------------------------------

/// Returns a key such as "scheduler.max-threads" as this version of CAF spells it.
std::string caf_option(std::string_view key);

/// Hold it on the stack while a host spawns its actors. The library does not begin to shut down
/// meanwhile, and the calling thread may outlive the actor system.
class spawn_scope {
public:
  explicit spawn_scope(caf::actor_system&);
  ~spawn_scope();
  spawn_scope(const spawn_scope&) = delete;
  spawn_scope& operator=(const spawn_scope&) = delete;

  /// Calls `f` when the actor system shuts down, unless the result has been destroyed. `f` must not
  /// block. Returns null if the shutdown has begun.
  [[nodiscard]] std::shared_ptr<void> at_system_end(std::function<void()> f) const;

private:
  struct impl;
  std::unique_ptr<impl> impl_;
};

/// Calls `f` for each message that the actor's behavior does not handle. CAF would print it.
void on_unexpected_message(caf::scheduled_actor&, std::function<void()> f);

/// Spawns an actor that takes no messages, and whose number tells that to all nodes (`is_browser`).
/// It first runs when it exits, so the call wakes no thread.
caf::actor spawn_browser(caf::actor_system&);

/// Spawns a hidden actor on the library's threads, so that it needs no worker of the application.
/// It ignores errors and unexpected messages. `name` must outlive it.
caf::actor spawn_receiver(caf::actor_system&, const char* name, caf::behavior);

/// A base class for actors that expect incomplete lists. A tracker that is not ready yet serves
/// their messages and their subscriptions at once.
struct early_caller {
  bool is_early = true;
};

/// An actor that the host executes in its own event loop. It ignores errors and unexpected
/// messages.
class loop_actor : public caf::event_based_actor, public early_caller {
public:
  explicit loop_actor(caf::actor_config&);
  ~loop_actor() override;

  using event_based_actor::enqueue;
  compat::enqueued enqueue(caf::mailbox_element_ptr, compat::executor*) final;
  void launch(compat::executor*, bool lazy, bool hide) final;

  /// Handles up to `count` messages in this thread. If more are left, it calls `on_runnable`.
  void run_here(std::size_t count);
  /// Lets the application's scheduler handle the messages, for example after the loop has stopped.
  void run_in_scheduler();

private:
  /// Is called in any thread when the actor has messages. Each call must be followed by exactly one
  /// of the two functions above. The actor stays alive until then.
  virtual void on_runnable() = 0;

  class relay;
  std::unique_ptr<relay> relay_;
};

// -- trackers and nodes that a host serves -------------------------------------------------------

/// Returns a handle that does not count as one of the program's. A tracker or a node that the
/// program has forgotten is still reported then, instead of blocking the exit silently. Reads
/// through the handle do not log `not_ready`, and it has the tracker's default timeout.
tracker borrow(const tracker&);
cluster_node borrow(const cluster_node&);

/// Starts a tracker for the host's own presences. The actor system does not wait for it, and it
/// serves calls without waiting for peers.
expected<tracker> start_own_tracker(caf::actor_system&, tracker_options, const cluster_node&);

/// The longest time for which a tracker holds a call until it is ready.
extern const millis max_call_hold;
/// How long the peers of a stopping node have to close their links.
extern const millis shutdown_grace;

struct node_facts {
  struct tls_files {
    tls_lifetime::time certificate_expiry, ca_expiry; ///< The earliest in each file.
    std::uint64_t renewals = 0;                       ///< How often changed files were loaded.
  };

  std::string cluster_name;
  millis grace_after_freeze{0}; ///< How long a lease lasts that has expired during a freeze.
  std::uint64_t lost_journal_records = 0;
  std::optional<tls_files> tls; ///< It is empty with plain TCP.
};
/// It does not wait for any actor. Both handles may be null.
node_facts facts_of(const tracker&, const cluster_node&);

/// Counts the presences of each node, including hidden ones. It leaves out a shard that fails.
std::map<std::string, std::size_t> presences_by_node(const tracker&);

// -- readiness: more than `ready_check` tells ----------------------------------------------------

struct start_progress {
  std::string missing;           ///< Empty once the node is ready.
  bool knows_peers = false;      ///< The node does not expect to hear of further peers.
  bool is_misconfigured = false; ///< Waiting does not help.
  bool is_sole_seed = false;     ///< All other seeds and peers, if any, refuse the connection.
};

/// Returns a function that does what `ready_check::missing` does, for one thread at a time. A node
/// without seeds does not wait for peers that may still dial its fixed port.
std::function<start_progress()> make_start_check(tracker, cluster_node, millis alone_after);

/// Says which presences of a stopped node the peers list, but cannot send to this node. Returns an
/// empty string, from then on, once those presences have moved or expired. The first call starts
/// the check, so make it when the node is ready.
std::string missing_drained(const tracker&);

// -- operations: they wait for the shard, and fail, as those of `tracker` do ---------------------

/// Changes of one shard, at most `limits::batch`. They are carried out in one turn, and in the
/// order of the members, since leases that end make room for new ones.
struct lease_changes {
  std::vector<lease> end; ///< leave_reason::ended; those that have ended before are no error
  std::vector<update_lease_msg> update;
  std::vector<track_lease_msg> track; ///< published and reported together
};
/// The reply to each update and track, in their order.
struct lease_changes_reply {
  std::vector<expected<update_reply>> updated;
  std::vector<expected<lease_reply>> tracked;
};
expected<lease_changes_reply> change_leases(const tracker&, std::size_t shard, lease_changes);

/// Tracks a part of many keys. An error also counts the keys that were tracked before.
expected<track_many_reply> track_more(const tracker&, track_many_msg, std::uint64_t tracked_before);

/// Dispatches without waiting for room on a link. The shard keeps `delayed` for as long as the
/// reply would have waited.
expected<dispatch_reply> dispatch_now(const tracker&, dispatch_msg, std::shared_ptr<void> delayed);

/// For tests of anti-entropy: flips a bit in the meta of another node's presence, as bad memory
/// would. Errors: nopresence if none is held, or its meta is empty.
/// Thread-safety: none towards threads that read that presence meanwhile.
expected<void> corrupt_presence(const tracker&, std::string_view topic, std::string_view key);

// -- subscribers that also list ------------------------------------------------------------------

/// The presences that a subscriber has reported, and the changes that its lists have shown earlier.
///
/// A subscriber that falls behind gets a state in place of diffs, and so skips the changes that
/// undid each other. Whoever has listed the topic between two such changes must still get the
/// second one. Whoever only applies diffs then needs the first one, too.
///
/// Thread-safety: `attach` and `list` in any thread, and the others in one thread at a time.
class reported_view {
public:
  explicit reported_view(tracker);
  ~reported_view();
  reported_view(const reported_view&) = delete;
  reported_view& operator=(const reported_view&) = delete;

  /// Names the subscription whose states and diffs are reported.
  void attach(const subscription&);

  struct listing {
    presence_list presences;
    bool is_recorded = true; ///< It is false if a view has too many unreported changes.
  };
  /// Lists the topic or one key, and records in each view how that differs from what it has
  /// reported. Concurrent calls must name their common views in the same order.
  static listing list(const tracker&, std::span<reported_view* const>, const std::string& topic,
                      const std::optional<std::string>& key);

  /// Stores a diff as reported. `undone` has further changes that need no report any more.
  void apply(const topic_diff&, const topic_diff& undone = {});
  /// Returns the diff from what was reported of that shard to its new state.
  diff diff_to(std::uint32_t shard, const std::vector<presence>& state) const;
  /// Call it for a new state, with the diff to that state. Returns the changes that a list has
  /// shown, and that were undone before any diff could report them.
  diff undone(std::uint32_t shard, const diff& to_state);
  /// Returns those presences of the diff whose change a list has shown already.
  std::set<ref> listed_early(const topic_diff&);

  std::vector<std::string> topics() const;
  /// The result is valid until the next `apply` to that topic.
  const roster_metas& presences_of(const std::string& topic) const;
  void clear();

private:
  struct impl;
  std::unique_ptr<impl> impl_;
};

/// Returns the changes between two states in any order, with `first` and `last` set.
diff diff_between(std::vector<presence> before, std::vector<presence> after);

} // namespace rollcall::hosting
