#include "gateway/events/application.hpp"

#include "base/safe_text.hpp"

#include <algorithm>
#include <atomic>
#include <memory>
#include <utility>

namespace rollcall::gateway {

void application::ask(handler which, const request& what, asker who, way_in way, millis timeout,
                      receiver done) {
  using kind = answer::outcome::kind;
  const auto& o = context_.options;
  if (open_.size() >= context_.capacity.open_requests) {
    context_.report_overload("too many joins and events wait for the application, so further ones "
                             "are rejected: let its handlers answer sooner");
    return context_.env.post([done = std::move(done)] {
      done({kind::refused, {}, "overloaded", "the application is busy: try again"},
           decider::gateway);
    });
  }
  const bool is_event = which == handler::events;
  const auto number = ++last_number_;
  const bool may_be_heard = is_event && (who.permissions & (0U | right::broadcast)) != 0;
  auto& x = open_.try_emplace(number, context_.timers).first->second;
  x.done = std::move(done);
  x.deadline.set(std::min(context_.env.now() + timeout, deadline_),
                 [=, this] { expire(number, may_be_heard); });
  if (is_event) x.event_topic = what.topic;
  x.delays_stop = is_event || way == way_in::http;
  if (x.delays_stop) ++delaying_stop_;

  // The application may use the answer in any thread, and after the gateway's end.
  const auto post = context_.env.remote_post();
  // Only an event that the client could not send itself has this flag, which `broadcast` sets.
  const auto has_spoken =
      is_event && !may_be_heard ? std::make_shared<std::atomic<bool>>(false) : nullptr;
  // Such a channel joins without an error, so nothing else shows that it gets nothing.
  const bool only_tracks =
      !is_event && way == way_in::socket
      && (who.permissions & (right::read | right::track)) == (0U | right::track);
  auto conclude = [this, post, number, has_spoken, only_tracks](answer::outcome how) {
    post([this, number, has_spoken, only_tracks, how = std::move(how)] {
      if (only_tracks && how.what == kind::ok && how.added_rights == 0)
        context_.warn_once("`joins` has said `ok` to a client without the permission read, which "
                           "therefore gets no presences or events: add the permission with "
                           "`answer::admit`, or call `answer::pass` if that is intended");
      const bool is_denied = has_spoken && *has_spoken;
      on_answer(number, is_denied ? answer::outcome{kind::refused, {}, "unauthorized", {}} : how);
    });
  };
  auto tell = [this, post, has_spoken, topic = what.topic](std::string event, meta payload) {
    if (has_spoken) {
      *has_spoken = true;
      return post([this] {
        context_.warn_once("`answer::broadcast` has sent nothing, because the client lacks the "
                           "permission broadcast: grant that, or call `server::broadcast`");
      });
    }
    post([this, topic, event = std::move(event), payload = std::move(payload)] {
      broadcast(topic, event, payload);
    });
  };
  const answer to(std::move(conclude), std::move(tell), who.permissions, way == way_in::http,
                  std::move(who.user), who.is_renewal);
  if (!context_.call_handler(is_event ? "events" : "joins",
                             [&] { (is_event ? o.events : o.joins)(what, to); }))
    post([this, number] { finish(number, {kind::refused, {}, "internal", {}}, decider::gateway); });
}

void application::on_answer(std::uint64_t number, const answer::outcome& how) {
  using kind = answer::outcome::kind;
  if (const auto late = overdue_.extract(number); late && how.what == kind::passed)
    events_.report_loss(late.mapped());
  if (how.what == kind::failed)
    finish(number,
           {kind::refused, {}, "unavailable", "the application could not decide: try again"},
           decider::gateway);
  else if (how.what == kind::dropped)
    finish(number, {kind::refused, {}, "no_answer", {}}, decider::gateway);
  else
    finish(number, how, decider::application);
}

void application::report_expulsion(const std::string& what, const std::string& reason) {
  constexpr std::size_t max_reason_size = 100; // A reason may quote a client.
  context_.report_refusal("renewal of a " + what,
                          "`joins` has refused the renewal of a " + what + " with the reason \""
                              + truncate_utf8(reason, max_reason_size) + "\"");
}

void application::finish(std::uint64_t number, const answer::outcome& how, decider by) {
  const auto x = open_.extract(number);
  if (!x) return;
  if (x.mapped().delays_stop) --delaying_stop_;
  x.mapped().done(how, by);
}

void application::expire(std::uint64_t number, bool may_be_heard) {
  if (may_be_heard) overdue_[number] = open_.at(number).event_topic;
  if (context_.stopping) abandon_overdue();
  using kind = answer::outcome::kind;
  finish(number, {kind::refused, {}, "timed_out", "the application has not answered in time"},
         decider::gateway);
}

void application::abandon_overdue() {
  for (const auto& [number, topic] : std::exchange(overdue_, {})) events_.report_loss(topic);
}

void application::abandon() {
  for (const auto& [number, x] : open_)
    if (!x.event_topic.empty()) events_.report_loss(x.event_topic);
}

void application::broadcast(const std::string& topic, const std::string& event,
                            const meta& payload) {
  const auto read = payload.valid()
                        ? read_event(context_.options, topic, event, payload.to_json(),
                                     context_.env.peers().max_bytes())
                        : std::unexpected{problem{payload.why(), "its payload cannot be sent"}};
  if (!read)
    context_.warn("the event \"" + event + "\": " + read.error().message);
  else // The gateway has admitted the request that causes it, so it does not wait.
    events_.send_client_event(topic, read->tail, nullptr);
}

} // namespace rollcall::gateway
