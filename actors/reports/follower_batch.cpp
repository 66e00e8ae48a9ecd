#include "actors/reports/follower_batch.hpp"

#include "actors/basics/clock.hpp"
#include "actors/reports/track_batch.hpp"
#include "cluster/gossip/gossip.hpp"
#include "cluster/runtime/wake_batch.hpp"

#include <algorithm>

namespace rollcall::actors {

namespace {

/// A shard that has a core to itself takes about this long to handle a call, or to send a diff.
constexpr std::chrono::microseconds time_per_message{4};

} // namespace

// -- what the shard is about to do ------------------------------------------------------

void follower_batch::before_changes(const crdt::presence_table& table,
                                    const crdt::changes& changes) {
  if (subjects_.empty() && !holds_messages_) return;
  for (const auto& one : changes) {
    // Ada says "bye" and leaves. A message does not name its author, so any leave may be hers.
    if (holds_messages_ && !one.join && one.why != leave_reason::updated) return end();
    const auto changed = table.view(one.what);
    const auto* const outdated = subjects_.note_change(changed.topic(), changed.key());
    if (outdated == nullptr) continue;
    if (outdated->is_queried && on_costly_query_ && followers_.is_crowded(changed.topic()))
      on_costly_query_(changed.topic());
    return end();
  }
}

void follower_batch::before_subscription(const add_subscription& call) {
  const auto& [request, claim] = call;
  if (!claim->follower) { // Its reply and its state cannot wait.
    end_for(claim->requester.actor);
    return end_for(request.who->id());
  }
  // Ada lists a room, Bob joins, and Ada follows it. Her list must not follow her first diff.
  const auto found = receivers_.find(request.who->id());
  if (found == receivers_.end()) return;
  for (auto* const subject : found->second.unwatched) {
    if (!selects(request.what, request.text, subject->topic)) continue;
    if (subject->has_changed) return end();
    subject->is_watched = true;
  }
}

void follower_batch::before_exit() {
  end();
  send_gathered();
  has_exited_ = true;
}

// -- output ---------------------------------------------------------------------------

follower_batch::open_call follower_batch::remember_call() const {
  return {caller_, call_.role == call_role::query, std::string{call_.topic},
          std::string{call_.key}};
}

void follower_batch::send_confirmation(std::uint64_t actor, action send) {
  if (!may_hold()) return send();
  await_first_diff(actor);
  // If a crowd delayed the reply to Ada at her small table, the table's diffs would overtake it.
  const bool must_wait = actor == unknown_caller || has_just_merged() || receivers_.contains(actor)
                         || followers_.is_in_crowd(actor);
  if (!must_wait) return send();
  hold(receiver_for(actor, has_just_merged()), std::move(send));
}

void follower_batch::send_reply(const open_call& call, const reply_traits& what, action send) {
  const auto actor = call.caller;
  if (!call.is_query && (!what.is_report || actor == unknown_caller)) {
    holds_messages_ |= what.is_answer && has_crowd();
    return send_confirmation(actor, std::move(send));
  }
  if (!call.is_query) await_first_diff(actor);
  // If Ada counts a room and then tells a follower, he must already have the diffs that she
  // counted.
  const bool must_wait = call.is_query ? has_crowd() : has_just_merged() || awaits_crowd(actor);
  if (!must_wait) {
    end_for(actor);
    return send();
  }
  auto& to = receiver_for(actor, /*behind_crowd=*/true);
  holds_messages_ |= what.is_answer;
  add_subject(actor, call.topic, call.key).is_queried |= call.is_query;
  hold(to, std::move(send), what.entries);
}

void follower_batch::send_message(std::uint64_t actor, action send) {
  if (!may_hold()) return send();
  await_first_diff(actor);
  const auto from = receivers_.find(caller_);
  const bool must_wait = (from != receivers_.end() && from->second.has_sent) || awaits_crowd(actor);
  // A peer's message cannot wait, since that peer's sync may follow at once.
  if (!must_wait || call_.role != call_role::message) {
    end_for(actor);
    return send();
  }
  // If the sender got its reply first, its next message could overtake this one in another shard.
  receiver_for(caller_, /*behind_crowd=*/true).has_sent = true;
  auto& to = receiver_for(actor, /*behind_crowd=*/true);
  holds_messages_ = true;
  // Ada is in a crowd, and at a small table. The table's joins and messages keep their exact order.
  if (!followers_.is_crowded(call_.topic)) add_subject(actor, call_.topic, {});
  hold(to, std::move(send));
}

// The replies go out if the clock has ticked since the last update. Otherwise a handler that takes
// a second would delay the first of 32 replies by 31 seconds.
bool follower_batch::gather(action send, cluster::instant now) {
  const auto count = held_.add(std::move(send)) + 1;
  return std::exchange(last_gathered_, now) == now && count < track_batch::max_size;
}

void follower_batch::send_gathered() {
  if (!has_gathered()) return;
  const cluster::wake_batch together{self_};
  held_.send_all();
}

/// Returns true if a change of the current message waits in the diff of a crowd.
bool follower_batch::has_just_merged() const noexcept {
  return followers_.merged_diffs() != merged_before_ && followers_.has_crowd();
}

bool follower_batch::awaits_crowd(std::uint64_t actor) const {
  const auto found = receivers_.find(actor);
  return (found != receivers_.end() && found->second.awaits_crowd) || followers_.is_in_crowd(actor);
}

follower_batch::receiver& follower_batch::receiver_for(std::uint64_t actor, bool behind_crowd) {
  send_gathered();
  auto& to = receivers_[actor];
  to.awaits_crowd |= behind_crowd;
  holds_for_crowd_ |= behind_crowd;
  return to;
}

void follower_batch::await_first_diff(std::uint64_t actor) {
  if (followers_.expect_early_start(actor))
    receiver_for(actor, /*behind_crowd=*/false).awaits_first_diff = true;
}

held_subjects::subject& follower_batch::add_subject(std::uint64_t actor, std::string_view topic,
                                                    std::string_view key) {
  auto& subject = subjects_.add(topic, key);
  if (subject.is_watched) return subject;
  subject.is_watched = actor == unknown_caller || followers_.subscriptions().watches(actor, topic);
  if (!subject.is_watched) receivers_.at(actor).unwatched.push_back(&subject);
  return subject;
}

void follower_batch::hold(receiver& to, action send, std::size_t entries) {
  to.output.push_back(held_.add(std::move(send), entries));
  if (held_.is_full()) end();
}

// -- the end of the batch ---------------------------------------------------------------

// Behind a slow handler or a long backlog, the first reply must not wait for the last change. A
// batch for many followers may last longer, so that its diffs take only a fifth of the time.
std::chrono::microseconds follower_batch::time_limit() const noexcept {
  const auto sending = time_per_message * static_cast<std::int64_t>(followers_.receivers());
  return std::max<std::chrono::microseconds>(cluster::max_lag, 5 * sending);
}

bool follower_batch::is_due(std::chrono::microseconds message_began,
                            std::chrono::microseconds now) {
  if (!began_) began_ = message_began;
  return now - *began_ > time_limit();
}

// By time alone, a process with a tenth of a core would send a crowd ten times the diffs. So a
// crowd's batch also gets the messages that normally fit into its time. A slow handler looks just
// like a lack of CPU time, so there is a limit, well below the wait that counts as an overload.
bool follower_batch::must_end(std::chrono::microseconds message_began,
                              std::chrono::microseconds now) {
  constexpr auto max_age = 10 * cluster::max_lag;
  ++messages_;
  if (!is_due(message_began, now)) return false;
  return !followers_.has_crowd() || messages_ * time_per_message >= time_limit()
         || now - began_.value_or(now) > max_age;
}

void follower_batch::end() {
  if (!may_hold()) return;
  const cluster::wake_batch together{self_};
  sender_.begin_sending(running_now());
  followers_.flush();
  for (const auto& [actor, to] : std::exchange(receivers_, {}))
    if (to.awaits_first_diff) followers_.start_early(actor);
  subjects_.clear();
  holds_for_crowd_ = holds_messages_ = false;
  began_.reset();
  messages_ = 0;
  held_.send_all();
}

void follower_batch::end_and_serve() {
  const cluster::wake_batch together{self_};
  end();
  began_.reset();
  messages_ = 0;
  sender_.begin_sending(running_now());
  followers_.serve();
}

/// Sends all that must precede further output for the actor. If that is only its first diff at a
/// small table, the batch of a crowd goes on.
void follower_batch::end_for(std::uint64_t actor) {
  if (actor == unknown_caller || !may_hold()) return;
  if (awaits_crowd(actor)) return end();
  const cluster::wake_batch together{self_};
  sender_.begin_sending(running_now());
  followers_.flush_for(actor);
  const auto to = receivers_.extract(actor);
  if (!to) return;
  if (to.mapped().awaits_first_diff) followers_.start_early(actor);
  for (const auto position : to.mapped().output) held_.send_early(position);
}

} // namespace rollcall::actors
