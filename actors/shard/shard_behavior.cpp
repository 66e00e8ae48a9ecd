// Connects a shard to its mailbox. CAF's templates make this file slow to compile, so it only
// routes messages.
#include "actors/callbacks/notices.hpp"
#include "actors/shard/shard.hpp"
#include "cluster/runtime/user_code.hpp"

#include <algorithm>
#include <bit>
#include <chrono>
#include <exception>
#include <utility>
#include <variant>

namespace rollcall::actors {

namespace {

work_kind kind_of(const timer_msg& message) {
  if (std::holds_alternative<actor_exited>(message.what)) return work_kind::exit;
  if (const auto* response = std::get_if<response_arrived>(&message.what);
      response != nullptr && response->content.match_elements<cluster::dispatched>())
    return work_kind::dispatch; // It must not end the batch that is growing.
  const auto* which = std::get_if<task>(&message.what);
  const bool counts = which != nullptr && (*which == task::take_acks || *which == task::probe);
  return counts ? work_kind::bookkeeping : work_kind::internal;
}

/// CAF responds with this error if the receiver's behavior has no handler for the request.
bool found_no_handler(caf::mailbox_element& response) {
  const auto& content = response.content();
  return consists_of<caf::error>(content)
         && compat::is_caf_error(content.get_as<caf::error>(0), caf::sec::unexpected_message);
}

void report_missing_handler(const tracker_state& home, const subscriber& who) {
  if (who.claim->follower)
    return who.claim->follower->fail(
        make_error(errc::not_delivered, "the follower's behavior has no handler for diff_msg: "
                                        "handle it in every behavior, or call follow later"));
  notify_misuse(home.node_name(), home.name(),
                "a subscriber has missed a message, because its behavior has no handler for it: "
                "handle state_msg and diff_msg in every behavior, or subscribe later");
}

} // namespace

/// Returns the time that it has counted.
std::chrono::microseconds shard::count_busy_since(std::chrono::microseconds began) noexcept {
  const auto elapsed = std::max(steady_now_us() - began, std::chrono::microseconds{0});
  const auto us = static_cast<std::uint64_t>(elapsed.count());
  const auto bucket = static_cast<std::size_t>(std::bit_width(us));
  ++counters_.busy[std::min(bucket, counters_.busy.size() - 1)];
  counters_.busy_sum_us += us;
  counters_.longest_busy_us = std::max(counters_.longest_busy_us, us);
  return elapsed;
}

/// Exists while the shard handles a message, and adds that time to `tracker_stats::busy`.
class shard::message_scope {
public:
  message_scope(shard& self, work_kind kind) : self_(self), kind_(kind) {
    const auto batch = self.batch_.kind();
    self.begin(kind, std::chrono::floor<cluster::instant>(start_));
    if (batch == self.batch_.kind()) return;
    ending_batch_ = steady_now_us() - start_;
    self.shedder_.count_time(batch, ending_batch_);
  }
  /// For a call. As in a GenServer, any call cancels the timeout that `init` has asked for.
  message_scope(shard& self, const message_row& row) : message_scope(self, row.kind) {
    if (row.kind != work_kind::bookkeeping) self.timers_.cancel(timer::init_timeout);
  }
  ~message_scope() noexcept(false) {
    if (std::uncaught_exceptions() == exceptions_) self_.finish(start_);
    self_.shedder_.count_time(kind_, self_.count_busy_since(start_) - ending_batch_);
  }
  message_scope(const message_scope&) = delete;
  message_scope& operator=(const message_scope&) = delete;

private:
  shard& self_;
  work_kind kind_;
  int exceptions_ = std::uncaught_exceptions();
  std::chrono::microseconds ending_batch_{0};
  std::chrono::microseconds start_ = steady_now_us();
};

template <class Message>
auto shard::handler_for() {
  return [this](const Message& call) -> caf::result<reply_of<Message>> {
    constexpr auto row = row_of<Message>;
    const message_scope scope{*this, row};
    if constexpr (row.route == routing::as_a_whole) {
      if (const auto tracker = home_->supervisor()) return compat::delegate(this, tracker, call);
      return make_error(errc::shutting_down);
    } else {
      const auto sent = row.is_ask ? ask_times_.take(*current_mailbox_element()) : millis{0};
      if (detail::is_incomplete(call)) return make_error(errc::cannot_travel);
      message_caller<reply_of<Message>> caller{*this, home_, sent};
      handle_call(call, caller);
      return std::move(caller.handler_result);
    }
  };
}

/// CAF tries the handlers in order, which would take a sixth of the time of a dispatch. So those of
/// the table's first two rows and the shard's own come first.
template <class First, class Second, class... Others>
shard::behavior_type
shard::behavior_for(const row_table<row_for<First>, row_for<Second>, row_for<Others>...>& /*all*/) {
  return {
      handler_for<First>(),
      handler_for<Second>(),
      [this](const timer_msg& message) {
        if (const auto* which = std::get_if<task>(&message.what)) timers_.accept(*which);
        if (phase_ != phase::running) return;
        const message_scope scope{*this, kind_of(message)};
        std::visit([this](const auto& what) { this->on(what); }, message.what);
      },
      [this](const call_msg& call) {
        const message_scope scope{*this, message_row{.kind = call.kind}};
        if (call.run) call.run();
      },
      handler_for<Others>()...,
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
    cluster::library_turn::hold_sender(current_sender());
    if (!exit.reason) return; // As any actor does, the shard survives a normal exit of a link.
    if (!home_->only_shard()) return quit(exit.reason); // The supervisor restarts it.
    const message_scope scope{*this, message_row{}};
    shut_down(options().permdown_on_shutdown, exit.reason);
  });
  const auto handle_unknown = [this](caf::message message) {
    const message_scope scope{*this, message_row{}};
    static_cast<void>(handle(info_msg{std::move(message)}));
  };
  compat::set_default_handler(this, handle_unknown);
  compat::set_error_handler(this,
                            [=](const caf::error& x) { handle_unknown(caf::make_message(x)); });
  return behavior_for(operations::published);
}

