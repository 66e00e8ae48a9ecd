// The table of a tracker's operations. It has one row for each message, from which the router, the
// shard and the reader derive how they treat that message.
//
// A message that lacks its row, its signature, its type ID, its `handle` or a function for its
// reply does not compile: see `route_message` in router.cpp.
#pragma once

#include "actors/messages/message_size.hpp"
#include "actors/messages/work_kind.hpp"
#include "host/host.hpp"

#include <algorithm>

namespace rollcall::actors {

/// Where the router sends a message.
enum class routing : std::uint8_t {
  its_shard,  ///< The field `topic` or `lease` selects the shard.
  any_shard,  ///< Each shard can answer for all.
  all_shards, ///< `add_reply` combines the replies, unless they are empty.
  by_send,    ///< An overload of `tracker_request::send` decides.
  as_a_whole, ///< The same, and a shard that gets the message passes it on to its tracker.
  by_caller,  ///< It is not public. Its caller chooses the shard.
};

/// Says whether `reader_actor` has the message.
enum class readers : std::uint8_t { rejected, served };

enum class special : std::uint8_t {
  ordinary,
  ask,             ///< Its timeout includes its wait in the mailbox, and an actor replies to it.
  broadcast,       ///< It goes to all actors of its topic.
  ask_all,         ///< It is both of these.
  unordered_reply, ///< Its reply never waits for a diff, since the router acts on it.
};

struct message_row {
  routing route = routing::by_caller;
  work_kind kind = work_kind::query;
  readers by_reader = readers::rejected;
  special trait = special::ordinary;

  // These follow from the columns above.
  /// A reader only passes it on, and then its reply.
  bool is_readers_query = by_reader == readers::served && route != routing::as_a_whole;
  bool is_message = kind == work_kind::dispatch;
  bool is_ask = trait == special::ask || trait == special::ask_all;
  bool is_broadcast = trait == special::broadcast || trait == special::ask_all;
  bool is_user_change = kind == work_kind::track || kind == work_kind::change;
};

template <class Message>
struct row_for : message_row {
  /// Only the last column may be omitted.
  constexpr row_for(routing to, work_kind work, readers reader, special extra = {})
      : message_row{to, work, reader, extra} {}
};
template <class... Rows>
struct row_table : Rows... {
  constexpr explicit row_table(const Rows&... rows) : Rows(rows)... {}
};

struct operations {
  using enum routing;
  using enum work_kind;
  using enum readers;
  using enum special;

