// The tracker: tracks local actors, and reads who is present in the cluster.
//
//     auto actor = system.spawn<tracker_impl>(tracker_options{.name = "lobby"}, node);
//     auto lobby = find_tracker(actor);
//     if (!lobby) return fail(render(lobby.error()));
//
//     own_presence me{self, *lobby};                // in an actor: see service.hpp
//     me.set("room:1", "ada", {{"status", "here"}});
//
//     for (auto p : lobby->list("room:1"))          // any thread, no waiting
//       fmt::print("{}\n", p.key());
//
// A tracker is a named pool of shards, each an actor that owns a part of the
// topics. This value is a cheap handle; it picks the shard itself, without a routing
// hop. Destroying it does not stop the tracker: call `stop`. An actor system does not
// end before the trackers of `start_tracker` have ended.
//
// Tracked actors are local actors. They are monitored and never kept alive: when one
// ends, its presences leave. Actors of other nodes appear as numbers (`pid`).
//
// Thread-safety: any thread. Reads (list, get_by_key, count, dirty_list, topics) never
// wait for the shard, nor does the shard wait for them. They show every change that was
// acknowledged or reported in a diff. Other operations block until the shard answers, at
// most for `timeout()` (5 s); then they return `timed_out`, and the operation may still
// take place. Inside a handler they return `would_deadlock` at once. `async` never blocks, and
// neither does a message (request.hpp), which is the better choice inside an actor.
//
// On a node that has just started, the reads lack the presences of its peers, and the first one
// logs `not_ready`. Subscriptions, dispatches, asks and queries by message wait: see ready.hpp.
//
// Errors: those of errc.hpp, in caf::error. All operations return `shutting_down` once
// stop has been called.
#pragma once

#include "rollcall/cluster.hpp"
#include "rollcall/error.hpp"
#include "rollcall/lease.hpp"
#include "rollcall/messages.hpp"
#include "rollcall/options.hpp"
#include "rollcall/presence_list.hpp"
#include "rollcall/stats.hpp"
#include "rollcall/subscription.hpp"
#include "rollcall/tracker_handler.hpp"
#include "rollcall/tracker_spec.hpp"

#include <cstddef>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

namespace rollcall {

namespace actors {
class tracker_state;
struct access;
} // namespace actors

/// The address of any handle, or of the actor that `self` points to.
template <class Who>
caf::actor_addr address_of(const Who& who) {
  if constexpr (std::is_same_v<Who, caf::actor_addr>)
    return who;
  else if constexpr (std::is_pointer_v<Who>)
    return who == nullptr ? caf::actor_addr{} : who->address();
  else
    return caf::actor_cast<caf::actor_addr>(who);
}

namespace detail {

/// The arguments are lists of signatures, or `caf::none_t` for a dynamically typed actor.
template <class Needed, class Offered>
inline constexpr bool offers_all = std::is_same_v<Needed, caf::none_t>;
template <template <class...> class List, class... Needed, class... Offered>
inline constexpr bool
    offers_all<List<Needed...>, List<Offered...>> = (one_of<Needed, Offered...> && ...);

/// Returns false for the handle or the `self` of a typed actor whose interface lacks a message.
template <class Actor, class... Messages>
constexpr bool may_handle() {
  if constexpr (requires { typename std::remove_pointer_t<Actor>::signatures; }) {
    using offered = typename std::remove_pointer_t<Actor>::signatures;
    using needed = typename compat::typed_actor<caf::result<void>(Messages)...>::signatures;
    return std::is_same_v<offered, caf::none_t> || offers_all<needed, offered>;
  } else {
    return true;
  }
}

} // namespace detail

class tracker {
public:
  tracker() = default; ///< no tracker: operations answer no_such_tracker
  explicit operator bool() const noexcept { return home_ != nullptr; }

