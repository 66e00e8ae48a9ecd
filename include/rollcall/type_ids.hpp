// The CAF type IDs of rollcall's messages and values. messages.hpp includes this header, so you can
// send a value by itself, or as a member of your own message:
//
//     self->send(other, rollcall::presence{...});    // CAF 1.x: self->mail(...).send(other)
//     caf::behavior{[](const rollcall::meta& x) { ... }};
//
// `init_types` and `load` (config.hpp) register all of these types.
#pragma once

#include "rollcall/detail/message_types.hpp"

#include <vector>

/// @cond
#ifdef __clang__
#  pragma clang diagnostic push
#  pragma clang diagnostic ignored "-Wunknown-warning-option"
#  pragma clang diagnostic ignored "-Wc2y-extensions" // CAF's macros use __COUNTER__.
#endif

// The numbers count from ROLLCALL_FIRST_TYPE_ID. CAF 1.x sends them to other processes, so a number
// never changes, and a new type takes a free one. Those below 33 are for the messages of the links.

ROLLCALL_MESSAGE(33, page_msg, topic, after, limit)
ROLLCALL_MESSAGE(34, page_reply, presences, more)

ROLLCALL_TYPE(45, rollcall::ask_any_msg)
ROLLCALL_TYPE(46, rollcall::ask_all_msg)
ROLLCALL_TYPE(47, rollcall::ask_all_reply)
ROLLCALL_TYPE(48, rollcall::meta)
ROLLCALL_TYPE(49, rollcall::presence)
ROLLCALL_TYPE(50, rollcall::pid)
ROLLCALL_TYPE(51, rollcall::ref)
ROLLCALL_TYPE(52, rollcall::lease)
ROLLCALL_TYPE(53, rollcall::replica_id)
ROLLCALL_TYPE(54, rollcall::join)
ROLLCALL_TYPE(55, rollcall::leave)
ROLLCALL_TYPE(56, rollcall::topic_diff)
ROLLCALL_TYPE(57, std::vector<rollcall::presence>)
ROLLCALL_TYPE(58, std::vector<rollcall::pid>)
ROLLCALL_TYPE(59, std::vector<rollcall::topic_diff>)
ROLLCALL_MESSAGE(60, claim_since_msg, who, topic, key, since, meta)
#if !ROLLCALL_CAF_0 // CAF 0.17 has no type IDs for typed handles.
ROLLCALL_TYPE(61, rollcall::tracker_actor)
ROLLCALL_TYPE(62, rollcall::reader_actor)
ROLLCALL_TYPE(63, rollcall::node_actor)
#endif
ROLLCALL_TYPE(64, rollcall::errc)
ROLLCALL_MESSAGE(65, track_msg, who, topic, key, meta)
ROLLCALL_MESSAGE(66, track_many_msg, who, topic, keys, meta)
ROLLCALL_MESSAGE(67, update_msg, who, topic, key, meta)
ROLLCALL_TYPE(68, rollcall::update_with_msg)
ROLLCALL_MESSAGE(69, update_pid_msg, who, topic, key, meta)
ROLLCALL_MESSAGE(70, untrack_msg, who, topic, key)
ROLLCALL_MESSAGE(71, untrack_pid_msg, who, topic, key)
ROLLCALL_MESSAGE(72, untrack_actor_msg, who)
ROLLCALL_MESSAGE(73, list_msg, topic)
ROLLCALL_MESSAGE(74, get_by_key_msg, topic, key)
ROLLCALL_MESSAGE(75, dirty_list_msg, topic)
ROLLCALL_MESSAGE(76, count_msg, topic)
ROLLCALL_MESSAGE(77, topics_msg, unused)
ROLLCALL_MESSAGE(78, replicas_msg, unused)
ROLLCALL_MESSAGE(79, stats_msg, unused)
ROLLCALL_TYPE(80, rollcall::subscribe_msg)
ROLLCALL_MESSAGE(81, unsubscribe_msg, id)
ROLLCALL_MESSAGE(82, observe_msg, who)
ROLLCALL_MESSAGE(83, resolve_msg, who)
ROLLCALL_TYPE(84, rollcall::info_msg)
ROLLCALL_MESSAGE(85, drain_msg, lease_ms)
ROLLCALL_MESSAGE(86, permdown_msg, unused)
ROLLCALL_MESSAGE(87, stop_msg, unused)
ROLLCALL_MESSAGE(88, track_reply, ref)
ROLLCALL_TYPE(89, rollcall::track_many_reply)
ROLLCALL_MESSAGE(90, update_reply, ref, prev_ref)
ROLLCALL_MESSAGE(91, presences_reply, presences)
ROLLCALL_MESSAGE(92, count_reply, count, keys)
ROLLCALL_MESSAGE(93, topics_reply, topics)
ROLLCALL_MESSAGE(94, replicas_reply, replicas)
ROLLCALL_MESSAGE(95, stats_reply, stats)
ROLLCALL_MESSAGE(96, subscribe_reply, id)
ROLLCALL_MESSAGE(97, resolve_reply, actors)
ROLLCALL_MESSAGE(98, state_msg, id, shard, presences)
ROLLCALL_TYPE(99, rollcall::diff_msg)
ROLLCALL_TYPE(100, rollcall::event_msg)
ROLLCALL_TYPE(101, rollcall::actors::call_msg)
ROLLCALL_TYPE(102, rollcall::actors::timer_msg)
ROLLCALL_MESSAGE(103, track_lease_msg, topic, key, meta, ttl_ms)
ROLLCALL_MESSAGE(104, renew_msg, leases, ttl_ms)
ROLLCALL_MESSAGE(105, update_lease_msg, lease, meta)
ROLLCALL_MESSAGE(106, untrack_lease_msg, lease)
ROLLCALL_MESSAGE(107, find_lease_msg, lease)
ROLLCALL_MESSAGE(108, lease_reply, lease, ref)
ROLLCALL_MESSAGE(109, renew_reply, renewed, missing)
ROLLCALL_TYPE(110, rollcall::dispatch_msg)
ROLLCALL_MESSAGE(111, dispatch_reply, nodes, actors)
ROLLCALL_MESSAGE(112, why_msg, topic, key)
ROLLCALL_MESSAGE(113, why_reply, story)
ROLLCALL_MESSAGE(114, find_reader_msg, node, tracker)
ROLLCALL_MESSAGE(115, reader_reply, reader)
ROLLCALL_MESSAGE(116, sync_msg, timeout_ms)
ROLLCALL_MESSAGE(117, sync_reply, synced, timed_out)
ROLLCALL_MESSAGE(118, ready_msg, timeout_ms)
ROLLCALL_TYPE(119, rollcall::node_event_msg)
ROLLCALL_MESSAGE(120, claim_msg, who, topic, key, meta)
ROLLCALL_MESSAGE(121, replaced_msg, topic, key, winner)
ROLLCALL_TYPE(122, rollcall::ask_msg)
ROLLCALL_MESSAGE(123, ask_reply, content)
ROLLCALL_TYPE(124, rollcall::dispatch_key_msg)
ROLLCALL_TYPE(125, rollcall::dispatch_except_msg)

#ifdef __clang__
#  pragma clang diagnostic pop
#endif
#undef ROLLCALL_TYPE
#undef ROLLCALL_MESSAGE
#undef ROLLCALL_SIXTH
#undef ROLLCALL_FIELDS
#undef ROLLCALL_FIELDS_1
#undef ROLLCALL_FIELDS_2
#undef ROLLCALL_FIELDS_3
#undef ROLLCALL_FIELDS_4
#undef ROLLCALL_FIELDS_5
/// @endcond
