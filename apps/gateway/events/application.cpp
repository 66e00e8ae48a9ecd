#include "gateway/events/application.hpp"

#include <utility>

namespace rollcall::gateway {

void application::ask(handler which, const request& what, unsigned permissions, way_in way,
                      receiver done) {
  using kind = answer::outcome::kind;
  const auto& o = context_.options;
  if (open_.size() >= context_.capacity.open_requests) {
    context_.report_overload("too many joins and events wait for the application, so further ones "
                             "are rejected: let its handlers answer sooner");
    return context_.env.post([done = std::move(done)] {
      done({kind::refused, {}, "overloaded", "the application is busy: try again"});
    });
  }
  const bool is_event = which == handler::events;
  const auto number = ++last_number_;
  const auto deadline = context_.env.now() + o.answer_timeout;
  if (!timer_.pending()) timer_.set(deadline, [this] { expire(); });
  open_.emplace(number, open_request{deadline, is_event ? what.topic : "", std::move(done)});
  open_events_ += is_event ? 1 : 0;

  // The application may use the answer in any thread, and after the gateway's end.
  const auto post = context_.env.remote_post();
  const bool may_be_heard = is_event && (permissions & (0U | right::broadcast)) != 0;
  auto conclude = [this, post, number, may_be_heard, topic = what.topic](answer::outcome how) {
    post([this, number, may_be_heard, topic, how = std::move(how)] {
      if (!finish(number, how) && may_be_heard && how.what == kind::passed)
        events_.report_loss(topic);
    });
  };
  auto tell = [this, post, topic = what.topic](std::string event, meta payload) {
    post([this, topic, event = std::move(event), payload = std::move(payload)] {
      broadcast(topic, event, payload);
    });
  };
  const answer to(std::move(conclude), std::move(tell), permissions, way == way_in::http);
  if (!context_.call_handler(is_event ? "events" : "joins",
                             [&] { (is_event ? o.events : o.joins)(what, to); }))
    to.refuse("internal");
}

bool application::finish(std::uint64_t number, const answer::outcome& how) {
  const auto x = open_.extract(number);
  if (!x) return false;
  if (!x.mapped().event_topic.empty()) --open_events_;
  x.mapped().done(how);
  return true;
}

void application::expire() {
  if (open_.empty()) return;
  const auto& [number, oldest] = *open_.begin();
  timer_.set(oldest.deadline, [this] { expire(); });
  if (oldest.deadline > context_.env.now()) return;
  // A gateway that stops would not get the late answer.
  if (context_.stopping && !oldest.event_topic.empty()) events_.report_loss(oldest.event_topic);
  finish(number, {answer::outcome::kind::refused,
                  {},
                  "timed_out",
                  "the application has not answered in time"});
}

void application::abandon() {
  for (const auto& [number, x] : open_)
    if (!x.event_topic.empty()) events_.report_loss(x.event_topic);
}

void application::broadcast(const std::string& topic, const std::string& event,
                            const meta& payload) {
  const auto read = payload.valid() ? read_event(context_.options, topic, event, payload.to_json(),
                                                 context_.env.peers().max_bytes())
                                    : problem{payload.why(), "its payload cannot be sent"};
  if (const auto* wrong = std::get_if<problem>(&read))
    context_.warn("the event \"" + event + "\": " + wrong->message);
  else // The gateway has admitted the request that causes it, so it does not wait.
    events_.send_client_event(topic, std::get<backend_event>(read).tail, nullptr);
}

} // namespace rollcall::gateway