  const std::string& name() const noexcept;
  const std::string& node_name() const noexcept;
  std::size_t pool_size() const noexcept;
  const tracker_options& options() const noexcept;
  /// Returns false once the tracker is being stopped or has failed.
  bool running() const noexcept;
  /// Returns true once a drain has begun.
  bool draining() const noexcept;
  /// Returns the wall time that this tracker's claims use. In a virtual cluster, that is the
  /// virtual time of its node, with the node's skew.
  caf::timestamp now() const noexcept;

  // -- operations ------------------------------------------------------------
  // `Who`: any handle of a local actor, an actor_addr, or an actor's `self`.

  /// Returns the ref of the join. Errors: already_tracked, not_local, bad_topic, bad_key,
  /// bad_meta, too_large, limit_reached, draining, null_actor, other_system.
  template <class Who>
  [[nodiscard]] expected<ref> track(const Who& who, std::string_view topic, std::string_view key,
                                    const meta& data = {}) const {
    auto x = ask<track_reply>(
        track_msg{address_of(who), std::string{topic}, std::string{key}, data});
    if (!x) return std::move(x.error());
    return x->ref;
  }
  /// Tracks many keys with the same meta, in one message. Stops at the first key that
  /// fails, and returns its error, which says how many keys are tracked.
  template <class Who> // NOLINTBEGIN(performance-unnecessary-value-param): `keys` is moved
  [[nodiscard]] expected<std::size_t> track_many(const Who& who, std::string_view topic,
                                                 std::vector<std::string> keys,
                                                 const meta& data = {}) const {
    return do_track_many(address_of(who), topic, std::move(keys), data);
  } // NOLINTEND(performance-unnecessary-value-param)
  /// Returns ref and prev_ref. Errors: nopresence, and as `track`.
  template <class Who>
  [[nodiscard]] expected<update_reply> update(const Who& who, std::string_view topic,
                                              std::string_view key, const meta& data) const {
    return ask<update_reply>(
        update_msg{address_of(who), std::string{topic}, std::string{key}, data});
  }
  /// `next` runs in the shard. If it throws, nothing changes: updater_failed. This is a
  /// template so that `{}` means an empty meta and not an empty function.
  template <class Who, class F>
  requires(std::is_invocable_r_v<meta, F&, meta_view> && !std::is_convertible_v<F, meta>)
      [[nodiscard]] expected<update_reply> update(const Who& who, std::string_view topic,
                                                  std::string_view key, F next) const {
    return ask<update_reply>(update_with_msg{address_of(who), std::string{topic}, std::string{key},
                                             updater{std::move(next)}});
  }
  /// Idempotent: succeeds even if there is no such presence.
  template <class Who>
  [[nodiscard]] expected<void> untrack(const Who& who, std::string_view topic,
                                       std::string_view key) const {
    return ask<void>(untrack_msg{address_of(who), std::string{topic}, std::string{key}});
  }
  /// Untracks the actor in all topics. Returns when all shards have done so.
  template <class Who>
  [[nodiscard]] expected<void> untrack(const Who& who) const {
    return ask<void>(untrack_actor_msg{address_of(who)});
  }
  /// The same, by number. Errors: not_local, not_owner.
  [[nodiscard]] expected<update_reply> update(const pid& who, std::string_view topic,
                                              std::string_view key, const meta& data) const {
    return ask<update_reply>(update_pid_msg{who, std::string{topic}, std::string{key}, data});
  }
  [[nodiscard]] expected<void> untrack(const pid& who, std::string_view topic,
                                       std::string_view key) const {
    return ask<void>(untrack_pid_msg{who, std::string{topic}, std::string{key}});
  }

