#include "actors/shard/topic_asker.hpp"

#include "actors/shard/clock.hpp"

#include <algorithm>

namespace rollcall::actors {

namespace {

cluster::instant topic_ask_deadline(cluster::instant sent, std::uint64_t timeout_ms) {
  constexpr std::uint64_t max_ms = millis{std::chrono::hours{24}}.count();
  return sent + millis{std::min(timeout_ms, max_ms)};
}

/// A timeout of 0 would never pass.
std::uint64_t ms_until(cluster::instant deadline) {
  return static_cast<std::uint64_t>(std::max(deadline - steady_now(), millis{1}).count());
}

} // namespace

topic_asker::topic_asker(shard_services context, const crdt::store& state,
                         const dispatcher& sending, key_messenger& keys, readiness_watch& readiness)
    : shard_(context),
      state_(state),
      dispatcher_(sending),
      keys_(keys),
      readiness_(readiness),
      rotation_(random_bits()) {}

caf::error topic_asker::check_limits(std::size_t keys, cluster::instant deadline) const {
  if (steady_now() >= deadline)
    return make_error(errc::not_delivered, "the timeout has passed before an actor was reached");
  if (keys <= keys_.room()) return {};
  return make_error(errc::not_delivered,
                    "the shard has room for " + std::to_string(keys_.room())
                        + " more open requests, and this one needs " + std::to_string(keys)
                        + ": wait for some replies, or use dispatch for a large topic");
}

// -- readiness ------------------------------------------------------------------------

void topic_asker::start_when_ready(const ask_msg& request, cluster::instant deadline,
                                   starter start) {
  if (const auto refusal = dispatcher_.check_topic(request.topic)) return start(refusal);
  if (const auto bytes = dispatcher_.encode(request.content); !bytes) return start(bytes.error());
  if (readiness_.check()) return start({});
  if (waiting_.size() >= cluster::asks::max_open)
    return start(make_error(errc::not_delivered, "too many requests are waiting for readiness"));
  waiting_.emplace(std::pair{deadline, ++last_number_}, std::move(start));
  shard_.timers.set_no_later_than(timer::unready_asks, deadline);
}

void topic_asker::on_ready() {
  std::map<std::uint64_t, starter> in_order;
  for (auto& [when, start] : std::exchange(waiting_, {}))
    in_order.emplace(when.second, std::move(start));
  for (const auto& [number, start] : in_order) start({});
}

void topic_asker::expire() {
  const auto refusal =
      make_error(errc::not_delivered, "the tracker is not ready: " + readiness_.missing());
  while (!waiting_.empty() && waiting_.begin()->first.first <= steady_now())
    waiting_.extract(waiting_.begin()).mapped()(refusal);
  if (!waiting_.empty()) shard_.timers.set(timer::unready_asks, waiting_.begin()->first.first);
}

void topic_asker::close() {
  const auto ended = shard_.tracker.ended();
  const auto refusal = ended != errc::none
                           ? make_error(ended)
                           : make_error(errc::not_delivered, "the shard has restarted");
  for (const auto& [when, start] : std::exchange(waiting_, {})) start(refusal);
  for (const auto& request : std::exchange(undelivered_, {})) request->reply(refusal);
}

// -- any key --------------------------------------------------------------------------

void topic_asker::ask(const ask_any_msg& call, cluster::instant sent,
                      const reply_to<ask_reply>& reply) {
  const auto request = std::make_shared<any_request>(any_request{
      {call.topic, {}, call.content}, topic_ask_deadline(sent, call.timeout_ms), reply});
  start_when_ready(request->attempt, request->deadline, [this, request](const caf::error& refusal) {
    if (refusal) return request->reply(refusal);
    undelivered_.push_back(request);
    ask_again();
  });
}

void topic_asker::ask_again() {
  // All keys of a large topic may fail at once, so other messages get a turn in between.
  for (auto left = shard_.tracker.options().limits.batch; !undelivered_.empty(); --left) {
    if (left == 0) return shard_.timers.post(task::ask_again);
    const auto request = std::move(undelivered_.front());
    undelivered_.pop_front();
    ask_next_key(request);
  }
}

void topic_asker::ask_next_key(const std::shared_ptr<any_request>& request) {
  if (auto refusal = check_limits(undelivered_.size() + 1, request->deadline))
    return request->reply(std::move(refusal));
  auto key = rotation_.next(state_, request->attempt.topic, request->tried);
  if (!key)
    return request->reply(
        make_error(errc::not_delivered, request->tried.empty()
                                            ? "no actor is in this topic"
                                            : "no key of this topic was reached; at the last one, "
                                                  + text_of(request->last_failure)));
  request->attempt.key = std::move(*key);
  request->attempt.timeout_ms = ms_until(request->deadline);
  keys_.ask(request->attempt, [this, request](expected<ask_reply> result) {
    if (!result && code_of(result.error()) == errc::outcome_unknown)
      return request->reply(make_error(errc::outcome_unknown, "the key " + request->attempt.key
                                                                  + " was asked, but "
                                                                  + text_of(result.error())));
    if (result || code_of(result.error()) != errc::not_delivered)
      return request->reply(std::move(result));
    request->tried.insert(request->attempt.key);
    request->last_failure = std::move(result.error());
    undelivered_.push_back(request);
    shard_.timers.post(task::ask_again);
  });
}

// -- all keys -------------------------------------------------------------------------

void topic_asker::ask(const ask_all_msg& call, cluster::instant sent,
                      const reply_to<ask_all_reply>& reply) {
  const ask_msg request{call.topic, {}, call.content};
  const auto deadline = topic_ask_deadline(sent, call.timeout_ms);
  start_when_ready(request, deadline, [this, request, deadline, reply](const caf::error& refusal) {
    refusal ? reply(refusal) : ask_each_key(request, deadline, reply);
  });
}

void topic_asker::ask_each_key(ask_msg request, cluster::instant deadline,
                               const reply_to<ask_all_reply>& reply) {
  struct collection {
    std::size_t keys;
    reply_to<ask_all_reply> reply;
    ask_all_reply result{};
  };
  const auto keys = state_.table().count_keys(request.topic);
  if (auto refusal = check_limits(keys, deadline)) return reply(std::move(refusal));
  if (keys == 0) return reply(ask_all_reply{});
  const auto all = std::make_shared<collection>(collection{keys, reply});
  for (const auto one : state_.table().list(request.topic)) {
    if (one.key() == request.key) continue;
    request.key = one.key();
    request.timeout_ms = ms_until(deadline);
    keys_.ask(request, [all, key = request.key](expected<ask_reply> result) {
      all->result.replies.emplace(key, std::move(result));
      if (all->result.replies.size() == all->keys) all->reply(std::move(all->result));
    });
  }
}

} // namespace rollcall::actors
