#include "actors/shard/idle_queries.hpp"

#include "actors/shard/shard.hpp"
#include "actors/shard/worker_share.hpp"

#include <algorithm>
#include <functional>
#include <new>

namespace rollcall::actors {

namespace {

// These return at least the number of presences in the reply.
std::uint64_t most_presences(const crdt::presence_table& table, const list_msg& query) {
  return table.count(query.topic);
}
std::uint64_t most_presences(const crdt::presence_table& table, const get_by_key_msg& query) {
  return table.get_by_key(query.topic, query.key).size();
}
std::uint64_t most_presences(const crdt::presence_table& /*table*/, const count_msg& /*query*/) {
  return 0;
}
std::uint64_t most_presences(const crdt::presence_table& table, const page_msg& query) {
  const std::uint64_t keys = table.count_keys(query.topic);
  return table.count(query.topic) - keys + std::min(query.limit, keys);
}

/// Returns true if this thread executes the sender, and can spare the time for its query.
bool can_work_for(const caf::strong_actor_ptr& sender, caf::actor_system& system) {
  if (!sender || sender->home_system != &system) return false;
  if (sender->id() != system.logger().thread_local_aid()) return false;
  if (sender->get()->getf(caf::abstract_actor::is_blocking_flag)) return true;
  auto* const actor = dynamic_cast<caf::scheduled_actor*>(sender->get());
  return actor != nullptr && actor->subtype() != caf::resumable::io_actor && !must_yield(*actor);
}

} // namespace

/// Requires the lock.
bool idle_queries::is_idle() const {
  if (!self_.holds_no_calls() || !self_.mailbox().blocked()) return false;
  return !self_.followers_batch().may_hold() && !self_.followers_batch().has_work();
}

template <class Message, class Reply>
bool idle_queries::answer_if_idle(const Message& query, Reply reply) {
  const cluster::library_turn turn; // A query that the reply causes takes the mailbox.
  const std::unique_lock lock{mutex_, std::try_to_lock};
  if (!lock || !is_idle()) return false;
  // Up to that size, `handle` also replies before it returns.
  if (most_presences(self_.table(), query) > self_.options().limits.batch) return false;
  const auto began = steady_now_us();
  try {
    if constexpr (requires { self_.handle(query); })
      reply(self_.handle(query));
    else
      self_.handle(query, std::ref(reply));
  } catch (const std::bad_alloc&) {
    return false; // The shard deals with that, as for any message.
  }
  self_.timers_.cancel(timer::init_timeout);
  self_.count_busy_since(began);
  return true;
}

template <idle_query Message>
bool idle_queries::try_answer(const Message& query, call_result<reply_of<Message>>& result) {
  if (!has_real_threads_ || cluster::library_turn::current() != nullptr) return false;
  return answer_if_idle(
      query, [&result](expected<reply_of<Message>>&& reply) { result.set(std::move(reply)); });
}
template bool idle_queries::try_answer(const list_msg&, call_result<presences_reply>&);
template bool idle_queries::try_answer(const get_by_key_msg&, call_result<presences_reply>&);
template bool idle_queries::try_answer(const count_msg&, call_result<count_reply>&);
template bool idle_queries::try_answer(const page_msg&, call_result<page_reply>&);

template <class Message>
bool idle_queries::try_answer_as(caf::mailbox_element& element) {
  if (!consists_of<Message>(element.content())) return false;
  if (!can_work_for(element.sender, self_.home_system())) return false;
  const auto respond = [&](expected<reply_of<Message>>&& reply) {
    compat::respond(self_.ctrl(), element,
                    reply ? caf::make_message(std::move(*reply))
                          : caf::make_message(std::move(reply.error())));
  };
  return answer_if_idle(element.content().get_as<Message>(0), respond);
}

bool idle_queries::try_answer(caf::mailbox_element& element) {
  if (!has_real_threads_ || cluster::library_turn::current() != nullptr) return false;
  if (element.mid.is_response()) return false;
  return try_answer_as<list_msg>(element) || try_answer_as<get_by_key_msg>(element)
         || try_answer_as<count_msg>(element) || try_answer_as<page_msg>(element);
}

} // namespace rollcall::actors