  // -- leases (lease.hpp): presences without an actor ------------------------------
  /// The presence leaves when the lease is not renewed for `ttl` (100 ms to 31 days), at
  /// most 0.1 s late. Errors: bad_lease, and as `track`.
  [[nodiscard]] expected<lease_reply> track_lease(std::string_view topic, std::string_view key,
                                                  const meta& data, millis ttl) const;
  /// Renews the lease for its ttl, or a new one, from now. Errors: no_such_lease,
  /// bad_lease.
  [[nodiscard]] expected<void> renew(const lease&, std::optional<millis> ttl = {}) const;
  /// Renews many leases, with one message to each shard. Leases that have ended are no
  /// error; the result names them. Errors: bad_lease.
  [[nodiscard]] expected<renew_reply> renew(const std::vector<lease>&,
                                            std::optional<millis> ttl = {}) const;
  /// Changes the meta, and does not renew the lease. Errors: no_such_lease, and as `track`.
  [[nodiscard]] expected<update_reply> update(const lease&, const meta& data) const;
  /// Idempotent: succeeds even if the lease has ended.
  [[nodiscard]] expected<void> untrack(const lease&) const;
  /// Returns the presence of the lease. Errors: no_such_lease.
  [[nodiscard]] expected<presence> find(const lease&) const;

  // -- reads: any thread, no waiting ------------------------------------------
  /// Ordered by key, then ref. Empty for an unknown topic, and once the tracker has ended.
  presence_list list(std::string_view topic) const;
  presence_list get_by_key(std::string_view topic, std::string_view key) const;
  std::size_t count(std::string_view topic) const;
  /// The number of different keys, which counts people and not their connections. O(1).
  std::size_t count_keys(std::string_view topic) const;
  /// Includes presences of replicas that are down.
  presence_list dirty_list(std::string_view topic) const;
  /// The number of presences of each topic, over all shards.
  std::map<std::string, std::size_t> topics() const;
  /// Calls `f(topic, presences)` for each topic from `first` on, in order of name, until it returns
  /// false: for a page of topics, or those that begin alike, among very many.
  void each_topic(std::string_view first,
                  const std::function<bool(std::string_view, std::size_t)>& f) const;
  /// The number of topics that have presences, and of presences in all of them, without a walk.
  std::size_t count_topics() const;
  std::size_t count_presences() const;
  /// Returns true if the presence belongs to this tracker in this process, or did so before its
  /// shard restarted. The node's name cannot tell that, since the drained presences of an earlier
  /// process have the same name. A handler may call it.
  bool is_local(const pid& who) const;
  /// Returns false if a request to that presence would certainly not be delivered: its node has no
  /// link or has restarted, only a drain still lists it and its tracker has stopped, or it belongs
  /// to a lease or a browser. It cannot know that a node has begun to hang, or that the actor has
  /// exited while its node still drains. It does not wait, and a handler may call it.
  bool is_reachable(const pid& who) const;

  // -- state -------------------------------------------------------------------
  [[nodiscard]] expected<std::vector<replica_state>> replicas() const;
  [[nodiscard]] expected<tracker_stats> stats() const;
  /// Exchanges all acknowledged changes with the linked peers: see sync_msg. Peers that do not
  /// respond within `limit` are named in the reply. The call blocks for at most `limit + timeout()`.
  [[nodiscard]] expected<sync_reply> sync(millis limit = millis{sync_msg{}.timeout_ms}) const;
  /// Returns the handle of a tracked actor; asks the other node if it is not local. From then on
  /// CAF keeps that actor alive there until it ends by itself, as with every handle that it sends.
  /// Errors: nopresence if it is not tracked (any more), unreachable, limit_reached.
  [[nodiscard]] expected<caf::strong_actor_ptr> resolve(const pid& who) const;
  /// Resolves many, in the order given: see resolve_msg.
  [[nodiscard]] expected<std::vector<resolved_actor>> resolve(std::vector<pid> who) const;
  /// Returns the changes of that key that readers saw, oldest first, as far as the journal
  /// of its shard reaches back (limits::max_journal_entries). Empty if there are none.
  /// Errors: bad_topic, bad_key.
  [[nodiscard]] expected<std::vector<story_entry>> why(std::string_view topic,
                                                       std::string_view key) const;

