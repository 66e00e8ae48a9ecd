#include "actors/shard/routing/topic_asker.hpp"

#include "actors/messages/clock.hpp"
#include "base/presence_rules.hpp"

#include <algorithm>

namespace rollcall::actors {

namespace {

caf::error too_late_to_ask() {
  return make_error(errc::not_delivered, "the timeout has passed before an actor was reached");
}

bool concerns_whole_node(cluster::ask_status status) {
  return status == cluster::ask_status::unsent || status == cluster::ask_status::unknown_type;
}

/// An ID of `sticky` moves only for these reasons, and not because its worker or its link is busy.
bool is_key_gone(cluster::ask_status status) {
  return status == cluster::ask_status::no_actor || status == cluster::ask_status::moved
         || status == cluster::ask_status::no_link;
}

/// `too_many` may concern one actor or its whole shard. A request that has got it this often
/// assumes the latter.
constexpr std::size_t max_full_keys = 8;

/// Open requests keep this many encoded bytes for another attempt, and as much again as values. A
/// refusal comes within a round trip, so the oldest ones are the least likely to need theirs.
constexpr std::size_t max_kept_bytes = std::size_t{128} << 20;

/// A timeout of 0 would never pass.
std::uint64_t ms_until(cluster::instant deadline) {
  return static_cast<std::uint64_t>(std::max(deadline - steady_now(), millis{1}).count());
}

} // namespace

topic_asker::topic_asker(shard_services context, const cluster::gossip& machine,
                         dispatcher& sending, key_messenger& keys)
    : shard_(context),
      machine_(machine),
      dispatcher_(sending),
      keys_(keys),
      rotation_(random_bits()) {}

caf::error topic_asker::check_limits(std::size_t keys, cluster::instant deadline) const {
  if (steady_now() >= deadline) return too_late_to_ask();
  const auto room = keys_.room() - std::min(keys_.room(), undelivered_.size() + unasked_keys_);
  if (keys <= room) return {};
  return make_error(errc::not_delivered,
                    "the shard has room for " + std::to_string(room)
                        + " more open requests, and this one needs " + std::to_string(keys)
                        + ": wait for some replies, or use dispatch for a large topic");
}

void topic_asker::ask_again() {
  // Other messages get a turn after each batch. Copying a kilobyte costs about as much as a key.
  const auto cost_of = [](const topic_request& request) { return 1 + request.bytes.size() / 1024; };
  for (std::size_t work = 0; !undelivered_.empty() || !unasked_.empty();) {
    if (work >= shard_.tracker.options().limits.batch) return shard_.timers.post(task::ask_again);
    if (!undelivered_.empty()) {
      const auto request = std::move(undelivered_.front());
      undelivered_.pop_front();
      work += cost_of(*request);
      ask_next_key(request);
    }
    if (!unasked_.empty()) {
      const auto node = std::move(unasked_.front());
      unasked_.pop_front();
      work += cost_of(*node->request);
      ask_next_key(node);
    }
  }
}

caf::error topic_asker::encode(topic_request& request) {
  if (auto refusal = dispatcher_.check_topic(request.attempt.topic)) return refusal;
  auto bytes = dispatcher_.encode(request.attempt.content);
  if (!bytes) return bytes.error();
  request.bytes = std::move(*bytes);
  return {};
}

void topic_asker::close() {
  const auto ended = shard_.tracker.ended();
  const auto refusal = ended != errc::none
                           ? make_error(ended)
                           : make_error(errc::not_delivered, "the shard has restarted");
  for (const auto& request : std::exchange(undelivered_, {})) request->reply(refusal);
  for (const auto& node : std::exchange(unasked_, {}))
    while (node->asked != node->keys.size())
      node->request->finish(node->keys[node->asked++], refusal);
}

// -- any key --------------------------------------------------------------------------

caf::error topic_asker::ask(const ask_any_msg& call, cluster::instant sent,
                            const reply_to<ask_reply>& reply) {
  return ask_one(std::make_shared<any_request>(
      any_request{{{call.topic, {}, call.content}, ask_deadline(sent, call.timeout_ms)}, reply}));
}

caf::error topic_asker::ask(const service_ask& call, cluster::instant sent,
                            const reply_to<ask_reply>& reply) {
  const auto deadline = ask_deadline(sent, call.timeout_ms);
  if (call.how == detail::service_choice::by_key) {
    if (auto refusal = check_limits(1, deadline)) return refusal;
    return keys_.ask({call.topic, call.key, call.content, call.timeout_ms}, sent, reply);
  }
  const auto request =
      std::make_shared<any_request>(any_request{{{call.topic, {}, call.content}, deadline}, reply});
  if (call.how == detail::service_choice::sticky) request->sticky_id = call.key;
  return ask_one(request);
}

caf::error topic_asker::ask_one(const std::shared_ptr<any_request>& request) {
  if (auto refusal = encode(*request)) return refusal;
  ask_next_key(request);
  return {};
}

void topic_asker::before_report(const cluster::actions& step) {
  for (const auto& report : step.reports)
    rotation_.update(machine_.state().table(), report.changes);
  for (const auto& event : step.events)
    if (event.what == tracker_event_kind::reborn) rotation_.clear();
}

bool topic_asker::is_reachable(const replica_id& owner) const {
  return owner == machine_.self() || machine_.is_linked(owner.name);
}

void topic_asker::ask_next_key(const std::shared_ptr<any_request>& request) {
  if (auto refusal = check_limits(1, request->deadline)) return request->reply(std::move(refusal));
  if (request->has_node_failed) request->failed_nodes.insert(request->last_node);
  bool has_actors = false;
  const auto is_usable = [&](const replica_id& owner) {
    has_actors = true;
    return is_reachable(owner) && !request->failed_nodes.contains(owner.name);
  };
  auto key = rotation_.next(machine_.state(), request->attempt.topic, is_usable, request->tried,
                            request->sticky_id);
  if (!key && request->last_failure)
    return request->reply(
        make_error(errc::not_delivered, "no key of this topic was reached; at the last one, "
                                            + text_of(request->last_failure)));
  if (!key)
    return request->reply(make_error(errc::not_delivered,
                                     has_actors ? "no node with an actor in this topic has a link"
                                                : "no actor is in this topic"));
  request->attempt.key = std::move(key->key);
  const auto number = ++last_number_;
  kept_.emplace_hint(kept_.end(), number, request.get());
  kept_bytes_ += request->bytes.size();
  const auto done = [this, request, number, chosen = std::move(*key)](expected<ask_reply> result,
                                                                      cluster::ask_status status) {
    rotation_.finish(request->attempt.topic, chosen, !result);
    const bool has_content = kept_.erase(number) != 0;
    kept_bytes_ -= request->bytes.size();
    if (!result && code_of(result.error()) == errc::outcome_unknown)
      return request->reply(make_error(errc::outcome_unknown, "the key " + request->attempt.key
                                                                  + " was asked, but "
                                                                  + text_of(result.error())));
    if (result || code_of(result.error()) != errc::not_delivered || !has_content
        || (request->sticky_id && !is_key_gone(status)))
      return request->reply(std::move(result));
    const bool is_full = status == cluster::ask_status::too_many;
    request->tried.insert(request->attempt.key);
    request->has_node_failed =
        is_full ? ++request->full_keys >= max_full_keys : concerns_whole_node(status);
    request->last_failure = std::move(result.error());
    undelivered_.push_back(request);
    shard_.timers.post(task::ask_again);
  };
  request->last_node =
      keys_.ask_encoded(request->attempt, request->bytes, ms_until(request->deadline), done);
  while (kept_bytes_ > max_kept_bytes) {
    auto& oldest = *kept_.extract(kept_.begin()).mapped();
    kept_bytes_ -= std::exchange(oldest.bytes, {}).size();
    oldest.attempt.content = {};
  }
}

// -- all keys -------------------------------------------------------------------------

caf::error topic_asker::ask(const ask_all_msg& call, cluster::instant sent,
                            const reply_to<ask_all_reply>& reply) {
  const auto request = std::make_shared<all_request>(
      all_request{{{call.topic, {}, call.content}, ask_deadline(sent, call.timeout_ms)}, reply});
  if (auto refusal = encode(*request)) return refusal;
  queue_keys(request);
  return {};
}

void topic_asker::queue_keys(const std::shared_ptr<all_request>& request) {
  const auto& table = machine_.state().table();
  request->keys = table.count_keys(request->attempt.topic);
  if (auto refusal = check_limits(request->keys, request->deadline))
    return request->reply(std::move(refusal));
  if (request->keys == 0) return request->reply(ask_all_reply{});
  std::map<std::string, std::vector<std::string>> by_node;
  std::string last_key;
  for (const auto one : table.list(request->attempt.topic))
    if (one.key() != last_key) by_node[one.replica().name].push_back(last_key = one.key());
  for (auto& [name, keys] : by_node)
    unasked_.push_back(std::make_shared<node_keys>(
        node_keys{request, name == machine_.self().name, std::move(keys)}));
  unasked_keys_ += request->keys;
  ask_again();
}

void topic_asker::ask_next_key(const std::shared_ptr<node_keys>& node) {
  constexpr std::size_t header_bytes = 32;
  auto& request = *node->request;
  const auto& key = node->keys[node->asked];
  const auto bytes =
      header_bytes + request.attempt.topic.size() + key.size() + request.bytes.size();
  // Requests that exceed the link's backlog take half of it at a time, and leave the rest to
  // others.
  const auto backlog = shard_.tracker.options().limits.max_dispatch_backlog;
  node->awaits_reply = !node->is_local && bytes * node->keys.size() > backlog
                       && node->open_bytes != 0 && node->open_bytes + bytes > backlog / 2;
  if (node->awaits_reply) return;
  --unasked_keys_;
  if (++node->asked != node->keys.size()) unasked_.push_back(node);
  if (steady_now() >= request.deadline) return request.finish(key, too_late_to_ask());
  const auto done = [this, node, &key, bytes](expected<ask_reply> result,
                                              cluster::ask_status /*status*/) {
    node->open_bytes -= bytes;
    node->request->finish(key, std::move(result));
    if (!std::exchange(node->awaits_reply, false)) return;
    unasked_.push_back(node);
    shard_.timers.post(task::ask_again);
  };
  node->open_bytes += bytes;
  request.attempt.key = key;
  keys_.ask_encoded(request.attempt, request.bytes, ms_until(request.deadline), done);
}

void topic_asker::all_request::finish(const std::string& key, expected<ask_reply> outcome) {
  result.replies.emplace(key, std::move(outcome));
  if (result.replies.size() == keys) reply(std::move(result));
}

} // namespace rollcall::actors
