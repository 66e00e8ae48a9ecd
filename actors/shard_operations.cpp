// Operations: track, update, untrack, of actors and of leases; the ends of both; queries.
#include "actors/clock.hpp"
#include "actors/handler_host.hpp"
#include "actors/shard.hpp"
#include "base/option_table.hpp"
#include "base/presence_rules.hpp"
#include "crdt/slice.hpp"

#include <algorithm>
#include <cassert>
#include <span>
#include <utility>

namespace rollcall::actors {

// -- checks before the machine ------------------------------------------------------

errc shard::refused_name(std::string_view topic, std::string_view key) const noexcept {
  return check_names(pool_->options().limits, topic, key);
}

errc shard::refused_meta(const meta& x) const noexcept {
  return check_meta(pool_->options().limits, x);
}

caf::error shard::refuse_track(errc code, std::string text) {
  ++own_counts_.tracks_refused[code];
  return make_error(code, std::move(text));
}

/// An operation that the machine refuses changes nothing. But the step may have other
/// actions, such as a flush that was due; these are carried out.
caf::error shard::refused_by(cluster::actions todo, const crdt::birth& what) {
  const auto code = todo.code;
  const auto limit =
      code == errc::limit_reached ? machine_->state().limit_for(what) : std::string_view{};
  carry_out(std::move(todo));
  return limit.empty() ? make_error(code) : reached(limit);
}

caf::error shard::reached(std::string_view limit) const {
  return make_error(errc::limit_reached, "shard " + std::to_string(number_) + " of "
                                             + std::to_string(pool_->size()) + " is full, and "
                                             + describe_limit(pool_->options(), limit));
}

shard::target shard::own(const caf::actor_addr& who, std::string_view topic,
                         std::string_view key) const {
  if (const auto e = closed(); e != errc::none) return {e};
  if (const auto e = refused_name(topic, key); e != errc::none) return {e};
  if (const auto e = check_local(pool_->system(), who); e != errc::none) return {e};
  return {errc::none, {topic, key, who.id()}};
}

shard::target shard::own(const pid& who, std::string_view topic, std::string_view key) const {
  if (const auto e = closed(); e != errc::none) return {e};
  const auto& self = machine_->self();
  if (who.replica != self)
    return {who.replica.name == self.name ? errc::not_owner : errc::not_local};
  return {refused_name(topic, key), {topic, key, who.actor}};
}

shard::target shard::own(const lease& which) const {
  if (const auto e = closed(); e != errc::none) return {e};
  const auto& table = machine_->state().table();
  const auto first = which.shard == number_ && memory_->leases.holds(which.number, which.token)
                         ? table.first_of_actor(which.number)
                         : 0;
  if (first == 0) return {errc::no_such_lease};
  const auto x = table.view(first);
  return {errc::none, {x.topic(), x.key(), which.number}};
}

// -- track --------------------------------------------------------------------------

// Tracks that wait in the mailbox together are published together.
//
// Publishing costs as much as inserting, since tree nodes that readers can see must be
// copied before the next change. So a track is carried out, but published, reported and answered
// together with those behind it: when `most_held` are held, or when a message that the first one
// sent to ourselves has passed the mailbox, and always before anything else is done. For the
// handler, each track is a diff of its own; subscribers get one diff of all. The order of one
// operation is kept: published, handle_diff, subscribers, reply.
//
// A shard that dies has published and answered none of the held tracks.

namespace {

constexpr std::size_t most_held = 32;

} // namespace

expected<track_reply> shard::handle(const track_msg& x) {
  const auto to = own(x.who, x.topic, x.key);
  if (to.refused != errc::none) return refuse_track(to.refused);
  if (const auto e = refused_meta(x.meta); e != errc::none) return refuse_track(e);
  const auto joined = track({x.topic, x.key, x.who.id(), x.meta.bytes()}, x.meta);
  if (!joined) return joined.error();
  watch_tracked(x.who);
  return track_reply{*joined};
}

expected<ref> shard::track(const cluster::op_track& what, const meta& data) {
  auto todo = machine_->step_unpublished(what, steady_now());
  if (todo.code != errc::none) {
    ++own_counts_.tracks_refused[todo.code];
    release_tracks();
    machine_->publish();
    return refused_by(std::move(todo), what);
  }
  const auto joined = todo.ref.value();
  held_.push_back({std::move(todo), data});
  return joined;
}

/// For a message: answered together with the tracks that wait behind it.
caf::result<track_reply> shard::track_with_others(const track_msg& x) {
  const message_scope now{*this, message_scope::begin::holds};
  something_came_ = true;
  const auto tracked = handle(x);
  if (!tracked) return tracked.error();
  auto promise = compat::make_promise<track_reply>(this);
  held_.back().answer = *tracked;
  held_.back().promise = promise;
  if (held_.size() == 1) compat::send(this, self(), timer_msg{timer::held, 0});
  if (held_.size() >= most_held) release_tracks();
  return promise;
}

expected<track_many_reply> shard::handle(const track_many_msg& x) {
  track_many_reply result;
  while (result.code == errc::none && result.count < x.keys.size()) {
    // Who has heard of the first ones need not wait for all.
    if (result.count != 0) cluster::own_threads::may_block();
    // As many as may be published and reported together, up to the first with a wrong name.
    auto keys = std::span{x.keys}.subspan(result.count);
    keys = keys.first(std::min(keys.size(), pool_->options().limits.batch));
    result.code = own(x.who, x.topic, keys.front()).refused;
    if (result.code == errc::none) result.code = refused_meta(x.meta);
    if (result.code != errc::none) break;
    const auto wrong = std::find_if(keys.begin() + 1, keys.end(), [&](const std::string& key) {
      return refused_name(x.topic, key) != errc::none;
    });
    auto todo = machine_->step_unpublished(
        cluster::op_track_many{x.topic, {keys.begin(), wrong}, x.who.id(), x.meta.bytes()},
        steady_now());
    result.count += todo.tracked;
    result.code = todo.code;
    if (result.code == errc::limit_reached)
      result.limit = text_of(reached(machine_->state().limit_for(
          {0, x.topic, x.keys[result.count], x.who.id(), x.meta.bytes()})));
    if (todo.tracked > 0) watch_tracked(x.who);
    held_.push_back({std::move(todo), x.meta});
    release_tracks();
  }
  if (result.code != errc::none) ++own_counts_.tracks_refused[result.code];
  return result;
}

void shard::release_tracks() {
  if (held_.empty()) return;
  assert(machine_ && released_.empty());
  released_.swap(held_); // tracks of handlers arrive as messages, and are held again
  machine_->publish();
  counting_ = wants_first_and_last();
  if (counting_)
    for (const auto& x : released_) expect(x.todo);
  releasing_ = released_.size() > 1 || released_.front().todo.tracked > 1;
  for (auto& x : released_) carry_out(std::move(x.todo), &x.data);
  releasing_ = false;
  feed_together();
  if (std::exchange(counting_, false)) counts_.clear();
  for (auto& x : released_)
    if (x.promise) x.promise->deliver(x.answer);
  released_.clear();
}

void shard::fail_tracks(errc why) {
  for (auto& x : held_)
    if (x.promise) x.promise->deliver(make_error(why));
  held_.clear();
}

// -- update -------------------------------------------------------------------------

expected<update_reply> shard::handle(const update_msg& x) {
  return update(own(x.who, x.topic, x.key), x.meta);
}
expected<update_reply> shard::handle(const update_pid_msg& x) {
  return update(own(x.who, x.topic, x.key), x.meta);
}
expected<update_reply> shard::handle(const update_lease_msg& x) {
  return update(own(x.lease), x.meta);
}

expected<update_reply> shard::update(const target& to, const meta& data) {
  if (to.refused != errc::none) return make_error(to.refused);
  if (const auto e = refused_meta(data); e != errc::none) return make_error(e);
  const auto& [topic, key, actor] = to.what;
  const cluster::op_update what{topic, key, actor, data.bytes()};
  auto todo = step(what);
  if (todo.code != errc::none) return refused_by(std::move(todo), what);
  const update_reply result{todo.ref.value(), todo.prev_ref.value()};
  carry_out(std::move(todo), &data);
  return result;
}

expected<update_reply> shard::handle(const update_with_msg& x) {
  const auto to = own(x.who, x.topic, x.key);
  if (to.refused != errc::none) return make_error(to.refused);
  const auto& state = machine_->state();
  const auto& table = state.table();
  const auto found = table.find(state.find(state.self())->no, to.what);
  if (found == 0 || !table.visible(found)) return make_error(errc::nopresence);
  meta fresh;
  const auto thrown = handler_.run([&] {
    if (!x.next) throw std::bad_function_call{};
    fresh = x.next(table.view(found).meta());
  });
  if (thrown) return make_error(errc::updater_failed, *thrown);
  return update(to, fresh);
}

// -- untrack ------------------------------------------------------------------------

expected<void> shard::handle(const untrack_msg& x) { return untrack(own(x.who, x.topic, x.key)); }
expected<void> shard::handle(const untrack_pid_msg& x) {
  return untrack(own(x.who, x.topic, x.key));
}
expected<void> shard::handle(const untrack_lease_msg& x) {
  const auto to = own(x.lease);
  if (to.refused == errc::no_such_lease) return {};
  return untrack(to);
}

expected<void> shard::untrack(const target& to) {
  if (to.refused != errc::none) return make_error(to.refused);
  const auto& [topic, key, actor] = to.what;
  auto todo = step(cluster::op_untrack{topic, key, actor});
  if (todo.code != errc::none && todo.code != errc::nopresence) return refused_by(std::move(todo));
  unwatch_tracked(actor);
  carry_out(std::move(todo));
  return {};
}

void shard::handle(const untrack_actor_msg& x, const reply_to<void>& answer) {
  if (const auto e = closed(); e != errc::none) return answer(make_error(e));
  if (const auto e = check_local(pool_->system(), x.who); e != errc::none)
    return answer(make_error(e));
  // Registered before the step, so that the step can answer it.
  untracking_.emplace_back(x.who.id(), answer);
  step_and_carry_out(cluster::op_untrack_all{x.who.id()});
}

expected<void> shard::handle(const damage& x) {
  if (const auto e = closed(); e != errc::none) return make_error(e);
  auto todo = step(cluster::flip_a_bit{x.topic, x.key});
  if (todo.code != errc::none) return refused_by(std::move(todo));
  carry_out(std::move(todo));
  return {};
}

// -- drain --------------------------------------------------------------------------

void shard::handle(const drain_msg& x, const reply_to<void>& answer) {
  if (const auto e = closed(); e != errc::none) return answer(make_error(e));
  const auto most = static_cast<std::uint64_t>(pool_->options().permdown_period.count());
  if (x.lease_ms == 0 || x.lease_ms > most)
    return answer(make_error(errc::bad_lease, "a lease of " + std::to_string(x.lease_ms)
                                                  + " ms is not allowed: use 1 to "
                                                  + std::to_string(most)
                                                  + " ms, which is permdown_period"));
  const millis lease{static_cast<millis::rep>(x.lease_ms)};
  const auto until = steady_now() + lease;
  auto& drain = memory_->drain_until;
  drain = drain ? std::min(*drain, until) : until;
  pool_->set_draining();
  drains_.push_back(answer);
  step_and_carry_out(cluster::op_drain{lease});
}

// -- leases -------------------------------------------------------------------------

// Presences without an actor. The actor of such a presence is a number that no actor has. When the
// lease ends, the presence leaves like those of an actor that ended.

namespace {

/// Returns nothing for a time that no lease may have.
std::optional<millis> ttl_of(std::uint64_t ms) noexcept {
  const auto least = static_cast<std::uint64_t>(min_lease_ttl.count());
  const auto most = static_cast<std::uint64_t>(max_lease_ttl.count());
  if (ms < least || ms > most) return std::nullopt;
  return millis{static_cast<millis::rep>(ms)};
}

} // namespace

expected<lease_reply> shard::handle(const track_lease_msg& x) {
  auto result = hold(x);
  release_tracks();
  return result;
}

expected<lease_reply> shard::hold(const track_lease_msg& x) {
  if (const auto e = closed(); e != errc::none) return refuse_track(e);
  if (const auto e = refused_name(x.topic, x.key); e != errc::none) return refuse_track(e);
  if (const auto e = refused_meta(x.meta); e != errc::none) return refuse_track(e);
  const auto ttl = ttl_of(x.ttl_ms);
  if (!ttl) return refuse_track(errc::bad_lease);
  auto& leases = memory_->leases;
  if (leases.size() >= pool_->options().limits.max_leases) {
    ++own_counts_.tracks_refused[errc::limit_reached];
    return reached("max_leases");
  }
  lease_reply result;
  result.lease.shard = number_;
  result.lease.token = random_bits();
  result.lease.number = leases.add(result.lease.token, *ttl, steady_now());
  const auto joined = track({x.topic, x.key, result.lease.number, x.meta.bytes()}, x.meta);
  if (!joined) {
    leases.remove(result.lease.number);
    return joined.error();
  }
  result.ref = *joined;
  arm_lease_timer();
  return result;
}

expected<lease_changes_reply> shard::handle(const lease_changes& x) {
  if (const auto e = closed(); e != errc::none) return make_error(e);
  std::vector<std::uint64_t> gone;
  for (const auto& one : x.end)
    if (own(one).refused == errc::none) gone.push_back(one.number);
  if (!gone.empty()) step_and_carry_out(cluster::op_actors_gone{gone});
  lease_changes_reply result;
  for (const auto& one : x.update) result.updated.push_back(handle(one));
  for (const auto& one : x.track) result.tracked.push_back(hold(one));
  return result;
}

expected<renew_reply> shard::handle(const renew_msg& x) {
  if (const auto e = closed(); e != errc::none) return make_error(e);
  const auto ttl = ttl_of(x.ttl_ms);
  if (!ttl && x.ttl_ms != 0) return make_error(errc::bad_lease);
  const auto time = steady_now();
  renew_reply result;
  for (const auto& one : x.leases)
    if (one.shard == number_ && memory_->leases.renew(one.number, one.token, ttl, time))
      ++result.renewed;
    else
      result.missing.push_back(one);
  arm_lease_timer();
  return result;
}

expected<presences_reply> shard::handle(const find_lease_msg& x) {
  const auto to = own(x.lease);
  if (to.refused != errc::none) return make_error(to.refused);
  const auto& table = machine_->state().table();
  presences_reply result;
  result.presences.push_back(table.view(table.first_of_actor(x.lease.number)).to_presence());
  return result;
}

// -- ends of leases --------------------------------------------------------------------

void shard::arm_lease_timer() {
  const auto at = memory_->leases.wake_at();
  if (!at || (leases_at_ && *leases_at_ <= *at)) return; // the earlier timer sets the next one
  leases_at_ = at;
  set_timer(timer::leases, *at - steady_now());
}

void shard::end_leases() {
  leases_at_.reset();
  const auto most = pool_->options().limits.batch;
  const auto gone = memory_->leases.take_due(steady_now(), most);
  if (!gone.empty()) step_and_carry_out(cluster::op_actors_gone{gone});
  arm_lease_timer(); // due at once if more leases have ended
}

void shard::forget_lease(std::uint64_t actor) {
  if (machine_->state().table().count_of_actor(actor) == 0) memory_->leases.remove(actor);
}

bool shard::restore_lease(const presence_view& x) {
  if (!is_lease(x.actor())) return false;
  if (memory_->leases.contains(x.actor())) restore(x);
  return true;
}

// -- ends of actors -----------------------------------------------------------------

// Monitors of tracked actors and subscribers: one for each actor. Ids of local actors are
// never reused within an actor system.

namespace {

constexpr std::size_t most_together = 256;

} // namespace

shard::watch& shard::watched(const caf::actor_addr& who) {
  const auto [at, fresh] = watches_.try_emplace(who.id());
  if (!fresh) {
    idle_watches_ -= at->second.idle();
    return at->second;
  }
  // If the handle has expired, no down message will come, so the shard sends one to itself. In both
  // cases the end arrives as a message, after the reply to the present operation.
  if (auto strong = caf::actor_cast<caf::strong_actor_ptr>(who))
    at->second.token = compat::monitor(this, caf::actor_cast<caf::actor>(strong), on_down_);
  else
    compat::send(this, self(), call_msg{[this, who] { ended(who); }});
  return at->second;
}

void shard::watch_tracked(const caf::actor_addr& who) {
  auto& x = watched(who);
  if (std::exchange(x.tracked, true)) return;
  memory_->tracked.emplace(who.id(), who);
}

void shard::watch_subscriber(const caf::actor_addr& who) { ++watched(who).subscriptions; }

void shard::unwatch_if_unused(std::uint64_t actor) {
  const auto found = watches_.find(actor);
  if (found == watches_.end() || found->second.tracked || found->second.subscriptions != 0) return;
#if ROLLCALL_CAF_0
  found->second.token.dispose();
  watches_.erase(found);
#else
  // A disposed monitor of CAF 1.x stays in memory until the actor ends, so it is kept for reuse.
  ++idle_watches_;
#endif
}

void shard::unwatch_tracked(std::uint64_t actor) {
  if (is_lease(actor)) return forget_lease(actor);
  const auto found = watches_.find(actor);
  if (found == watches_.end() || !found->second.tracked) return;
  if (machine_->state().table().count_of_actor(actor) != 0) return;
  found->second.tracked = false;
  memory_->tracked.erase(actor);
  unwatch_if_unused(actor);
}

void shard::unwatch_subscriber(const caf::actor_addr& who) {
  const auto found = watches_.find(who.id());
  if (found == watches_.end() || found->second.subscriptions == 0) return;
  --found->second.subscriptions;
  unwatch_if_unused(who.id());
}

void shard::ended(const caf::actor_addr& who) {
  const auto found = watches_.find(who.id());
  if (found == watches_.end()) return; // unwatched before the message arrived
  const bool tracked = found->second.tracked;
  idle_watches_ -= found->second.idle();
  watches_.erase(found);
  for (auto id : memory_->subscriptions.ids_of(who)) {
    copies_.abandon(id);
    memory_->subscriptions.remove(id);
  }
  if (!tracked) return;
  memory_->tracked.erase(who.id());
  // Actors that end together are untracked in one step, before anything else is done.
  ended_.push_back(who.id());
  if (!compat::more_waits(this) || ended_.size() >= most_together)
    untrack_ended();
  else if (ended_.size() == 1)
    compat::send(this, self(), timer_msg{timer::ended, 0});
}

void shard::untrack_ended() {
  if (ended_.empty()) return;
  const auto gone = std::exchange(ended_, {});
  step_and_carry_out(cluster::op_actors_gone{gone});
}

// -- queries ------------------------------------------------------------------------

void shard::handle(const list_msg& x, const reply_to<presences_reply>& answer) {
  copy(table()->list(x.topic), answer);
}
void shard::handle(const get_by_key_msg& x, const reply_to<presences_reply>& answer) {
  copy(table()->get_by_key(x.topic, x.key), answer);
}
void shard::handle(const dirty_list_msg& x, const reply_to<presences_reply>& answer) {
  copy(table()->dirty_list(x.topic), answer);
}

void shard::copy(presence_list x, const reply_to<presences_reply>& answer) {
  if (x.size() <= pool_->options().limits.batch) return answer(presences_reply{x.to_vector()});
  copies_.add({std::move(x)}, 0, [answer](expected<std::vector<presence>> made) {
    if (made)
      answer(presences_reply{std::move(*made)});
    else
      answer(std::move(made.error()));
  });
  go_on_copying();
}

void shard::go_on_copying() {
  if (!copies_.empty() && !std::exchange(copying_, true))
    compat::send(this, self(), timer_msg{timer::copies, 0});
}

expected<count_reply> shard::handle(const count_msg& x) {
  const auto here = table();
  return count_reply{here->count(x.topic), here->count_keys(x.topic)};
}

expected<topics_reply> shard::handle(const topics_msg&) {
  topics_reply result;
  for (auto& [topic, count] : table()->topics()) result.topics.emplace_back(topic, count);
  return result;
}

expected<replicas_reply> shard::handle(const replicas_msg&) { return replicas_reply{replicas()}; }

expected<replica_infos> shard::handle(const replica_infos_msg&) {
  return machine_ ? machine_->replicas() : replica_infos{};
}

expected<stats_reply> shard::handle(const stats_msg&) { return stats_reply{stats()}; }

std::vector<replica_state> shard::replicas() const {
  std::vector<replica_state> result;
  if (!machine_) return result;
  for (auto& x : machine_->replicas())
    result.push_back({x.id, number_, x.status == cluster::replica_status::up, x.clock});
  return result;
}

tracker_stats shard::stats() const {
  auto result = memory_->before;
  result.handler_failures += handler_failures_;
  result.resyncs += resyncs_;
  result.subscriptions = memory_->subscriptions.size();
  result.monitored = watches_.size() - idle_watches_;
  result += own_counts_;
  if (!machine_) return result;
  auto now = machine_->stats();
  now.presences = machine_->state().table().size();
  now.fullest_shard = machine_->state().find(machine_->self())->living.size();
  now.memory_bytes = machine_->state().table().memory_bytes();
  return result += now;
}

} // namespace rollcall::actors