  // -- messages to a topic -------------------------------------------------------
  /// Sends `content` once to every actor in the topic, on every node: see dispatch_msg.
  ///     tracker.dispatch("room:1", caf::make_message(chat{"hello"}));
  [[nodiscard]] expected<dispatch_reply> dispatch(std::string_view topic,
                                                  caf::message content) const {
    return ask<dispatch_reply>(dispatch_msg{std::string{topic}, std::move(content), false});
  }
  /// The same, to actors of this node only.
  [[nodiscard]] expected<dispatch_reply> dispatch_local(std::string_view topic,
                                                        caf::message content) const {
    return ask<dispatch_reply>(dispatch_msg{std::string{topic}, std::move(content), true});
  }
  /// The same as `dispatch`, to all but that local actor.
  template <class Who> // NOLINTBEGIN(performance-unnecessary-value-param): `content` is moved
  [[nodiscard]] expected<dispatch_reply> dispatch_except(const Who& who, std::string_view topic,
                                                         caf::message content) const {
    return ask<dispatch_reply>(
        dispatch_except_msg{address_of(who), std::string{topic}, std::move(content)});
  } // NOLINTEND(performance-unnecessary-value-param)

  // -- one key ---------------------------------------------------------------------
  /// Tracks, and replaces the earlier claims of that key. It is not a lock: see claim_msg.
  template <class Who>
  [[nodiscard]] expected<ref> claim(const Who& who, std::string_view topic, std::string_view key,
                                    const meta& data = {}) const {
    static_assert(detail::may_handle<Who, replaced_msg>(),
                  "a typed claimer needs result<void>(replaced_msg) in its interface");
    auto x =
        ask<track_reply>(claim_msg{address_of(who), std::string{topic}, std::string{key}, data});
    if (!x) return std::move(x.error());
    return x->ref;
  }
  /// Sends `content` to every actor of that key: see dispatch_key_msg.
  [[nodiscard]] expected<dispatch_reply> dispatch_key(std::string_view topic, std::string_view key,
                                                      caf::message content) const {
    return ask<dispatch_reply>(
        dispatch_key_msg{std::string{topic}, std::string{key}, std::move(content)});
  }
  /// Sends a request to one actor of that key, and waits `timeout()` for its reply: see ask_msg.
  /// A scheduled actor must send that message instead, because the asked actor needs a worker, too.
  ///     auto level = tracker.ask<battery>("devices", "pump-7", caf::make_message(get_battery{}));
  template <class Reply>
  [[nodiscard]] expected<Reply> ask(std::string_view topic, std::string_view key,
                                    const caf::message& request) const {
    auto x = do_ask({std::string{topic}, std::string{key}, request});
    if (!x) return std::move(x.error());
    return x->template get<Reply>();
  }

  // -- the keys of a topic ---------------------------------------------------------
  // As with `ask`, a scheduled actor must send the message instead. `timeout()` is its timeout.

  /// Sends a request to one key of the topic, and waits for its reply: see ask_any_msg.
  template <class Reply>
  [[nodiscard]] expected<Reply> ask_any(std::string_view topic, const caf::message& request) const {
    auto x = do_ask_any({std::string{topic}, request});
    if (!x) return std::move(x.error());
    return x->template get<Reply>();
  }
  /// Sends a request to each key, and returns the replies and errors by key: see ask_all_msg.
  template <class Reply>
  [[nodiscard]] expected<std::map<std::string, expected<Reply>>>
  ask_all(std::string_view topic, const caf::message& request) const {
    auto x = do_ask_all({std::string{topic}, request});
    if (!x) return std::move(x.error());
    return x->template get<Reply>();
  }

  // -- without blocking ------------------------------------------------------------
  // For code outside of actors, including handlers. `Message`: any operation of messages.hpp.
  // `timeout()` does not apply.

