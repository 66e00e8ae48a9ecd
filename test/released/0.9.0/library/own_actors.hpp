// A program's own implementations of the typed handles, as in its test doubles and proxies. They
// stop compiling if a handle gains, loses or changes a signature.
#pragma once

#include "../../0.1.0/library/check.hpp"

#include <caf/all.hpp>

#include <rollcall/rollcall.hpp>

namespace own {

using namespace rollcall;

template <class Reply, class Message>
auto rejects() {
  return [](const Message&) -> caf::result<Reply> { return make_error(errc::draining, "closed"); };
}

inline auto counts(std::uint64_t count) {
  return [count](const count_msg&) -> caf::result<count_reply> { return count_reply{count, 1}; };
}

inline tracker_actor::behavior_type closed_tracker() {
  return {rejects<track_reply, track_msg>(),
          rejects<track_many_reply, track_many_msg>(),
          rejects<update_reply, update_msg>(),
          rejects<update_reply, update_with_msg>(),
          rejects<update_reply, update_pid_msg>(),
          rejects<void, untrack_msg>(),
          rejects<void, untrack_pid_msg>(),
          rejects<void, untrack_actor_msg>(),
          rejects<presences_reply, list_msg>(),
          rejects<presences_reply, get_by_key_msg>(),
          rejects<presences_reply, dirty_list_msg>(),
          counts(3),
          rejects<topics_reply, topics_msg>(),
          rejects<replicas_reply, replicas_msg>(),
          rejects<stats_reply, stats_msg>(),
          rejects<resolve_reply, resolve_msg>(),
          rejects<subscribe_reply, subscribe_msg>(),
          rejects<void, unsubscribe_msg>(),
          rejects<void, observe_msg>(),
          rejects<void, info_msg>(),
          rejects<void, drain_msg>(),
          rejects<void, permdown_msg>(),
          rejects<void, stop_msg>(),
          rejects<lease_reply, track_lease_msg>(),
          rejects<renew_reply, renew_msg>(),
          rejects<update_reply, update_lease_msg>(),
          rejects<void, untrack_lease_msg>(),
          rejects<presences_reply, find_lease_msg>(),
          rejects<dispatch_reply, dispatch_msg>(),
          rejects<why_reply, why_msg>()};
}

inline reader_actor::behavior_type closed_reader() {
  return {rejects<presences_reply, list_msg>(),       rejects<presences_reply, get_by_key_msg>(),
          rejects<presences_reply, dirty_list_msg>(), counts(7),
          rejects<topics_reply, topics_msg>(),        rejects<replicas_reply, replicas_msg>(),
          rejects<stats_reply, stats_msg>(),          rejects<why_reply, why_msg>(),
          rejects<subscribe_reply, subscribe_msg>(),  rejects<void, unsubscribe_msg>()};
}

inline node_actor::behavior_type node_with(reader_actor reader) {
  return {[reader](const find_reader_msg&) -> caf::result<reader_reply> {
            return reader_reply{reader};
          },
          rejects<void, stop_msg>()};
}

// A typed subscriber needs these two handlers and no other. Any other message would end it.
#if CAF_MAJOR_VERSION >= 1
using subscriber = caf::typed_actor<caf::result<void>(state_msg), caf::result<void>(diff_msg)>;
#else
using subscriber = caf::typed_actor<caf::reacts_to<state_msg>, caf::reacts_to<diff_msg>>;
#endif

struct seen {
  std::atomic<int> states{0}, diffs{0};
};

inline subscriber::behavior_type counting_subscriber(std::shared_ptr<seen> count) {
  return {[count](const state_msg&) { ++count->states; },
          [count](const diff_msg&) { ++count->diffs; }};
}

} // namespace own