  // A message is looked up in the order of the rows, so the frequent ones come first.
  // clang-format off
  static constexpr row_table published{
    row_for<dispatch_msg>        {its_shard,  dispatch, rejected, broadcast},
    row_for<track_msg>           {its_shard,  track,    rejected},
    row_for<update_msg>          {its_shard,  change,   rejected},
    row_for<untrack_msg>         {its_shard,  change,   rejected},
    row_for<claim_msg>           {its_shard,  track,    rejected},
    row_for<claim_since_msg>     {its_shard,  track,    rejected},
    row_for<ask_msg>             {its_shard,  dispatch, rejected, ask},
    row_for<ask_any_msg>         {its_shard,  dispatch, rejected, ask},
    row_for<ask_all_msg>         {its_shard,  dispatch, rejected, ask_all},
    row_for<dispatch_key_msg>    {its_shard,  dispatch, rejected},
    row_for<dispatch_except_msg> {its_shard,  dispatch, rejected, broadcast},
    row_for<track_many_msg>      {its_shard,  change,   rejected},
    row_for<update_with_msg>     {its_shard,  change,   rejected},
    row_for<update_pid_msg>      {its_shard,  change,   rejected},
    row_for<untrack_pid_msg>     {its_shard,  change,   rejected},
    row_for<untrack_actor_msg>   {all_shards, query,    rejected},
    // Leases
    row_for<track_lease_msg>     {its_shard,  change,   rejected},
    row_for<update_lease_msg>    {its_shard,  change,   rejected},
    row_for<untrack_lease_msg>   {its_shard,  change,   rejected},
    row_for<find_lease_msg>      {its_shard,  query,    rejected},
    row_for<renew_msg>           {by_send,    query,    rejected},
    // Queries
    row_for<list_msg>            {its_shard,  query,    served},
    row_for<get_by_key_msg>      {its_shard,  query,    served},
    row_for<count_msg>           {its_shard,  query,    served},
    row_for<page_msg>            {its_shard,  query,    served},
    row_for<dirty_list_msg>      {its_shard,  query,    served},
    row_for<why_msg>             {its_shard,  query,    served},
    row_for<topics_msg>          {all_shards, query,    served},
    row_for<replicas_msg>        {all_shards, query,    served},
    row_for<stats_msg>           {all_shards, query,    served},
    row_for<resolve_msg>         {any_shard,  query,    rejected},
    // The tracker
    row_for<subscribe_msg>       {as_a_whole, query,    served},
    row_for<unsubscribe_msg>     {as_a_whole, query,    served},
    row_for<ready_msg>           {as_a_whole, query,    served},
    row_for<observe_msg>         {by_send,    query,    rejected},
    row_for<info_msg>            {all_shards, query,    rejected},
    row_for<sync_msg>            {as_a_whole, query,    rejected},
    row_for<drain_msg>           {all_shards, query,    rejected},
    row_for<permdown_msg>        {as_a_whole, query,    rejected},
    row_for<stop_msg>            {as_a_whole, query,    rejected},
  };
  /// Adds what rollcall's own code asks of a shard. These messages are defined beside their callers.
  static constexpr row_table all{published,
    row_for<struct add_subscription>      {by_caller, query, rejected, unordered_reply},
    row_for<struct activate_subscription> {by_caller, query, rejected},
    row_for<struct remove_subscription>   {by_caller, query, rejected},
    row_for<hosting::lease_changes>       {by_caller, query, rejected},
    row_for<struct replica_infos_msg>     {by_caller, query, rejected},
    row_for<struct await_turn_msg>        {by_caller, query, rejected},
    row_for<struct await_states_msg>      {by_caller, query, rejected},
    row_for<struct track_piece>           {by_caller, change, rejected},
    row_for<struct await_drained_msg>     {by_caller, query, rejected},
    row_for<struct count_leaving_msg>     {by_caller, query, rejected},
    row_for<struct count_requests_msg>    {by_caller, query, rejected},
    row_for<struct service_ask>           {by_caller, dispatch, rejected, ask},
    row_for<struct prompt_dispatch>       {by_caller, dispatch, rejected, broadcast},
    row_for<struct await_answers_msg>     {by_caller, query, rejected},
    row_for<struct snapshot_msg>          {by_caller, query, rejected},
    row_for<struct damage>                {by_caller, query, rejected},
  };
  // clang-format on
};

/// If this does not compile, the table lacks the message.
template <class Message>
inline constexpr message_row row_of = static_cast<const row_for<Message>&>(operations::all);

/// Calls `test(Message*)` with a null pointer to each public message, and returns the first result
/// that is not zero or null.
template <class Result, class Test, class... Message>
Result find_message(const row_table<row_for<Message>...>& /*published*/, Test test) {
  Result found{};
  static_cast<void>(((found = test(static_cast<Message*>(nullptr))) || ...));
  return found;
}

/// Returns null unless the content is a public message of a tracker.
template <class Content>
const message_row* find_row(const Content& content) {
  return find_message<const message_row*>(operations::published, [&]<class Message>(Message*) {
    return consists_of<Message>(content) ? &row_of<Message> : nullptr;
  });
}

// -- the replies of queries -------------------------------------------------------------

/// Bounds the replies that wait for a crowd or for a cluster link. A small reply may count as
/// empty.
struct reply_size {
  std::size_t encoded = 0;
  std::size_t in_memory = encoded;
};
/// Covers the numbers and lengths of a replica, or of an entry of a key's history.
inline constexpr std::size_t bytes_per_entry = 128;

inline reply_size size_of_list(const std::vector<presence>& all) {
  reply_size size{encoded_size(all), 0};
  for (const auto& one : all) size.in_memory += memory_of(one);
  return size;
}
inline reply_size size_of(const presences_reply& reply) { return size_of_list(reply.presences); }
inline reply_size size_of(const page_reply& reply) { return size_of_list(reply.presences); }
inline reply_size size_of(const topics_reply& reply) {
  std::size_t names = 0;
  for (const auto& one : reply.topics) names += one.first.size();
  const auto count = reply.topics.size();
  return {names + count * 2 * sizeof(std::uint64_t), names + count * sizeof reply.topics[0]};
}
inline reply_size size_of(const replicas_reply& reply) {
  auto bytes = reply.replicas.size() * bytes_per_entry;
  for (const auto& one : reply.replicas) bytes += one.id.name.size();
  return {bytes};
}
inline reply_size size_of(const why_reply& reply) {
  auto bytes = reply.story.size() * bytes_per_entry;
  for (const auto& one : reply.story) bytes += one.who.replica.name.size() + one.from.size();
  return {bytes};
}
inline reply_size size_of(const stats_reply& reply) { return {2 * sizeof reply}; }
inline reply_size size_of(const count_reply& /*small*/) { return {}; }
template <class Reply>
concept has_size = requires(Reply reply) { size_of(reply); };

// -- the replies of several shards ------------------------------------------------------

template <class T>
void append_to(std::vector<T>& all, const std::vector<T>& more) {
  all.insert(all.end(), more.begin(), more.end());
}

inline void add_reply(topics_reply& sum, const topics_reply& part) {
  append_to(sum.topics, part.topics);
}
inline void add_reply(replicas_reply& sum, const replicas_reply& part) {
  append_to(sum.replicas, part.replicas);
}
inline void add_reply(stats_reply& sum, const stats_reply& part) { sum.stats += part.stats; }
inline void add_reply(renew_reply& sum, const renew_reply& part) {
  sum.renewed += part.renewed;
  append_to(sum.missing, part.missing);
}

/// Shards reply in any order, so some sums are sorted at the end.
inline void sort_reply(topics_reply& sum) { std::sort(sum.topics.begin(), sum.topics.end()); }
inline void sort_reply(replicas_reply& sum) {
  std::stable_sort(sum.replicas.begin(), sum.replicas.end(),
                   [](const auto& a, const auto& b) { return a.shard < b.shard; });
}

} // namespace rollcall::actors
