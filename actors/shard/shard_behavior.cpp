// Connects a shard to its mailbox. CAF's templates make this file slow to compile, so it only
// routes messages.
#include "actors/basics/clock.hpp"
#include "actors/directory/ignored_replies.hpp"
#include "actors/shard/shard.hpp"
#include "cluster/runtime/user_code.hpp"

#include <algorithm>
#include <bit>
#include <chrono>
#include <exception>
#include <type_traits>
#include <utility>
#include <variant>

namespace rollcall::actors {

namespace {

template <class... Reply, class... Message>
bool is_part_of(const compat::interface<caf::result<Reply>(Message)...>& /*interface*/,
                const caf::message& message) {
  return (message.match_elements<Message>() || ...);
}

template <class... Signatures>
struct signature_set {
  /// Appends the signature unless the set has it already.
  template <class Next>
  auto operator+(Next* /*signature*/) const {
    return std::conditional_t<detail::one_of<Next, Signatures...>, signature_set,
                              signature_set<Signatures..., Next>>{};
  }
  static compat::interface<Signatures...> as_interface() { return {}; }
};

/// CAF tries the handlers in order, which would take a sixth of the time of a dispatch.
template <class... Signatures>
auto frequent_first(const compat::interface<Signatures...>& /*all*/) {
  using frequent =
      signature_set<caf::result<dispatch_reply>(dispatch_msg), caf::result<track_reply>(track_msg),
                    caf::result<void>(timer_msg), caf::result<void>(call_msg),
                    caf::result<update_reply>(update_msg), caf::result<track_reply>(claim_msg),
                    caf::result<ask_reply>(ask_msg)>;
  return (frequent{} + ... + static_cast<Signatures*>(nullptr)).as_interface();
}

work_kind kind_of(const timer_msg& message) {
  if (std::holds_alternative<actor_exited>(message.what)) return work_kind::exit;
  if (const auto* response = std::get_if<response_arrived>(&message.what);
      response != nullptr && response->content.match_elements<cluster::dispatched>())
    return work_kind::dispatch; // It must not end the batch that is growing.
  const auto* which = std::get_if<task>(&message.what);
  const bool counts = which != nullptr && (*which == task::take_acks || *which == task::probe);
  return counts ? work_kind::bookkeeping : work_kind::internal;
}

work_kind kind_of(caf::mailbox_element& element) {
  const auto& content = element.content();
  if (consists_of<timer_msg>(content)) return kind_of(content.get_as<timer_msg>(0));
  if (message_set<track_msg, claim_msg, claim_since_msg>::matches(content)) return work_kind::track;
  if (dispatch_messages::matches(content)) return work_kind::dispatch;
  if (consists_of<call_msg>(content)) return content.get_as<call_msg>(0).kind;
  return change_messages::matches(content) ? work_kind::change : work_kind::query;
}

bool takes_reply(const caf::mailbox_element& element) {
#if ROLLCALL_CAF_0
  if (!element.stages.empty()) return true;
#endif
  return element.sender != nullptr;
}

} // namespace

/// Handles the current message, whose sender may ignore the reply.
template <class Message>
auto shard::handle_message(const Message& call) {
  auto reply = handle(call);
  if constexpr (change_messages::has<Message>)
    if (!current_mailbox_element()->sender)
      log_ignored_reply(*pool_, rejection_in(reply),
                        "the message has no sender: use own_presence, or send_request with .then");
  return reply;
}

/// Exists while the shard handles a message, and adds that time to `tracker_stats::busy`.
class shard::message_scope {
public:
  message_scope(shard& self, work_kind kind) : self_(self), kind_(kind) {
    const auto batch = self.last_kind_;
    self.begin(kind, std::chrono::floor<cluster::instant>(start_));
    if (batch == self.last_kind_) return;
    ending_batch_ = steady_now_us() - start_;
    self.shedder_.count_time(batch, ending_batch_);
  }
  ~message_scope() noexcept(false) {
    if (std::uncaught_exceptions() == exceptions_) self_.finish(start_);
    const auto elapsed = std::max(steady_now_us() - start_, std::chrono::microseconds{0});
    self_.shedder_.count_time(kind_, elapsed - ending_batch_);
    const auto us = static_cast<std::uint64_t>(elapsed.count());
    const auto bucket = static_cast<std::size_t>(std::bit_width(us));
    ++counters_.busy[std::min(bucket, counters_.busy.size() - 1)];
    counters_.busy_sum_us += us;
    counters_.longest_busy_us = std::max(counters_.longest_busy_us, us);
  }
  message_scope(const message_scope&) = delete;
  message_scope& operator=(const message_scope&) = delete;

private:
  shard& self_;
  work_kind kind_;
  int exceptions_ = std::uncaught_exceptions();
  tracker_stats& counters_ = self_.counters_;
  std::chrono::microseconds ending_batch_{0};
  std::chrono::microseconds start_ = steady_now_us();
};

/// Exists while the shard handles a call. As in a GenServer, any call cancels the timeout that
/// `init` has asked for.
class shard::call_scope {
public:
  explicit call_scope(shard& self, work_kind kind = work_kind::query) : message_(self, kind) {
    if (kind != work_kind::bookkeeping) self.timers_.cancel(timer::init_timeout);
  }

private:
  message_scope message_;
};

template <class Reply>
caf::result<Reply> shard::reply_in_order(expected<Reply> reply) {
  const auto& call = *current_mailbox_element();
  // Only a request gets an empty reply, but a promise of CAF 0.17 would always send one.
  const bool is_omitted = std::is_void_v<Reply> && reply && !call.mid.is_request();
  if (!diff_order().may_hold() || is_omitted || !takes_reply(call))
    return result_of(std::move(reply));
  auto promise = compat::make_promise<Reply>(this);
  const auto send = diff_order().in_order<Reply>(
      [promise](expected<Reply> held) mutable { deliver_result(promise, std::move(held)); });
  send(std::move(reply));
  return promise;
}

template <class Reply, class Message>
auto shard::handler_for(caf::result<Reply> (*)(Message)) {
  return [this](const Message& call) -> caf::result<Reply> {
    if constexpr (detail::one_of<Message, track_msg, claim_msg, claim_since_msg>) {
      return track_in_batch(call);
    } else if constexpr (detail::one_of<Message, subscribe_msg, unsubscribe_msg>) {
      static_cast<void>(this);
      return make_error(errc::shutting_down); // `enqueue` routes these while the tracker exists.
    } else {
      const call_scope scope{*this, kind_of_call<Message>};
      if constexpr (!detail::one_of<Message, update_msg, update_lease_msg>)
        diff_order().send_gathered();
      if constexpr (ask_messages::has<Message>)
        begin_ask(ask_times_.take(*current_mailbox_element()));
      if (detail::is_incomplete(call)) return make_error(errc::cannot_travel);
      diff_order().before_call(call);
      if constexpr (std::is_same_v<Message, permdown_msg> || std::is_same_v<Message, stop_msg>) {
        // These stop the whole tracker. Its supervisor would restart a single shard.
        if (const auto tracker = pool_->supervisor()) return compat::delegate(this, tracker, call);
        return make_error(errc::shutting_down);
      } else if constexpr (std::is_same_v<Reply, update_reply>) {
        return reply_in_batch(handle_message(call));
      } else if constexpr (requires(shard & me) { me.handle(call); }) {
        auto reply = handle_message(call);
        end_batch(); // Readers see a track before its caller gets the reply.
        return reply_in_order(std::move(reply));
      } else {
        if constexpr (std::is_same_v<Reply, dispatch_reply>) {
          if (!takes_reply(*current_mailbox_element())) {
            handle(call, [](const expected<Reply>& /*unused*/) {});
            return caf::delegated<Reply>{};
          }
        }
        auto promise = compat::make_promise<Reply>(this);
        handle(call, diff_order().in_order<Reply>(deliver_to<Reply>(promise, [home = pool_] {
          const auto ended = home->ended();
          return ended != errc::none ? ended : errc::timed_out;
        })));
        return promise;
      }
    }
  };
}

auto shard::handler_for(caf::result<void> (*)(timer_msg)) {
  return [this](const timer_msg& message) {
    if (const auto* which = std::get_if<task>(&message.what)) timers_.accept(*which);
    if (phase_ != phase::running) return;
    const message_scope scope{*this, kind_of(message)};
    std::visit([this](const auto& what) { this->on(what); }, message.what);
  };
}

auto shard::handler_for(caf::result<void> (*)(call_msg)) {
  return [this](const call_msg& x) {
    const call_scope scope{*this, x.kind};
    diff_order().send_gathered();
    if (x.run) x.run();
  };
}

template <class... Signatures>
shard::behavior_type shard::behavior_for(const compat::interface<Signatures...>&) {
  return {
      handler_for(static_cast<Signatures*>(nullptr))...,
      [this](const cluster::find_actors& request) -> caf::result<cluster::resolved> {
        const message_scope scope{*this, work_kind::query};
        return parts_ ? parts_->resolves.find_actors(request.who) : cluster::resolved{};
      },
  };
}

shard::behavior_type shard::make_behavior() {
  // The supervisor reports the exception's message. CAF's own handler would write to stderr.
  set_exception_handler([](std::exception_ptr& thrown) -> caf::error {
    return caf::make_error(caf::sec::runtime_error, exception_message(thrown));
  });
  compat::set_exit_handler(this, [this](const caf::exit_msg& exit) {
    if (!exit.reason) return; // As any actor does, the shard survives a normal exit of a link.
    if (!pool_->only_shard()) return quit(exit.reason); // The supervisor restarts it.
    const call_scope scope{*this};
    shut_down(options().permdown_on_shutdown, exit.reason);
  });
  const auto handle_unknown = [this](caf::message message) {
    const call_scope scope{*this};
    // A shard has the same type of handle as its tracker, so `extended` also accepts it.
    if (is_part_of(compat::interface_of<extended_tracker_actor>{}, message)) {
      auto request = compat::take_over(*current_mailbox_element(), std::move(message));
      const auto tracker = pool_->supervisor();
      if (!tracker) return compat::reject(*request, make_error(errc::shutting_down));
      caf::actor_cast<caf::abstract_actor*>(tracker)->enqueue(std::move(request), nullptr);
      return;
    }
    static_cast<void>(handle(info_msg{std::move(message)}));
  };
  compat::set_default_handler(this, handle_unknown);
  compat::set_error_handler(this, [handle_unknown](const caf::error& error) {
    handle_unknown(caf::make_message(error));
  });
  return behavior_for(frequent_first(shard_interface{}));
}

/// The batch is released when it is full, when the messages that are in the mailbox now have
/// been handled, or before any message other than a track.
template <class Message>
caf::result<track_reply> shard::track_in_batch(const Message& call) {
  const call_scope scope{*this, work_kind::track};
  diff_order().before_call(call);
  const auto reply = handle_message(call);
  if (!reply) return reply_in_order(reply);
  auto promise = compat::make_promise<track_reply>(this);
  batch_.defer(promise, *reply, diff_order().caller());
  if (batch_.full() || mailbox().empty())
    end_batch();
  else
    timers_.post(task::serve_followers);
  return promise;
}

caf::result<update_reply> shard::reply_in_batch(expected<update_reply> reply) {
  const bool is_alone = !diff_order().has_gathered() && mailbox().empty();
  if (!reply || is_alone || diff_order().may_hold() || !takes_reply(*current_mailbox_element())) {
    end_batch();
    return reply_in_order(std::move(reply));
  }
  auto promise = compat::make_promise<update_reply>(this);
  auto send = [promise, done = *reply]() mutable { promise.deliver(done); };
  if (diff_order().gather(std::move(send), steady_now()) && !mailbox().empty())
    timers_.post(task::serve_followers);
  else
    end_batch();
  return promise;
}

void shard::send_to_self(std::optional<cluster::instant> at, timer_msg message) {
  const auto kind = kind_of(message);
  if (at && counts_running_time(std::get<timer_fired>(message.what).which)) at = to_steady(*at);
  if (at)
    cluster::send_after(std::max(*at - steady_now(), millis{0}),
                        caf::actor_cast<caf::actor>(inner_shard{this}),
                        caf::make_message(std::move(message)));
  else
    enqueue_as(kind, compat::make_element(ctrl(), caf::make_message_id(), std::move(message)),
               context());
}

compat::enqueued shard::enqueue_as(work_kind kind, caf::mailbox_element_ptr element,
                                   compat::executor* context) {
  shedder_.count_arrival(kind);
  return on_own_threads::enqueue(std::move(element), context);
}

/// Runs in the sender's thread. Responses to numbered requests bypass CAF's list of open
/// requests, and many acknowledgements of subscribers share one message. The input of the peers
/// has its own queue.
compat::enqueued shard::enqueue(caf::mailbox_element_ptr element, compat::executor* context) {
  if (cluster::rejects_blocking_sender(*element)) return compat::enqueued(false);
  if (const auto number = compat::response_number(*element)) {
    timer_msg message{task::take_acks};
    if (auto response = requests_.intercept(*element))
      message.what = std::move(*response);
    else if (key_messenger::is_ask(*number))
      message.what = response_arrived{*number, compat::take_content(*element)};
    else if (!subscribers_.collect_ack(*number))
      return compat::enqueued(true);
    element = compat::make_element(nullptr, caf::make_message_id(), std::move(message));
  }
  const auto kind = kind_of(*element);
  const auto& content = element->content();
  if (kind >= work_kind::internal && consists_of<timer_msg>(content))
    if (const auto* which = std::get_if<task>(&content.get_as<timer_msg>(0).what)) {
      timers_.post_by(*which, [&] { enqueue_as(kind, std::move(element), context); });
      return compat::enqueued(true);
    }
  if (kind == work_kind::dispatch && !consists_of<dispatch_msg>(content)
      && ask_messages::matches(content) && !getf(is_terminated_flag))
    ask_times_.add(*element);
  // The frequent messages need none of the checks of the bypass.
  if (kind == work_kind::query && bypass_.take(element, *this)) return compat::enqueued(true);
  return enqueue_as(kind, std::move(element), context);
}

} // namespace rollcall::actors
