// What a shard is as an actor: its messages, start and end, steps of the machine, timers, and the
// endpoint of its node.
#include "actors/shard.hpp"

#include "actors/clock.hpp"
#include "cluster/gossip/diff_builder.hpp"
#include "base/free_memory.hpp"

#include <algorithm>
#include <bit>
#include <limits>

namespace rollcall::actors {

shard::shard(caf::actor_config& cfg, std::shared_ptr<pool> x, std::uint32_t number, farewell over)
    : on_own_threads(cfg),
      farewell_(std::move(over)),
      pool_(std::move(x)),
      number_(number),
      memory_(pool_->memory(number)),
      handler_(pool_),
      journal_(pool_->options().limits.max_journal_entries,
               pool_->options().limits.max_journal_bytes),
      on_down_([this](const caf::actor_addr& who, const caf::error&) { ended(who); }) {
  pool_->shard_begins();
}

shard::~shard() {
  if (!over_) pool_->shard_ends();
}

// -- messages -----------------------------------------------------------------------

template <class Reply, class Message>
auto shard::handler_of(caf::result<Reply> (*)(Message)) {
  return [this](const Message& x) -> caf::result<Reply> {
    if constexpr (std::is_same_v<Message, track_msg>) {
      return track_with_others(x);
    } else {
      const message_scope now{*this};
      something_came_ = true;
      if (detail::is_incomplete(x)) return make_error(errc::cannot_travel);
      if constexpr (std::is_same_v<Message, permdown_msg> || std::is_same_v<Message, stop_msg>) {
        // In a pool, these end the whole tracker: its supervisor would restart a shard that ends by
        // itself.
        if (const auto whole = pool_->supervisor()) return compat::delegate(this, whole, x);
        if (pool_->supervised()) return make_error(errc::shutting_down);
      }
      if constexpr (requires(shard & me) { me.handle(x); }) {
        return result_of(handle(x));
      } else {
        auto promise = compat::make_promise<Reply>(this);
        handle(x, deliver_to<Reply>(promise, [home = pool_] {
                 const auto ended = home->ended();
                 return ended != errc::none ? ended : errc::timed_out;
               }));
        return promise;
      }
    }
  };
}

template <class... Signatures>
shard::behavior_type shard::behavior_of(const compat::interface<Signatures...>&) {
  return {
      handler_of(static_cast<Signatures*>(nullptr))...,
      [this](const call_msg& x) {
        const message_scope now{*this};
        something_came_ = true;
        if (x.run) x.run();
      },
      [this](const timer_msg& x) { handle(x); },
      [this](const cluster::frame_received& x) { hear(x); },
      [this](const cluster::link_changed& x) { hear(x); },
      [this](const cluster::find_actors& x) -> caf::result<cluster::resolved> {
        return cluster::resolved{find(x.who)};
      },
      [this](const cluster::message_for_topic& x) { hand_out(x); },
  };
}

shard::behavior_type shard::make_behavior() {
  compat::set_down_handler(this, on_down_);
  // The shard ends with the text of the exception, which the supervisor reports. CAF's own
  // handler would write to stderr.
  set_exception_handler([](std::exception_ptr& x) -> caf::error {
    return caf::make_error(caf::sec::runtime_error, what_of(x));
  });
  compat::set_default_handler(this, [this](caf::message x) {
    const message_scope now{*this};
    something_came_ = true;
    heard(info{std::move(x)});
  });
  return behavior_of(shard_interface{});
}

// -- start and end ------------------------------------------------------------------

expected<void> shard::handle(const permdown_msg&) {
  stop(true);
  return {};
}

expected<void> shard::handle(const stop_msg&) {
  stop(pool_->options().permdown_on_shutdown);
  return {};
}

errc shard::closed() const noexcept {
  if (const auto e = pool_->ended(); e != errc::none) return e;
  return machine_ && !stopped_ ? errc::none : errc::shutting_down;
}

std::shared_ptr<crdt::presence_table> shard::table() const {
  return machine_ ? machine_->state().shared_table() : std::make_shared<crdt::presence_table>();
}

void shard::start(const std::function<void(init_result)>& report) {
  assert(!machine_);
  auto result = handler_.start(number_, address());
  if (result.what() != init_result::kind::ok) {
    handler_.end();
    report(std::move(result));
    quit();
    return;
  }
  const auto& options = pool_->options();
  const auto first = static_cast<std::uint64_t>(options.broadcast_period.count()) / 4;
  const auto start = steady_now();
  next_tick_ = start + millis{random_below(first)};
  machine_.emplace(replica_id{pool_->node_name(), next_incarnation()}, options, start, next_tick_,
                   wall_now_us());
  pool_->set_life(number_, machine_->self());
  handler_counts_ = handler_.wants_first_and_last();
  set_wall_clock();
  restore();
  attach_to_endpoint();
  set_timer(timer::tick, next_tick_ - start);
  const auto next = result.next();
  something_came_ = false;
  if (auto timeout = result.timeout()) set_timer(timer::idle, *timeout);
  report(std::move(result));
  if (next) failed(handler_.run(next));
}

void shard::restore(const presence_view& x) {
  carry_out(step(cluster::op_restore{
      {0, x.topic(), x.key(), x.actor(), x.meta().bytes(), x.ref(), x.prev_ref()}}));
}

// Takes over the presences of the life before. In one piece, however many there are: no
// message can be handled before the shard is complete.
void shard::restore() {
  const auto old =
      pool_->read(number_, [](const published_shard* x) { return x ? x->table : nullptr; });
  const auto taken = old ? own_presences(*old, pool_->node_name()) : takeover{};
  restoring_ = true;
  auto tracked = std::exchange(memory_->tracked, {});
  for (const auto& x : taken.own) {
    if (restore_lease(x)) continue;
    const auto who = tracked.find(x.actor());
    if (who == tracked.end() || !caf::actor_cast<caf::strong_actor_ptr>(who->second)) continue;
    restore(x);
    watch_tracked(who->second);
  }
  memory_->leases.keep_only(
      [&](std::uint64_t x) { return machine_->state().table().count_of_actor(x) != 0; });
  arm_lease_timer();
  // Until now readers have seen the table of the life before.
  pool_->publish(number_, {self(), machine_->state().shared_table(), errc::none});
  restoring_ = false;
  if (const auto until = memory_->drain_until)
    carry_out(step(cluster::op_drain{std::max(*until - steady_now(), cluster::instant{1})}));
  for (auto id : memory_->subscriptions.ids()) {
    auto& x = *memory_->subscriptions.find(id);
    x.credit = {};
    x.later.clear();
    watch_subscriber(x.who);
    send_state(x);
  }
}

void shard::stop(bool bye) {
  if (std::exchange(stopped_, true)) return;
  if (machine_) {
    if (bye)
      step_and_carry_out(cluster::say_bye{});
    else
      step_and_carry_out(cluster::timer_due{});
  }
  pool_->publish(number_, {});
  quit();
}

void shard::on_exit() {
  if (machine_) {
    // The counters continue in the next life.
    memory_->before = stats();
    memory_->before.presences = memory_->before.memory_bytes = 0;
    memory_->before.fullest_shard = 0;
    memory_->before.monitored = memory_->before.subscriptions = 0;
  }
  if (endpoint_) compat::anon_send(endpoint_, cluster::detach_shard{pool_->name(), number_});
  endpoint_ = nullptr;
  handler_.end();
  machine_.reset();
  watches_.clear();
  idle_watches_ = 0;
  // It is unknown whether pending operations took place, unless the tracker ends.
  const auto ended = pool_->ended();
  const auto why = ended != errc::none ? ended : errc::timed_out;
  fail_tracks(why);
  copies_.fail(why);
  for (auto& [actor, answer] : std::exchange(untracking_, {})) answer(make_error(why));
  for (auto& answer : std::exchange(drains_, {})) answer(make_error(why));
  if (!pool_->supervised()) pool_->close();
  if (!std::exchange(over_, true)) pool_->shard_ends();
  const auto bye = std::exchange(farewell_, nullptr);
  // Timers may keep this object for long, and it must not keep the pool.
  memory_ = nullptr;
  pool_ = nullptr;
  if (bye) bye(address());
}

// -- steps -------------------------------------------------------------------------

cluster::actions shard::step(const cluster::event& x) {
  assert(machine_);
  return machine_->step(x, steady_now());
}

void shard::step_and_carry_out(const cluster::event& x) {
  if (!machine_
      || (stopped_ && !std::holds_alternative<cluster::say_bye>(x)
          && !std::holds_alternative<cluster::timer_due>(x)))
    return;
  const message_scope now{*this};
  carry_out(step(x));
}

// Order: the machine has published the changes; they are reported to handler and
// subscribers here; the reply is sent after that. No other step takes place in between, so
// the handles of the reports stay valid: handlers and subscribers can only send messages.
void shard::carry_out(cluster::actions todo, const meta* known) {
  if (!todo.reports.empty() || !todo.events.empty()) journal_changes(todo);
  todo.reports = reports_by_node(std::move(todo.reports));
  const bool counts_here = !counting_ && !todo.reports.empty() && wants_first_and_last();
  if (counts_here) {
    counting_ = true;
    expect(todo);
  }
  for (const auto& x : todo.reports) feed(x, known);
  if (counts_here) {
    counting_ = false;
    counts_.clear();
  }
  if (endpoint_)
    for (auto& x : todo.frames)
      compat::anon_send(endpoint_, cluster::send_frame{std::move(x.to), pool_->name(), number_,
                                                       std::move(x.bytes)});
  for (const auto& x : todo.events) happened(x);
  for (auto actor : todo.untracked) {
    unwatch_tracked(actor);
    for (std::size_t i = 0; i < untracking_.size();) {
      if (untracking_[i].first != actor) {
        ++i;
        continue;
      }
      auto answer = std::move(untracking_[i].second);
      untracking_.erase(untracking_.begin() + static_cast<std::ptrdiff_t>(i));
      answer({});
    }
  }
  if (!drains_.empty() && !machine_->drain_waits()) answer_drains();
  set_flush(todo.wake_at);
  if (todo.more && !std::exchange(proceeding_, true))
    compat::send(this, self(), timer_msg{timer::proceed, 0});
  machine_->take_back(std::move(todo));
}

void shard::answer_drains() {
  for (auto& answer : std::exchange(drains_, {})) answer({});
}

shard::message_scope::message_scope(shard& self, begin how)
    : self_(self), outermost_(!std::exchange(self.in_turn_, true)) {
  if (!outermost_) return;
  began_ = std::chrono::steady_clock::now();
  if (how == begin::releases || !self.ended_.empty()) self.release_tracks();
  self.untrack_ended();
}

shard::message_scope::~message_scope() {
  if (!outermost_) return;
  self_.in_turn_ = false;
  const auto took = std::chrono::duration_cast<std::chrono::microseconds>(
                        std::chrono::steady_clock::now() - began_)
                        .count();
  const auto us = static_cast<std::uint64_t>(took > 0 ? took : 0);
  const auto slot = static_cast<std::size_t>(std::bit_width(us));
  auto& counts = self_.own_counts_;
  ++counts.busy[std::min(slot, counts.busy.size() - 1)];
  counts.busy_sum_us += us;
  counts.longest_busy_us = std::max(counts.longest_busy_us, us);
}

// -- timers --------------------------------------------------------------------------

void shard::set_timer(timer what, millis delay) {
  const auto generation = ++generations_[static_cast<std::size_t>(what)];
  compat::delayed_send(this, self(), std::max(delay, millis{0}), timer_msg{what, generation});
}

void shard::set_flush(std::optional<cluster::instant> at) {
  if (at == wake_at_) return;
  wake_at_ = at;
  if (!at)
    ++generations_[static_cast<std::size_t>(timer::flush)]; // cancels the pending timer
  else
    set_timer(timer::flush, *at - steady_now());
}

void shard::handle(timer_msg x) {
  if (!machine_ || stopped_) return;
  if (x.what == timer::ended || x.what == timer::held) {
    const message_scope now{*this}; // its begin untracks ended actors and releases held tracks
    return;
  }
  if (x.what == timer::copies) {
    const message_scope now{*this};
    copying_ = false;
    copies_.step(pool_->options().limits.batch);
    return go_on_copying();
  }
  if (x.what == timer::answers) return take_answers();
  if (x.what == timer::proceed) {
    proceeding_ = false;
    step_and_carry_out(cluster::proceed{});
    return;
  }
  if (x.generation != generations_[static_cast<std::size_t>(x.what)]) return;
  switch (x.what) {
  case timer::tick:
    tick();
    break;
  case timer::flush:
    wake_at_.reset();
    step_and_carry_out(cluster::timer_due{});
    break;
  case timer::idle:
    if (!something_came_) heard(info{});
    break;
  case timer::leases:
    end_leases();
    break;
  case timer::proceed:
  case timer::ended:
  case timer::copies:
  case timer::held:
  case timer::answers:
    break;
  }
}

// Ticks keep their phase, so that a delay does not shift all later ones. After a long
// pause the phase starts again; missed ticks are not repeated.
void shard::tick() {
  set_wall_clock();
  step_and_carry_out(cluster::tick{wall_now_us()});
  if (machine_ && memory_held_.look(machine_->state().table().memory_bytes()))
    give_back_free_memory();
  const auto period = pool_->options().broadcast_period;
  const auto time = steady_now();
  next_tick_ = std::max(next_tick_ + period, time + period / 2);
  set_timer(timer::tick, next_tick_ - time);
}

// -- the cluster -----------------------------------------------------------------------

void shard::attach_to_endpoint() {
  endpoint_ = pool_->endpoint();
  if (!endpoint_) return;
  const auto& o = pool_->options();
  compat::anon_send(
      endpoint_,
      cluster::attach_shard{{o.name, static_cast<std::uint32_t>(o.pool_size), o.broadcast_period,
                             o.effective_down_period(), o.permdown_period},
                            number_,
                            caf::actor_cast<caf::actor>(self())});
}

/// The endpoint was replaced and has no links yet, or there is none at the moment.
void shard::endpoint_changed() {
  if (!machine_ || stopped_) return;
  endpoint_ = nullptr;
  for (const auto& x : replicas())
    if (x.id.name != pool_->node_name()) step_and_carry_out(cluster::link_down{x.id.name});
  attach_to_endpoint();
}

namespace {

/// Reads the kind from the head of a frame; a frame with a wrong head changes nothing.
story_cause cause_of_frame(std::string_view bytes) noexcept {
  switch (bytes.size() > 4 ? static_cast<cluster::frame_kind>(bytes[4])
                           : cluster::frame_kind::heartbeat) {
  case cluster::frame_kind::pull:
    return story_cause::pull;
  case cluster::frame_kind::state:
    return story_cause::state;
  case cluster::frame_kind::bye:
    return story_cause::bye;
  case cluster::frame_kind::heartbeat:
    break;
  }
  return story_cause::heartbeat;
}

} // namespace

void shard::hear(const cluster::frame_received& x) {
  if (journals()) {
    heard_[x.from] = {steady_now(), false};
    through_ = {cause_of_frame(x.bytes), x.from};
  }
  step_and_carry_out(cluster::frame_in{x.bytes, x.from, wall_now_us()});
  through_ = {};
}

void shard::hear(const cluster::link_changed& x) {
  // A new link may be that of another life: only a frame shows that this one is back.
  if (journals() && !x.up) heard_[x.node].link_lost = true;
  if (x.up)
    step_and_carry_out(cluster::link_up{x.node, x.life});
  else
    step_and_carry_out(cluster::link_down{x.node});
}

void shard::happened(const cluster::replica_event& x) {
  std::string text;
  if (x.what == tracker_event_kind::reborn)
    pool_->set_life(number_, machine_->self());
  else if (x.what == tracker_event_kind::name_conflict)
    text = describe(errc::name_conflict);
  else if (x.what == tracker_event_kind::no_room)
    text = "limits." + std::string{x.limit}
           + " keeps out all or some of its presences until there is room: raise the limit";
  else if (x.what == tracker_event_kind::clock_ahead)
    text = x.whose.name == machine_->self().name
               ? "this node began more than a day ahead of a peer's clock, which refuses "
                 "it: set the clocks of both and restart the one that was ahead"
               : "it began more than a day ahead of this node's clock and is refused: set "
                 "the clocks of both and restart the one that was ahead";
  emit(x.what, std::move(text), x.whose);
}

void shard::emit(tracker_event_kind kind, std::string text, replica_id replica) {
  const auto code = kind == tracker_event_kind::name_conflict ? errc::name_conflict
                    : kind == tracker_event_kind::no_room     ? errc::limit_reached
                                                              : errc::none;
  const tracker_event x{kind, pool_->name(), number_, std::move(replica), code, std::move(text)};
  pool_->emit(x);
  if (!handler_.present() || telling_failure_) return;
  telling_failure_ = kind == tracker_event_kind::handler_failed;
  failed(handler_.handle_event(x)); // a failure in here is not reported to the handler again
  telling_failure_ = false;
}

} // namespace rollcall::actors
