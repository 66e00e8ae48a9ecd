#include "gateway/events/http_access.hpp"

#include "gateway/peers/recent_removals.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::gateway {

namespace {

http_reply reply_to_refusal(const answer::outcome& x, decider by) {
  if (by == decider::gateway)
    return error_reply(503, x.reason, "the application could not decide: try again");
  return error_reply(403, x.reason,
                     x.message.empty() ? "the application rejects this request" : x.message);
}

} // namespace

struct http_access::topic_check {
  grant rights;
  std::vector<std::string> topics;
  std::string key;
  verdict_receiver done;
  std::function<bool()> is_waiting;
  instant began;
  bool is_for_lease = false;
  std::size_t asked = 0, open = 0;
  verdicts result{};
};

struct http_access::event_check {
  grant rights;
  std::vector<posted_event> events;
  event_receiver done;
  std::size_t next = 0;
  std::vector<backend_event> passed{};
};

bool http_access::checks_topics(const grant& x) const {
  return asks_joins(x) || !banned_topics(x).empty();
}

std::set<std::string> http_access::banned_topics(const grant& x) const {
  if (!x.subject || context_.bans.empty() || is_backend(x)) return {};
  return context_.bans.topics_of(*x.subject, context_.env.wall_time());
}

std::optional<http_reply> http_access::ban_rejection(const grant& x, std::string_view topic) const {
  if (!x.subject || context_.bans.empty() || is_backend(x)) return std::nullopt;
  return context_.ban_rejection(topic, *x.subject);
}

std::optional<http_reply> http_access::ban_rejection(const topic_check& x,
                                                     std::string_view topic) const {
  if (x.is_for_lease && !context_.caught_up) return std::nullopt; // See `admit_route`.
  if (x.rights.subject || x.key.empty()) return ban_rejection(x.rights, topic);
  return is_backend(x.rights) ? std::nullopt : context_.ban_rejection(topic, x.key);
}

void http_access::ask(application::handler which, const grant& rights, request what,
                      bool is_renewal, application::receiver done) {
  what.key = rights.subject.value_or(what.key);
  what.claims = rights.claims;
  const asker who{usable_permissions(rights, {.topic = what.topic}), rights.subject.value_or(""),
                  is_renewal};
  auto answered = [this, done = std::move(done)](const answer::outcome& how, decider by) {
    if (by == decider::application && suggests_outage(how.reason))
      context_.warn_once("a handler has refused an HTTP request as unavailable, overloaded or "
                         "timed_out, which causes status 403 or a list without the topic: if the "
                         "handler cannot decide, call `answer::fail()` instead",
                         "fail");
    done(how, by);
  };
  handlers_.ask(which, what, who, way_in::http, context_.options.answer_timeout,
                std::move(answered));
}

void http_access::check_topics(const grant& rights, std::vector<std::string> topics,
                               const std::string& key, verdict_receiver done,
                               std::function<bool()> is_waiting) {
  begin(
      {rights, std::move(topics), key, std::move(done), std::move(is_waiting), context_.env.now()});
}

void http_access::check_lease(const grant& rights, const std::string& topic, const std::string& key,
                              verdict_receiver done) {
  begin({rights, {topic}, key, std::move(done), nullptr, context_.env.now(), true});
}

void http_access::begin(topic_check check) {
  if (!asks_joins(check.rights)) return conclude(check);
  auto& of_user = waiting_[check.rights.subject.value_or("")];
  if (of_user.size() >= max_requests_per_user)
    return check.done(
        {{},
         error_reply(429, "limit_reached",
                     "too many of your requests wait for the application: try again")});
  const auto x = std::make_shared<topic_check>(std::move(check));
  of_user.insert(x);
  advance(x);
}

void http_access::conclude(topic_check& x) const {
  for (const auto& topic : x.topics)
    if (const auto why = ban_rejection(x, topic)) x.result.refused.insert_or_assign(topic, *why);
  x.done(x.result);
}

