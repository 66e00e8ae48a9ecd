// A tracker value: sends operations to the shards as the messages of
// messages.hpp and waits for the replies, and reads the tables without a message.
#include "actors/state/own_shard.hpp"
#include "rollcall/tracker.hpp"

#include "actors/messages/access.hpp"
#include "actors/callbacks/callbacks.hpp"
#include "actors/messages/clock.hpp"
#include "actors/callbacks/notices.hpp"
#include "actors/state/ignored_replies.hpp"
#include "actors/state/node_state.hpp"
#include "actors/shard/handler_host.hpp"
#include "actors/shard/readiness_watch.hpp"
#include "actors/shard/request_counts.hpp"
#include "actors/tracker/router.hpp"
#include "base/presence_rules.hpp"
#include "cluster/runtime/caf_system.hpp"
#include "cluster/runtime/simulator.hpp"
#include "rollcall/scoped.hpp"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <iterator>
#include <tuple>
#include <utility>

namespace rollcall {

using namespace actors;

// -- what it is ---------------------------------------------------------------------

tracker::tracker(std::shared_ptr<tracker_state> x) : home_(std::move(x)) {}

const std::string& tracker::name() const noexcept {
  static const std::string none;
  return home_ ? home_->name() : none;
}

const std::string& tracker::node_name() const noexcept {
  static const std::string none;
  return home_ ? home_->node_name() : none;
}

std::size_t tracker::pool_size() const noexcept { return home_ ? home_->size() : 0; }

const tracker_options& tracker::options() const noexcept {
  static const tracker_options none;
  return home_ ? home_->options() : none;
}

caf::timestamp tracker::now() const noexcept {
  const auto* const simulation = home_ ? cluster::simulator::of(home_->system()) : nullptr;
  return caf::timestamp{std::chrono::microseconds{
      simulation != nullptr ? simulation->wall_now_us(home_->system()) : wall_now_us()}};
}

bool tracker::running() const noexcept { return home_ && home_->ended() == errc::none; }

bool tracker::draining() const noexcept { return home_ && home_->draining(); }

tracker tracker::with_timeout(millis x) const {
  auto copy = *this;
  copy.timeout_ = x;
  return copy;
}

std::size_t tracker::shard_of(std::string_view topic) const noexcept {
  return home_ ? home_->shard_of(topic) : 0;
}

shard_actor tracker::shard(std::size_t number) const {
  if (!home_ || number >= home_->size()) return {};
  return home_->shards().handle(number).value_or(inner_shard{});
}

shard_actor tracker::as_actor() const { return home_ ? home_->supervisor() : shard_actor{}; }

shard_actor tracker::route(std::size_t number) const {
  if (home_ && home_->only_shard()) return shard(*home_->only_shard());
  // A request must not overtake those that wait at the tracker's actor, nor a stop.
  const bool others_wait = !running() || !home_->start()->is_open() || home_->held_by_fixture != 0
                           || (number < pool_size() && home_->shards().holds_requests(number));
  const auto direct = others_wait ? shard_actor{} : shard(number);
  return direct ? direct : as_actor();
}

reader_actor tracker::reader() const { return home_ ? home_->reader() : reader_actor{}; }

// -- operations ---------------------------------------------------------------------

namespace {

/// Returns why no call is possible now; else none.
errc refuses_to_ask(const tracker_state* x) noexcept {
  if (x == nullptr) return errc::no_such_tracker;
  if (const auto e = x->ended(); e != errc::none) return e;
  return handler_scope::inside(&x->system()) ? errc::would_deadlock : errc::none;
}

/// In a deterministic fixture a call has its result at once, or waits for the test itself.
std::chrono::steady_clock::time_point deadline_of(const tracker_state& where, millis timeout) {
  return deadline_after(where.deterministic() ? millis{0} : timeout);
}

caf::error blocked_by_fixture() {
  return make_error(errc::would_deadlock,
                    "in a deterministic fixture, a spawned tracker answers only when the test "
                    "dispatches its messages");
}

template <class T>
expected<T> wait_for(const tracker_state& where, call_result<T>& x, millis timeout) {
  auto result = where.explain(x.wait_until(deadline_of(where, timeout)));
  if (where.deterministic() && !result && code_of(result.error()) == errc::timed_out)
    return blocked_by_fixture();
  return result;
}

/// Calls `route` once the shards have started.
template <class Reply>
void route_after_start(tracker_state& where, const std::shared_ptr<call_result<Reply>>& result,
                       std::function<void(const tracker_request&, const reply_to<Reply>&)> route) {
  auto send = [request = tracker_request{where.shared_from_this()}, result,
               route = std::move(route)](const caf::error& failure) {
    if (failure) return result->fail(failure);
    if (!result->begins()) return;
    result->ends();
    route(request, shared_reply{to_result<Reply>{result, errc::shutting_down}});
  };
  if (where.start()->is_open()) return send({});
  where.start()->hold(std::move(send));
}

std::size_t named_shard(const tracker_state& where, std::string_view topic) { return where.shard_of(topic); }
std::size_t named_shard(const tracker_state&, const lease& x) { return x.shard; }

/// Moves the message to the shards that it concerns.
template <class Reply, class Message>
void route_call(tracker_state& where, Message& x, const std::shared_ptr<call_result<Reply>>& result) {
  if constexpr (detail::names_one_shard<Message>) {
    const auto number = named_shard(where, detail::shard_key(x));
    send_after_start(where, number, make_shard_call(origin_of_call(where), std::move(x), result));
  } else {
    cluster::held_actor held; // It outlives the handle in the message.
    if constexpr (std::is_same_v<Message, subscribe_msg>) held = x.who;
    route_after_start<Reply>(where, result,
                             [call = std::pair{std::move(held), std::move(x)}](
                                 const tracker_request& by, const reply_to<Reply>& reply) {
                               by.route<Reply>(call.second, reply);
                             });
  }
}

/// Returns true if the operation will need this thread's shard, although it begins in another actor.
template <class Message>
bool will_need_own_shard(const tracker_state* where, const Message& x) {
  if constexpr (detail::one_of<Message, sync_msg, resolve_msg>) {
    const auto own = where != nullptr ? actors::own_shard(*where) : std::nullopt;
    if constexpr (std::is_same_v<Message, resolve_msg>)
      return own && std::ranges::any_of(x.who, [&](const pid& who) {
               return where->shards().shard_of_life(who.replica) == own;
             });
    return own.has_value();
  }
  return false;
}

/// Calls `send(pool, result)`, and waits for the result.
template <class Reply, class Send>
expected<Reply> ask_by(const tracker& t, Send send, bool needs_own_shard = false) {
  auto* const where = access::state_of(t);
  if (const auto e = refuses_to_ask(where); e != errc::none) return make_error(e);
  const auto result = std::make_shared<call_result<Reply>>();
  needs_own_shard |= actors::calls_own_shard([&] { send(*where, result); });
  if (needs_own_shard && !result->has_result()) return actors::runs_later();
  return wait_for(*where, *result, t.timeout());
}

/// For operations whose message does not name their shard.
template <class Reply, class Message>
expected<Reply> ask_shard(const tracker& t, std::size_t number, Message x) {
  return ask_by<Reply>(t, [&](tracker_state& to, const auto& result) {
    send_after_start(to, number, make_shard_call(origin_of_call(to), std::move(x), result));
  });
}

/// Counts a call that no thread waits for, and returns the result that calls `done`. It does not
/// depend on the type of the message, so messages with the same reply share its code.
template <class Reply>
expected<std::shared_ptr<call_result<Reply>>> begin_async(tracker_state* where, reply_to<Reply>&& done,
                                                          bool may_block) {
  if (where == nullptr) return make_error(errc::no_such_tracker);
  if (const auto e = where->ended(); e != errc::none) return make_error(e);
  auto complete = where->calls().begin(may_block && !where->deterministic());
  if (!complete) return std::move(complete.error());
  return std::make_shared<call_result<Reply>>(
      [weak = where->weak_from_this(), complete = std::move(*complete),
       done = std::move(done)](expected<Reply> y) mutable {
        if (const auto strong = weak.lock()) y = strong->explain(std::move(y));
        complete([done = std::exchange(done, nullptr), y = std::move(y)]() mutable {
          if (done) done(std::move(y));
        });
      });
}

/// A wait for a future cannot run a virtual cluster, so the future must be ready when it is returned.
caf::error finish_future(cluster::simulator& simulation, const tracker_state& where, call_progress& call) {
  if (handler_scope::inside(&where.system()))
    return make_error(errc::would_deadlock, "in a virtual cluster, a handler gets no result "
                                            "through a future: pass a callback to async");
  if (!simulation.is_running(where.system()))
    return make_error(errc::would_deadlock, "in a virtual cluster, a future needs a node that "
                                            "runs: pass a callback to async");
  if (simulation.wait_until([&] { return call.has_result(); }, deadline_after(millis::max())))
    return {};
  return make_error(errc::timed_out);
}

/// Fails the call if a handler has started it and then waits for its future.
template <class Reply>
void watch_handler(tracker_state& where, const std::shared_ptr<call_result<Reply>>& result) {
  if (auto* const simulation = cluster::simulator::current()) {
    if (const auto why = finish_future(*simulation, where, *result)) result->fail(why);
    return;
  }
  if (!handler_scope::inside(&where.system()) || where.deterministic()) return;
  where.calls().watch_handler(handler_scope::token(), [open = std::weak_ptr{result}](caf::error why) {
    if (const auto waiting = open.lock()) waiting->set(std::move(why));
  });
}

} // namespace

template <class Reply, class Message>
expected<Reply> tracker::ask(Message x) const {
  return ask_by<Reply>(*this, [&x](tracker_state& to, const auto& result) { route_call(to, x, result); },
                       will_need_own_shard(home_.get(), x));
}

template <class Reply, class Message>
expected<void> tracker::submit(Message x, std::function<void(expected<Reply>)> done,
                               bool may_block) const {
  if constexpr (actors::row_of<Message>.is_user_change)
    if (!done && home_)
      done = [weak = home_->weak_from_this()](const expected<Reply>& reply) {
        if (const auto home = weak.lock())
          actors::log_ignored_reply(*home, actors::rejection_in(reply),
                                    "async got an empty callback: pass one that checks the result");
      };
  auto result = begin_async<Reply>(home_.get(), std::move(done), may_block);
  if (!result) return std::move(result.error());
  route_call(*home_, x, *result);
  if (may_block) return {};
  watch_handler(*home_, *result);
  cluster::actor_loan::give_back(); // The caller may wait for the future.
  return {};
}

// tracker.hpp calls `ask` and `submit` for messages of a shard: they are made here for each of them.
namespace {

template <class... Reply, class... Message>
constexpr auto all_questions(const compat::interface<caf::result<Reply>(Message)...>&) {
  return std::tuple{access::ask<Reply, Message>()..., access::submit<Reply, Message>()...};
}
[[gnu::used]] constexpr auto questions = all_questions(compat::interface_of<tracker_actor>{});

} // namespace

expected<std::size_t> tracker::do_track_many(const caf::actor_addr& who, std::string_view topic,
                                             std::vector<std::string> keys,
                                             const meta& data) const {
  // In pieces, so that the shard handles other messages in between.
  const auto piece = home_ ? static_cast<std::ptrdiff_t>(home_->options().limits.batch) : 1;
  std::size_t done = 0;
  for (auto from = keys.begin();;) {
    const auto to = keys.end() - from > piece ? from + piece : keys.end();
    std::vector<std::string> some(std::make_move_iterator(from), std::make_move_iterator(to));
    auto x = track_next_piece(*this, {{who, std::string{topic}, std::move(some), data}, done});
    if (!x && code_of(x.error()) == errc::would_deadlock && to != keys.end()) {
      from = to; // If this piece runs later, so must the others.
      continue;
    }
    if (!x) return std::move(x.error());
    done += static_cast<std::size_t>(x->count);
    if (to == keys.end()) return done;
    from = to;
  }
}

namespace {

/// Gives the request the handle's timeout, and waits for `extra` longer than that.
template <class Message>
expected<reply_of<Message>> ask_actors(const tracker& from, Message request, millis extra,
                                       const std::string& name) {
  static std::atomic_flag of_real_process;
  auto* const simulation = cluster::simulator::current();
  auto& has_warned = simulation != nullptr ? simulation->has_warned_of_blocking() : of_real_process;
  if (refuses_to_ask(access::state_of(from)) == errc::none && compat::is_scheduled_actor()
      && !has_warned.test_and_set())
    notify({notice_level::warning, "warning", errc::would_deadlock, from.node_name(), from.name(),
            "an actor has called the blocking " + name
                + ", and holds a worker of CAF's scheduler that the asked actor may need: send an "
                + name + "_msg with send_request instead"});
  const auto timeout = std::clamp(from.timeout(), millis{0}, millis::max() - extra);
  request.timeout_ms = static_cast<std::uint64_t>(timeout.count());
  auto reply = ask_by<reply_of<Message>>(
      from.with_timeout(timeout + extra),
      [&request](tracker_state& to, const auto& result) { route_call(to, request, result); });
  if (reply || code_of(reply.error()) != errc::timed_out) return reply;
  return make_error(errc::outcome_unknown, "no reply has arrived in time");
}

/// At the timeout, the shard still has something to say: the replies so far, or that nobody was
/// asked. A shard that takes longer than this counts as overloaded.
constexpr millis wait_for_shard = 2 * load_shedder::max_wait;

} // namespace

expected<ask_reply> tracker::do_ask(ask_msg request) const {
  return ask_actors(*this, std::move(request), millis{0}, "ask");
}

expected<ask_reply> tracker::do_ask_any(ask_any_msg request) const {
  return ask_actors(*this, std::move(request), wait_for_shard, "ask_any");
}

expected<ask_all_reply> tracker::do_ask_all(ask_all_msg request) const {
  return ask_actors(*this, std::move(request), wait_for_shard, "ask_all");
}

// -- leases -------------------------------------------------------------------------

namespace {

/// Returns the time for a message, in which 0 stands for none: 0 and negative ones become 1, which
/// is refused, too.
std::uint64_t ms_of(millis x) { return static_cast<std::uint64_t>(std::max(x, millis{1}).count()); }

} // namespace

expected<lease_reply> tracker::track_lease(std::string_view topic, std::string_view key,
                                           const meta& data, millis ttl) const {
  return ask<lease_reply>(track_lease_msg{std::string{topic}, std::string{key}, data, ms_of(ttl)});
}

expected<renew_reply> tracker::renew(const std::vector<lease>& which,
                                     std::optional<millis> ttl) const {
  return ask<renew_reply>(renew_msg{which, ttl ? ms_of(*ttl) : 0});
}

expected<void> tracker::renew(const lease& which, std::optional<millis> ttl) const {
  const auto x =
      ask_shard<renew_reply>(*this, home_ ? home_->shard_of(which) : 0,
                             renew_msg{{which}, ttl ? ms_of(*ttl) : 0});
  if (!x) return x.error();
  if (x->renewed == 0) return make_error(errc::no_such_lease);
  return {};
}

expected<update_reply> tracker::update(const lease& which, const meta& data) const {
  return ask<update_reply>(update_lease_msg{which, data});
}

expected<void> tracker::untrack(const lease& which) const {
  return ask<void>(untrack_lease_msg{which});
}

expected<presence> tracker::find(const lease& which) const {
  auto x = ask<presences_reply>(find_lease_msg{which});
  if (!x) return std::move(x.error());
  return std::move(x->presences.front());
}

// -- reads --------------------------------------------------------------------------

namespace {

template <class T, class F>
T read_table(const tracker_state* where, std::size_t shard, F f) {
  if (where == nullptr) return {};
  return where->shards().read(shard,
                     [&](const published_shard* x) { return x && x->table ? f(*x->table) : T{}; });
}

[[gnu::cold]] void check_first_read(tracker_state& home) {
  if (home.readiness().has_checked_read.exchange(true) || home.ended() != errc::none
      || known_stage(home) != held_calls::stage::starting)
    return;
  notify({notice_level::warning, "not_ready", errc::none, home.node_name(), home.name(),
          "a list or a count may lack the presences of other nodes, because this node has just "
          "started: call wait_until_ready first, or send the query as a message"});
}

} // namespace

const tracker_state* tracker::begin_read() const {
  if (home_ && !expects_early_reads_
      && !home_->readiness().has_checked_read.load(std::memory_order_relaxed))
    check_first_read(*home_);
  return home_.get();
}

presence_list tracker::list(std::string_view topic) const {
  return read_table<presence_list>(begin_read(), shard_of(topic),
                                   [&](const auto& x) { return x.list(topic); });
}

presence_list tracker::get_by_key(std::string_view topic, std::string_view key) const {
  return read_table<presence_list>(begin_read(), shard_of(topic),
                                   [&](const auto& x) { return x.get_by_key(topic, key); });
}

std::size_t tracker::count(std::string_view topic) const {
  return read_table<std::size_t>(begin_read(), shard_of(topic),
                                 [&](const auto& x) { return x.count(topic); });
}

std::size_t tracker::count_keys(std::string_view topic) const {
  return read_table<std::size_t>(begin_read(), shard_of(topic),
                                 [&](const auto& x) { return x.count_keys(topic); });
}

presence_list tracker::dirty_list(std::string_view topic) const {
  return read_table<presence_list>(begin_read(), shard_of(topic),
                                   [&](const auto& x) { return x.dirty_list(topic); });
}

std::map<std::string, std::size_t> tracker::topics() const {
  std::map<std::string, std::size_t> result;
  each_topic({}, [&](std::string_view topic, std::size_t n) {
    result.emplace_hint(result.end(), topic, n);
    return true;
  });
  return result;
}

void tracker::each_topic(std::string_view first,
                         const std::function<bool(std::string_view, std::size_t)>& f) const {
  struct names {
    std::shared_ptr<crdt::presence_table> table;
    presence_list all;
    presence_list::iterator at;
  };
  const auto* const home = begin_read();
  std::vector<names> shards;
  for (std::size_t i = 0; i < pool_size(); ++i) {
    names x;
    x.table = home->shards().read(i, [](const published_shard* y) { return y ? y->table : nullptr; });
    if (x.table) x.all = x.table->topic_names();
    x.at = x.all.lower_bound(first);
    if (x.at != x.all.end()) shards.push_back(std::move(x));
  }
  std::vector<names*> next; // a heap: the shard with the first name is on top
  for (auto& x : shards) next.push_back(&x);
  const auto later = [](const names* a, const names* b) { return (*b->at).key() < (*a->at).key(); };
  std::make_heap(next.begin(), next.end(), later);
  while (!next.empty()) {
    std::pop_heap(next.begin(), next.end(), later);
    auto& x = *next.back();
    const auto topic = (*x.at).key();
    if (const auto n = x.table->count(topic); n != 0 && !f(topic, n)) return;
    if (++x.at == x.all.end())
      next.pop_back();
    else
      std::push_heap(next.begin(), next.end(), later);
  }
}

namespace {

template <class F>
std::size_t sum_of_shards(const tracker_state* where, F f) {
  std::size_t sum = 0;
  for (std::size_t i = 0; where != nullptr && i < where->size(); ++i)
    sum += read_table<std::size_t>(where, i, f);
  return sum;
}

} // namespace

std::size_t tracker::count_topics() const {
  return sum_of_shards(begin_read(), [](const auto& x) { return x.count_topics(); });
}

std::size_t tracker::count_presences() const {
  return sum_of_shards(begin_read(), [](const auto& x) { return x.count(); });
}

bool tracker::is_local(const pid& who) const {
  return home_ && who.replica.name == node_name() && home_->shards().incarnations().contains(who.replica.inc);
}

bool tracker::is_reachable(const pid& who) const {
  return running() && takes_messages(who.actor)
         && (is_local(who) || home_->shards().linked().contains(who.replica.inc));
}

// -- state --------------------------------------------------------------------------

expected<std::vector<replica_state>> tracker::replicas() const {
  auto x = ask<replicas_reply>(replicas_msg{});
  if (!x) return std::move(x.error());
  return std::move(x->replicas);
}

expected<tracker_stats> tracker::stats() const {
  auto x = ask<stats_reply>(stats_msg{});
  if (!x) return std::move(x.error());
  return x->stats;
}

expected<std::vector<resolved_actor>> tracker::resolve(std::vector<pid> who) const {
  auto x = ask<resolve_reply>(resolve_msg{std::move(who)});
  if (!x) return std::move(x.error());
  return std::move(x->actors);
}

expected<caf::strong_actor_ptr> tracker::resolve(const pid& who) const {
  auto x = resolve(std::vector<pid>{who});
  if (!x) return std::move(x.error());
  auto& one = x->front();
  if (one.code == errc::limit_reached)
    return make_error(one.code, "the link to that node has reached max_remote_actors, or that node "
                                "has too many open resolve calls: use ask, or raise the limit");
  if (one.code != errc::none) return make_error(one.code);
  return std::move(one.handle);
}

expected<std::vector<story_entry>> tracker::why(std::string_view topic,
                                                std::string_view key) const {
  auto x = ask<why_reply>(why_msg{std::string{topic}, std::string{key}});
  if (!x) return std::move(x.error());
  return std::move(x->story);
}

// -- subscriptions --------------------------------------------------------------------

namespace {

caf::error refuses_callbacks(const tracker_state* x) {
  if (const auto e = refuses_to_ask(x); e != errc::none) return make_error(e);
  if (!x->deterministic()) return {};
  return make_error(errc::bad_option, "callbacks need threads, which a deterministic test fixture "
                                      "does not have: subscribe an actor, or use a handler");
}

} // namespace

expected<std::uint64_t> tracker::do_subscribe(caf::strong_actor_ptr who, selector what) const {
  if (const auto e = refuses_to_ask(home_.get()); e != errc::none) return make_error(e);
  const auto id = next_subscription_key();
  auto x = ask<subscribe_reply>(
      subscribe_msg{std::move(who), what.what, std::move(what.text), id, what.first_and_last});
  if (x) return id;
  (void)async(unsubscribe_msg{id}); // after a timeout, the shards may still take it
  return std::move(x.error());
}

expected<void> tracker::unsubscribe(std::uint64_t id) const {
  return ask<void>(unsubscribe_msg{id});
}

expected<subscription> tracker::subscribe(selector what, subscription_callbacks callbacks) const {
  if (auto why = refuses_callbacks(home_.get())) return why;
  const auto worker = home_->workers().spawn(home_->system(), std::move(callbacks), nullptr);
  if (!worker.queue) return make_error(errc::limit_reached, actors::no_callback_thread);
  auto id = do_subscribe(caf::actor_cast<caf::strong_actor_ptr>(worker.actor), std::move(what));
  if (!id) {
    access::make_subscription(0, worker.queue).cancel();
    return std::move(id.error());
  }
  return access::make_subscription(*id, worker.queue);
}

expected<void> tracker::do_observe(const caf::strong_actor_ptr& who) const {
  if (const auto e = refuses_to_ask(home_.get()); e != errc::none) return make_error(e);
  return home_->observe(who);
}

expected<subscription> tracker::observe(event_callback callback) const {
  if (auto why = refuses_callbacks(home_.get())) return why;
  const auto worker = home_->workers().spawn(home_->system(), {}, std::move(callback));
  if (!worker.queue) return make_error(errc::limit_reached, actors::no_callback_thread);
  if (auto x = do_observe(caf::actor_cast<caf::strong_actor_ptr>(worker.actor)); !x) {
    access::make_subscription(0, worker.queue).cancel();
    return x.error();
  }
  return access::make_subscription(next_subscription_key(), worker.queue);
}

// -- the end ------------------------------------------------------------------------

namespace {

expected<void> end(const std::shared_ptr<tracker_state>& where, stop_order::kind how, millis timeout) {
  if (!where) return make_error(errc::no_such_tracker);
  if (handler_scope::inside(&where->system())) return make_error(errc::would_deadlock);
  const bool is_in_shard = actors::own_shard(*where).has_value();
  const auto until = deadline_after(timeout);
  // As a stop_msg does, it follows the requests that wait for the start.
  where->start()->hold([where, how](const caf::error&) { where->stop({how}); });
  if (is_in_shard) return actors::runs_later();
  if (where->deterministic() && !where->closed().is_open()) return blocked_by_fixture();
  if (!wait_for_gate(where->closed(), until))
    return make_error(errc::timed_out, "the shards are still serving earlier requests, or a "
                                       "handler has not returned yet: call stop again");
  // This thread waits itself, since it may be the one that a callback runs in, or waits for.
  if (!where->workers().queues().close(until) || !where->calls().wait_for_all(until))
    return make_error(errc::timed_out, "a callback has not returned yet: call stop again");
  return {};
}

} // namespace

expected<sync_reply> tracker::sync(millis limit) const {
  limit = std::clamp(limit, millis{0}, max_sync_timeout);
  return with_timeout(std::min(timeout_, millis::max() - limit) + limit)
      .ask<sync_reply>(sync_msg{static_cast<std::uint64_t>(limit.count())});
}

expected<void> tracker::drain(millis lease) const {
  return ask<void>(drain_msg{static_cast<std::uint64_t>(std::max(lease, millis{0}).count())});
}

expected<void> tracker::graceful_permdown() const {
  return end(home_, stop_order::kind::permdown, timeout_);
}

expected<void> tracker::stop() const {
  return end(home_, stop_order::kind::graceful, timeout_);
}

// -- values that stop what they name --------------------------------------------------

namespace {

/// Repeats `stop` until it succeeds: otherwise the actor system would hang without a
/// message.
template <class Stop>
void insist(Stop stop, const std::string& node, const std::string& tracker) {
  for (;;) {
    const auto x = stop();
    if (x || code_of(x.error()) != errc::timed_out) return;
    if (cluster::simulator::current() != nullptr) return; // The node is paused, or has crashed.
    actors::notify({notice_level::warning, "slow_end", errc::timed_out, node, tracker,
                    "the shutdown is taking long, so stop is being retried: " + text_of(x.error()), true});
  }
}

} // namespace

scoped_tracker::~scoped_tracker() {
  if (value_) insist([this] { return value_.stop(); }, value_.node_name(), value_.name());
}

scoped_node::~scoped_node() {
  if (!value_) return;
  for (auto& x : actors::access::state_of(value_)->all_trackers())
    const scoped_tracker stop{actors::access::make_tracker(std::move(x))};
  insist([this] { return value_.stop(); }, value_.name(), {});
}

// -- names --------------------------------------------------------------------------

std::string name_for_number(std::string_view name, std::size_t number) {
  return std::string{name} + "_shard" + std::to_string(number);
}

std::string name_for_topic(std::string_view name, std::string_view topic, std::size_t pool_size) {
  return name_for_number(name, actors::shard_number(topic, pool_size));
}

} // namespace rollcall

