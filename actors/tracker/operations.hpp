// The table of a tracker's operations: where each message goes, and how replies are combined.
//
// The compiler checks it against `extended_tracker_actor`. A message without a row, a handler or an
// `add_reply` does not compile.
#pragma once

#include "actors/directory/sync_groups.hpp"
#include "rollcall/messages.hpp"

#include <algorithm>
#include <vector>

namespace rollcall::actors {

namespace routed {
struct to_its_shard {};  ///< The field `topic` or `lease` selects the shard.
struct to_any_shard {};  ///< Each shard can answer for all.
struct to_all_shards {}; ///< `add_reply` combines the replies, unless they are empty.
struct by_send {};       ///< An overload of `tracker_request::send` decides.
} // namespace routed

template <detail::names_one_shard Message>
routed::to_its_shard route_of(const Message&);
routed::to_any_shard route_of(const resolve_msg&);
routed::to_all_shards route_of(const untrack_actor_msg&);
routed::to_all_shards route_of(const info_msg&);
routed::to_all_shards route_of(const drain_msg&);
routed::to_all_shards route_of(const topics_msg&);
routed::to_all_shards route_of(const replicas_msg&);
routed::to_all_shards route_of(const stats_msg&);
routed::by_send route_of(const sync_msg&);
routed::by_send route_of(const renew_msg&);
routed::by_send route_of(const subscribe_msg&);
routed::by_send route_of(const unsubscribe_msg&);
routed::by_send route_of(const observe_msg&);
routed::by_send route_of(const ready_msg&);
routed::by_send route_of(const permdown_msg&);
routed::by_send route_of(const stop_msg&);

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
inline void add_reply(sync_reply& sum, const sync_reply& part) { add_sync_reply(sum, part); }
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