  /// Starts the operation. Unless the result is an error, `done` is called exactly once, on a
  /// thread for callbacks. The callbacks of one tracker run one at a time. `stop` waits for them,
  /// unless it is called inside one. Errors: limit_reached if 65,536 calls are in flight.
  ///
  ///     tracker.async(count_msg{"room:1"}, [](expected<count_reply> reply) { ... });
  template <class Message>
  [[nodiscard]] expected<void> async(Message message,
                                     std::function<void(expected<reply_of<Message>>)> done) const {
    return submit<reply_of<Message>>(std::move(message), std::move(done), true);
  }
  /// Starts the operation, and returns its result as a future. A handler that waits for that future
  /// gets would_deadlock within a second, and the operation takes place when it has returned.
  template <class Message>
  [[nodiscard]] std::future<expected<reply_of<Message>>> async(Message message) const {
    using result = expected<reply_of<Message>>;
    const auto promise = std::make_shared<std::promise<result>>();
    auto future = promise->get_future();
    const auto done = [promise](result x) { promise->set_value(std::move(x)); };
    if (auto x = submit<reply_of<Message>, Message>(std::move(message), done, false); !x)
      done(std::move(x.error()));
    return future;
  }

  // -- subscriptions -------------------------------------------------------------
  /// Subscribes callbacks. Errors: limit_reached, bad_topic.
  [[nodiscard]] expected<subscription> subscribe(selector, subscription_callbacks) const;
  /// Subscribes an actor, which gets `state_msg` and `diff_msg`. Returns the id of the
  /// subscription.
  template <class Who> // NOLINTNEXTLINE(performance-unnecessary-value-param): `what` is moved
  [[nodiscard]] expected<std::uint64_t> subscribe_actor(const Who& who, selector what) const {
    static_assert(detail::may_handle<Who, state_msg, diff_msg>(),
                  "a typed subscriber needs result<void>(state_msg) and result<void>(diff_msg) in "
                  "its interface");
    return do_subscribe(caf::actor_cast<caf::strong_actor_ptr>(address_of(who)), std::move(what));
  }
  [[nodiscard]] expected<void> unsubscribe(std::uint64_t id) const;
  /// Calls back for each tracker_event, beginning with a replica_up for each replica that
  /// is up. Runs in the threads of subscription callbacks.
  [[nodiscard]] expected<subscription> observe(event_callback) const;
  template <class Who>
  [[nodiscard]] expected<void> observe_actor(const Who& who) const {
    return do_observe(caf::actor_cast<caf::strong_actor_ptr>(address_of(who)));
  }

  // -- the end ---------------------------------------------------------------------
  // Once `stop` or `graceful_permdown` has succeeded, the shards have ended, and no
  // handler and no callback runs or begins. Called inside a callback, it waits for all
  // others, and none begins after that one. `timed_out` means that a shard or a callback
  // still runs: call again. Idempotent.

  /// Announces that this node is going to stop, as in a deploy. From now on:
  ///   - its presences stay shown on every node until the lease ends, even if the node
  ///     says bye, is killed or starts again, and even if their actors end meanwhile;
  ///   - a join of the same topic and key on another node, or in the next life of this
  ///     node, takes one of them over: each handler and subscriber gets the leave
  ///     (leave_reason::moved) and the join in one diff;
  ///   - presences that were not taken over leave when the lease ends;
  ///   - new tracks fail with `draining`.
  ///
  /// Returns when all linked nodes have heard of it, at the latest after a second (a node
  /// may have stopped): move the clients after that. A second call can only shorten the
  /// lease. Stop the tracker and its node at any later time.
  /// Errors: bad_lease if not positive, or more than permdown_period.
  ///
  ///     tracker.drain(30s);
  ///     tracker.stop();
  [[nodiscard]] expected<void> drain(millis lease) const;
  /// Says bye: all other nodes drop our presences at once, or at the end of a lease (see
  /// `drain`). Then stops the tracker.
  [[nodiscard]] expected<void> graceful_permdown() const;
  /// Stops the tracker in order: flushes, and says bye if permdown_on_shutdown is set.
  [[nodiscard]] expected<void> stop() const;