namespace rollcall::actors {

expected<replica_infos> replicas_of(const tracker& t, std::size_t shard) {
  return ask_shard<replica_infos>(t, shard, replica_infos_msg{});
}

expected<std::string> missing_drained(const tracker& t, std::size_t shard) {
  return ask_shard<std::string>(t, shard, await_drained_msg{});
}

expected<request_counts> count_requests(const tracker& t, std::size_t shard) {
  return ask_shard<request_counts>(t, shard, count_requests_msg{});
}

expected<std::size_t> count_leaving(const tracker& t, std::size_t shard) {
  return ask_shard<std::size_t>(t, shard, count_leaving_msg{});
}

expected<lease_changes_reply> change_leases(const tracker& t, std::size_t shard, lease_changes x) {
  return ask_shard<lease_changes_reply>(t, shard, std::move(x));
}

expected<dispatch_reply> dispatch_promptly(const tracker& t, prompt_dispatch x) {
  const auto shard = t.shard_of(x.topic);
  return ask_shard<dispatch_reply>(t, shard, std::move(x));
}

expected<track_many_reply> track_next_piece(const tracker& t, track_piece x) {
  const auto shard = t.shard_of(x.topic);
  return ask_shard<track_many_reply>(t, shard, std::move(x));
}

expected<void> flip_a_bit(const tracker& t, std::string_view topic, std::string_view key) {
  return ask_shard<void>(t, t.shard_of(topic), damage{std::string{topic}, std::string{key}});
}

} // namespace rollcall::actors