caf::resumable::resume_result shard::resume(compat::executor* others, std::size_t most) {
  if (!loan_) return on_own_threads::resume(others, most);
  return loan_->receivers().resume(most, [&](compat::executor* context) {
    const auto lock = idle_queries_.lock_for_shard();
    return on_own_threads::resume(context, most);
  });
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
  if (!loan_) return on_own_threads::enqueue(std::move(element), context);
  const cluster::actor_loan::sending sending{*loan_, *element};
  return enqueue_for(sending.executor(), std::move(element));
}

/// Runs in the sender's thread. Responses to numbered requests bypass CAF's list of open
/// requests, and many acknowledgements of subscribers share one message. The input of the peers
/// has its own queue.
compat::enqueued shard::enqueue(caf::mailbox_element_ptr element, compat::executor* context) {
  if (cluster::rejects_blocking_sender(*element)) return compat::enqueued(false);
  if (const auto number = compat::response_number(*element)) {
    const auto unhandled = [this, request = *number] {
      if (const auto* who = subscribers_.receiver_of(request)) report_missing_handler(*home_, *who);
      if (subscribers_.collect_ack(request)) timers_.post(task::take_acks);
    };
    timer_msg message{task::take_acks};
    if (auto response = requests_.intercept(*element))
      message.what = std::move(*response);
    else if (key_messenger::is_ask(*number))
      message.what = response_arrived{*number, compat::take_content(*element)};
    else if (found_no_handler(*element))
      return enqueue(compat::make_element(nullptr, caf::make_message_id(),
                                          call_msg{unhandled, work_kind::bookkeeping}),
                     context);
    else if (!subscribers_.collect_ack(*number))
      return compat::enqueued(true);
    element = compat::make_element(nullptr, caf::make_message_id(), std::move(message));
  }
  const auto& content = element->content();
  if (consists_of<call_msg>(content))
    return enqueue_as(content.get_as<call_msg>(0).kind, std::move(element), context);
  if (consists_of<timer_msg>(content)) {
    const auto& message = content.get_as<timer_msg>(0);
    const auto put = [&] { return enqueue_as(kind_of(message), std::move(element), context); };
    if (!std::holds_alternative<task>(message.what)) return put();
    timers_.post_by(std::get<task>(message.what), put);
    return compat::enqueued(true);
  }
  const auto* const row = find_row(content);
  if (row != nullptr && row->is_ask && !getf(is_terminated_flag)) ask_times_.add(*element);
  if (row != nullptr && row->is_readers_query && idle_queries_.try_answer(*element))
    return compat::enqueued(true);
  const auto kind = row != nullptr ? row->kind : work_kind::query;
  // The frequent messages need none of the checks of the bypass.
  if (kind == work_kind::query && bypass_.take(element, *this)) return compat::enqueued(true);
  return enqueue_as(kind, std::move(element), context);
}

} // namespace rollcall::actors