void http_access::report_refusal(const topic_check& x, const answer::outcome& how) {
  const bool has_token = !x.rights.guest || x.rights.claims != meta{};
  if (has_token && !x.rights.subject)
    context_.report_refusal(
        "no_subject",
        "`joins` has refused an HTTP request whose token has no sub claim: if that is the secret "
        "token of your backend, give it the permission `backend` for the topic *");
  else if (x.is_for_lease && !suggests_outage(how.reason))
    handlers_.report_expulsion("lease", how.reason);
}

void http_access::expel(const std::string& topic, const std::string& subject, instant before) {
  const auto found = waiting_.find(subject);
  if (found == waiting_.end()) return;
  const auto rejection = error_reply(403, "unauthorized", recent_removals::denial);
  for (const auto& x : found->second) {
    if (x->began > before) continue;
    if (topic.empty())
      x->result.failure = rejection;
    else if (std::ranges::count(x->topics, topic) != 0)
      x->result.refused.emplace(topic, rejection);
  }
}

void http_access::advance(const std::shared_ptr<topic_check>& x) {
  if (x->asked != 0 && x->asked < x->topics.size() && x->is_waiting && !x->is_waiting())
    x->result.failure =
        error_reply(503, "unavailable", "keep the connection open until the response");
  const bool is_renewal = x->is_for_lease && !x->key.empty() && x->rights.subject == x->key;
  while (x->asked < x->topics.size() && x->open < max_open_per_request && !x->result.failure) {
    const auto& topic = x->topics[x->asked++];
    if (const auto why = ban_rejection(*x, topic)) {
      x->result.refused.emplace(topic, *why);
      continue;
    }
    ask(application::handler::joins, x->rights, {topic, {}, {}, x->key, {}}, is_renewal,
        [this, x, &topic](const answer::outcome& how, decider by) {
          if (by == decider::gateway) {
            x->result.failure = reply_to_refusal(how, by);
          } else if (how.what == answer::outcome::kind::refused) {
            x->result.refused.emplace(topic, reply_to_refusal(how, by));
            report_refusal(*x, how);
          }
          --x->open;
          advance(x);
        });
    ++x->open;
  }
  if (x->open != 0) return;
  const auto of_user = waiting_.find(x->rights.subject.value_or(""));
  of_user->second.erase(x);
  if (of_user->second.empty()) waiting_.erase(of_user);
  conclude(*x);
}

void http_access::check_events(const grant& rights, std::vector<posted_event> events,
                               event_receiver done) {
  if (asks_events(rights))
    return advance(
        std::make_shared<event_check>(event_check{rights, std::move(events), std::move(done)}));
  std::vector<backend_event> all;
  all.reserve(events.size());
  for (auto& x : events) all.push_back(std::move(x.encoded));
  done(std::move(all), std::nullopt);
}

void http_access::advance(const std::shared_ptr<event_check>& x) {
  for (const auto& one : x->events)
    if (const auto why = ban_rejection(x->rights, one.encoded.topic)) return reject(*x, *why);
  if (x->next == x->events.size()) return x->done(std::move(x->passed), std::nullopt);
  auto& event = x->events[x->next++];
  const auto entry = batches_.insert(batches_.end(), x);
  ask(application::handler::events, x->rights,
      {event.encoded.topic, event.name, event.payload, {}, {}}, false,
      [this, x, &event, entry](const answer::outcome& how, decider by) {
        batches_.erase(entry);
        if (how.what == answer::outcome::kind::passed)
          x->passed.push_back({event.encoded.topic, std::move(event.encoded.tail)});
        if (how.what != answer::outcome::kind::refused) return advance(x);
        reject(*x, reply_to_refusal(how, by));
      });
}

void http_access::reject(const event_check& x, http_reply why) {
  // A batch is sent whole or not at all, but the application may have stored a part of it.
  for (const auto& stored : x.passed) events_.report_loss(stored.topic);
  x.done({}, std::move(why));
}

void http_access::abandon() {
  for (const auto& x : batches_)
    for (const auto& stored : x->passed) events_.report_loss(stored.topic);
}

} // namespace rollcall::gateway