  // -- shards ------------------------------------------------------------------------
  std::size_t shard_of(std::string_view topic) const noexcept;
  /// The shard, to send messages to. A restarted shard is another actor: ask again. Null
  /// once the tracker has ended: CAF answers a request to it with an error of its own.
  shard_actor shard(std::size_t number) const;
  shard_actor shard_for(std::string_view topic) const { return shard(shard_of(topic)); }
  /// An actor that forwards each message to its shard.
  shard_actor as_actor() const;
  /// Returns the shard of a message with a topic or a lease, and otherwise `as_actor()`.
  template <class Message>
  shard_actor actor_for([[maybe_unused]] const Message& x) const {
    if constexpr (detail::names_one_shard<Message>)
      return route(detail::shard_key(x));
    else
      return route(pool_size());
  }
  /// Returns a handle that can read and subscribe, but cannot change or stop the tracker. It is no
  /// access control: whoever reaches a published port can look up the tracker, too. Null once the
  /// tracker has stopped.
  reader_actor reader() const;

  millis timeout() const noexcept { return timeout_; }
  /// Returns a handle of the same tracker whose blocking operations wait that long;
  /// `millis::max()` is forever.
  tracker with_timeout(millis) const;

private:
  friend struct actors::access;
  explicit tracker(std::shared_ptr<actors::tracker_state>);

  /// Returns the state for a read, or null.
  const actors::tracker_state* begin_read() const;
  shard_actor route(std::size_t shard) const;
  shard_actor route(std::string_view topic) const { return route(shard_of(topic)); }
  shard_actor route(const lease& x) const { return route(x.shard); }

  /// Sends an operation, and waits for the reply. The message has copies of the
  /// arguments: after a timeout the caller returns while the shard may still use them.
  template <class Reply, class Message>
  expected<Reply> ask(Message) const;
  /// Sends an operation without waiting. `may_block`: `done` needs a thread for callbacks.
  template <class Reply, class Message>
  expected<void> submit(Message, std::function<void(expected<Reply>)> done, bool may_block) const;

  expected<std::size_t> do_track_many(const caf::actor_addr&, std::string_view,
                                      std::vector<std::string>, const meta&) const;
  expected<std::uint64_t> do_subscribe(caf::strong_actor_ptr, selector) const;
  expected<ask_reply> do_ask(ask_msg) const;
  expected<ask_reply> do_ask_any(ask_any_msg) const;
  expected<ask_all_reply> do_ask_all(ask_all_msg) const;
  expected<void> do_observe(const caf::strong_actor_ptr&) const;

  std::shared_ptr<actors::tracker_state> home_;
  millis timeout_{5000};
  bool expects_early_reads_ = false; ///< Only rollcall's own handles do.
};

/// Starts the shards in order, and waits for the `init` of each handler. Errors:
/// bad_option (options.hpp has the rules), tracker_exists, ignored, init_failed, the
/// error that `init` returned with `stop`, would_deadlock, other_system (the node belongs
/// to another actor system), name_in_use, endpoint_failed. After an error nothing runs.
[[nodiscard]] expected<tracker> start_tracker(caf::actor_system&, handler_factory, tracker_options,
                                              const cluster_node& = {});
[[nodiscard]] expected<tracker> start_tracker(caf::actor_system&, const tracker_spec&,
                                              const cluster_node& = {});

/// Returns the running tracker of that name in this actor system. Errors: no_such_tracker.
[[nodiscard]] expected<tracker> find_tracker(caf::actor_system&, std::string_view name);

/// Starts one shard of a pool by itself, without restarts, as `Shard.start_link` does
/// in Phoenix. Errors: as start_tracker. Stop it with `stop_msg`.
[[nodiscard]] expected<shard_actor> spawn_shard(caf::actor_system&, const tracker_spec&,
                                                std::size_t number, const cluster_node& = {});

/// "lobby_shard0"
std::string name_for_number(std::string_view tracker, std::size_t number);
/// The name of the shard that owns the topic: `phash2(topic, pool_size)`.
std::string name_for_topic(std::string_view tracker, std::string_view topic, std::size_t pool_size);

} // namespace rollcall
