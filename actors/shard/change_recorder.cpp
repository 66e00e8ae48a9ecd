#include "actors/shard/change_recorder.hpp"

namespace rollcall::actors {

namespace {

/// Above this number the recorder forgets all nodes. Most of them are long gone by then.
constexpr std::size_t max_recorded_nodes = 8192;
/// The leaves of a node may be reported some steps after its permdown, so it is kept for a while.
constexpr std::size_t max_departed_nodes = 256;

story_cause cause_of(frame_kind kind) noexcept {
  switch (kind) {
  case frame_kind::pull:
    return story_cause::pull;
  case frame_kind::state:
    return story_cause::state;
  case frame_kind::bye:
    return story_cause::bye;
  case frame_kind::heartbeat:
    break;
  }
  return story_cause::heartbeat;
}

struct explanation {
  story_event what;
  story_cause cause;
};

explanation explain_plainly(const crdt::change& change, story_cause cause) noexcept {
  return {change.join ? story_event::joined : story_event::left, cause};
}

/// Explains a change of another node's presence. `cause` is the cause of the step.
explanation explain_remote(const crdt::change& change, story_cause cause, bool permdown) noexcept {
  switch (change.why) {
  case leave_reason::node_down: // For a join, this is the reason why it was hidden.
    if (change.join) return {story_event::shown, story_cause::up};
    if (permdown) return {story_event::left, story_cause::permdown};
    return {story_event::hidden, story_cause::down};
  case leave_reason::node_left:
    return explain_plainly(change, change.join ? cause : story_cause::bye);
  case leave_reason::superseded:
    return explain_plainly(change, change.join ? cause : story_cause::superseded);
  case leave_reason::moved:
    return explain_plainly(change, story_cause::drain);
  case leave_reason::untracked:
  case leave_reason::ended:
  case leave_reason::updated:
    break;
  }
  return explain_plainly(change, cause);
}

} // namespace

change_recorder::change_recorder(const limits& limits, journal_file* file)
    : journal_(limits.max_journal_entries, limits.max_journal_bytes), file_(file) {}

void change_recorder::set_wall_clock(std::uint64_t wall_us, cluster::instant now) noexcept {
  wall_offset_ms_ = static_cast<std::int64_t>(wall_us / 1000) - now.count();
}

step_origin change_recorder::note_input(const cluster::event& event, cluster::instant now) {
  if (const auto* frame = std::get_if<cluster::frame_in>(&event))
    return note_frame(frame->link, frame->bytes, now);
  if (std::holds_alternative<cluster::op_restore>(event)
      || std::holds_alternative<cluster::op_restart>(event))
    return {story_cause::restart};
  const auto* lost = std::get_if<cluster::link_down>(&event);
  if (lost != nullptr) note_link_lost(std::string{lost->node});
  const bool is_from_peer = lost != nullptr || std::holds_alternative<cluster::link_up>(event)
                            || std::holds_alternative<cluster::link_receiving>(event)
                            || std::holds_alternative<cluster::op_release_leaves>(event);
  return {is_from_peer ? story_cause::heartbeat : story_cause::operation};
}

step_origin change_recorder::note_frame(std::string_view sender, std::string_view bytes,
                                        cluster::instant now) {
  if (enabled()) contacts_[std::string{sender}] = {now, false};
  // A frame of an unknown kind changes nothing, so its cause is never recorded.
  return {cause_of(cluster::peek_kind(bytes).value_or(frame_kind::heartbeat)), sender};
}

// A new link does not clear the mark: it may lead to another incarnation. Only a frame does.
void change_recorder::note_link_lost(const std::string& node) {
  if (const auto found = contacts_.find(node); found != contacts_.end())
    found->second.link_lost = true;
}

void change_recorder::record(const cluster::actions& step, const crdt::store& state,
                             step_origin origin, cluster::instant now) {
  if (!enabled()) return;
  if (contacts_.size() + outages_.size() > max_recorded_nodes) {
    contacts_.clear();
    outages_.clear();
  }
  for (const auto& event : step.events) note_event(event);
  for (const auto& report : step.reports) record_report(report, state, origin, now);
}

void change_recorder::note_event(const cluster::replica_event& event) {
  const auto& node = event.whose.name;
  if (event.what == tracker_event_kind::replica_up) {
    outages_.erase(node);
    if (outages_.size() > max_departed_nodes)
      std::erase_if(outages_, [](const auto& entry) { return entry.second.permanent; });
  }
  const bool permanent = event.what == tracker_event_kind::replica_permdown;
  if (!permanent && event.what != tracker_event_kind::replica_down) return;
  auto& noted = outages_[node];
  noted.permanent = permanent;
  const auto found = contacts_.find(node);
  if (found == contacts_.end()) return;
  const auto last_frame = found->second.last_frame.count();
  noted = {last_frame == 0 ? 0 : last_frame + wall_offset_ms_, found->second.link_lost, permanent};
  if (permanent) contacts_.erase(found);
}

void change_recorder::record_report(const cluster::report& report, const crdt::store& state,
                                    step_origin origin, cluster::instant now) {
  const bool local = is_same_shard(report.whose, state.self());
  if (!local && origin.cause == story_cause::restart) return; // It is the previous incarnation.
  if (local && origin.cause != story_cause::restart) origin = {};
  // Deferred leaves are reported after the step of their frame.
  if (origin.cause == story_cause::heartbeat && origin.sender.empty())
    origin.sender = report.whose.name;
  const auto found = local ? outages_.end() : outages_.find(report.whose.name);
  const auto down = found == outages_.end() ? outage{} : found->second;
  journal::step step{now.count() + wall_offset_ms_, now.count(),   &report.whose, origin.sender,
                     down.last_frame_wall_ms,       down.link_lost};
  journal_.begin(step);

  // Most consecutive changes share their slice and topic, so strings are compared or hashed once.
  const auto& table = state.table();
  crdt::slice_no last_slice = 0;
  const char* last_topic = nullptr;
  for (const auto& change : report.changes) {
    const auto presence = table.as_birth(change.what);
    if (const auto slice = table.slice_of(change.what); slice != last_slice) {
      last_slice = slice;
      // A presence that was taken over belongs to another replica than the report.
      if (const auto& owner = table.view(change.what).replica(); owner != *step.whose) {
        step.whose = &owner;
        journal_.begin(step);
      }
    }
    if (presence.topic.data() != last_topic) {
      last_topic = presence.topic.data();
      journal_.topic(presence.topic);
    }
    const auto its_ref = presence.ref.value_or(ref{step.whose->inc, presence.dot});
    const auto [what, cause] = local ? explain_plainly(change, origin.cause)
                                     : explain_remote(change, origin.cause, down.permanent);
    journal_.add(presence.key, presence.actor, its_ref, what, change.why, cause);
    if (file_ == nullptr) continue;
    file_->write(journal_line(presence.topic, presence.key,
                              {.wall_ms = step.wall_ms,
                               .steady_ms = step.steady_ms,
                               .what = what,
                               .reason = change.why,
                               .cause = cause,
                               .who = {*step.whose, presence.actor},
                               .ref = its_ref,
                               .from = std::string{step.from},
                               .heard_ms = step.heard_ms,
                               .link_lost = step.link_lost}));
  }
}

} // namespace rollcall::actors
